"""Which files are linted, and with what."""

import pathlib
import tempfile
import unittest

import joined
import lint


class LintTest(unittest.TestCase):
    def test_only_sources_that_are_new(self):
        files = ["raft/new.cc", "raft/old.cc", "README.md", "tools/new.py"]
        exempted = lint.exempt("# why\nraft/old.cc\n\n")
        self.assertEqual(
            lint.chosen(files, exempted, []), ["raft/new.cc", "tools/new.py"]
        )
        self.assertEqual(
            lint.chosen(files, exempted, ["tools/new.py", "raft/old.cc"]),
            ["tools/new.py"],
        )

    def test_tests_are_linted_but_not_typed(self):
        def names(file):
            return [words[2] for _, words in lint.commands([file])]

        self.assertEqual(names("tools/x.py"), ["flake8", "mypy"])
        self.assertEqual(names("tools/x_test.py"), ["flake8"])

    def test_mypy_gets_one_directory_at_a_time(self):
        files = ["a/x.py", "a/y/x.py", "a/z.py"]
        runs = [words[4:] for _, words in lint.commands(files)]
        self.assertEqual(runs, [files, ["a/x.py", "a/z.py"], ["a/y/x.py"]])

    def test_the_flags_of_the_compiler(self):
        entry = {
            "file": "raft/new.cc",
            "arguments": ["gcc", "-std=c++23", "-c", "raft/new.cc"],
        }
        folder, words = lint.tidy_command(entry)
        self.assertEqual(folder, str(lint.ROOT))
        flags = " ".join(words[words.index("--") + 1 :])
        self.assertRegex(flags, r"^--gcc-install-dir=/\S+ -std=c\+\+23 -Wno-\S+$")

    def test_what_a_linter_says_is_kept(self):
        self.assertEqual(lint.complaints([("/", ["true"])]), "")
        said = lint.complaints([("/", ["sh", "-c", "echo bad; exit 1"])])
        self.assertIn("bad", said)

    def test_the_sources_of_a_target_are_joined(self):
        objects = {"a.cc": "x/a.o", "b.cc": "x/b.o", "c.cc": "x/c.o", "d.cc": "y/d.o"}
        texts = {
            "a.cc": "using raft::Index;\nIndex first;\n",
            "b.cc": "int b;\n",
            "c.cc": "using raft::Index;\nraft::Index last;  // Index\n",
            "d.cc": "int d;\n",
        }
        self.assertEqual(
            sorted(joined.groups(objects, texts)),
            [["a.cc", "b.cc"], ["c.cc"], ["d.cc"]],
        )
        self.assertTrue(joined.has_unused_name("namespace fs = std::filesystem;\n"))
        self.assertTrue(joined.has_unused_name("#include <set>\nusing std::set;\n"))
        self.assertFalse(joined.has_unused_name("namespace fs = a::b;\nfs::path p;\n"))

    def test_the_targets_of_a_directory_are_joined(self):
        own = "namespace {\nint x;\n}  // namespace"
        texts = {
            "a/x_test.cc": own,
            "a/x.cc": "int main() {\n}",
            "a/flag.cc": "",
            "a/macro.cc": "\n#define X\n",
            "b/x.cc": "",
        }
        flags = dict.fromkeys(texts, ["-Iall"]) | {"a/flag.cc": ["-Iown"]}
        first, *others = joined.batches([[name] for name in texts], texts, flags)
        self.assertEqual(others, [[["a/flag.cc"]], [["a/macro.cc"]], [["b/x.cc"]]])
        self.assertEqual(
            joined.batch_text(first, texts),
            "namespace main0 {\nint main() {\nreturn 0; }}"
            f"inline namespace test1 {{\n{own}\n}}",
        )

    def test_a_complaint_is_traced_to_its_source(self):
        def tidy(texts):
            with tempfile.TemporaryDirectory() as folder:
                for name, text in texts.items():
                    pathlib.Path(folder, name).write_text(text)
                # Refuses a file in which "x" stands twice.
                check = ["sh", "-c", '! grep x.*x "$0"']
                alone = {name: (folder, [*check, name]) for name in texts}
                said = lint.tidy_group(alone, "".join(texts.values()), [])
            return [name for name, text in said.items() if text]

        self.assertEqual(tidy({"a.cc": "x", "b.cc": "y"}), [])
        self.assertEqual(tidy({"a.cc": "y", "b.cc": "xx"}), ["b.cc"])
        self.assertEqual(tidy({"a.cc": "x", "b.cc": "x"}), [], "only together")

    def test_clashing_precompiled_header_does_not_split_a_group(self):
        check = ["sh", "-c", 'test $# = 0 && test "$0" != a.cc', "a.cc"]
        alone = {"a.cc": ("/", check), "b.cc": ("/", ["false"])}
        self.assertEqual(lint.tidy_group(alone, "", ["-include-pch"]), {})


if __name__ == "__main__":
    unittest.main()
