"""Which files are linted, and with what."""

import contextlib
import pathlib
import subprocess
import tempfile
import unittest

import batches
import joined
import lint


class LintTest(unittest.TestCase):
    def test_only_sources_that_are_new(self):
        files = ["raft/new.cc", "raft/old.cc", "README.md", "tools/new.py"]
        self.assertEqual(
            lint.linted(files, {"raft/old.cc"}), ["raft/new.cc", "tools/new.py"]
        )

    def test_tests_are_linted_but_not_typed(self):
        def names(file):
            return [words[2] for words in lint.commands([file])]

        self.assertEqual(names("tools/x.py"), ["flake8", "mypy"])
        self.assertEqual(names("tools/x_test.py"), ["flake8"])

    def test_mypy_gets_one_directory_at_a_time(self):
        files = ["a/x.py", "a/y/x.py", "a/z.py"]
        runs = [words[5:] for words in lint.commands(files)]
        self.assertEqual(runs, [files, ["a/x.py", "a/z.py"], ["a/y/x.py"]])

    def test_what_a_linter_says_is_kept(self):
        self.assertEqual(lint.complaints(["true"]), "")
        said = lint.complaints(["sh", "-c", "echo $(pwd -P)/a.cc: bad; exit 1"])
        self.assertEqual(said, "a.cc: bad\n")

    def test_the_sources_of_a_target_are_joined(self):
        targets = {"a.cc": 1, "b.cc": 1, "c.cc": 1, "d.cc": 2}
        texts = {
            "a.cc": "using raft::Index;\nIndex first;\n",
            "b.cc": "int b;\n",
            "c.cc": "using raft::Index;\nraft::Index last;  // Index\n",
            "d.cc": "int d;\n",
        }
        self.assertEqual(
            sorted(joined.groups(targets, texts)),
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
            "a/macro.cc": "\n#define X\n",
            "b/x.cc": "",
        }
        first, *others = joined.batches([[name] for name in texts], texts)
        self.assertEqual(others, [[["a/macro.cc"]], [["b/x.cc"]]])
        self.assertEqual(
            joined.batch_text(first, texts),
            "namespace main0 {\nint main() {\nreturn 0; }}"
            f"inline namespace test1 {{\n{own}\n}}",
        )

    def test_a_complaint_is_traced_to_its_source(self):
        def check(path, flags):  # Refuses a file in which "x" stands twice.
            return path if pathlib.Path(path).read_text().count("x") > 1 else ""

        def tidy(*texts):
            names = ["a.cc", "b.cc", "c.cc"]
            for name, text in zip(names, texts):
                pathlib.Path(name).write_text(text)
            flags = dict.fromkeys(names, [])
            return lint.tidy_joined([names[:2], names[2:]], flags, check)

        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.enterContext(contextlib.chdir(folder))
        self.assertEqual(tidy("x", "y", "z"), "")
        self.assertEqual(tidy("y", "xx", "xx"), "b.ccc.cc")
        self.assertEqual(tidy("x", "x", "x"), "", "only together")


class BatchesTest(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write(batches.EXEMPT, "a/old.cc\n")
        for name in "BUILD.bazel", "a/BUILD.bazel", "a/x.cc", "a/old.cc", "a/b/x.py":
            self.write(name, name)
        self.git("init")
        self.commit()

    def write(self, name, text=""):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def git(self, *words):
        author = ["-c", "user.name=test", "-c", "user.email=test@localhost"]
        command = ["git", *author, *words]
        subprocess.run(command, cwd=self.root, check=True, capture_output=True)

    def commit(self):
        self.git("add", ".")
        self.git("commit", "-m", "A change")

    def changed(self, release="HEAD"):
        files = batches.changed_files(self.root, release)
        return sorted(lint.linted(files, lint.exempt(self.root)))

    def test_committed_edited_and_new_files_have_changed(self):
        self.assertEqual(self.changed(), [])
        self.git("mv", "a/x.cc", "a/y.cc")
        self.commit()
        self.write("a/b/x.py")
        self.write("a/old.cc")
        self.write("a/n\u00e9w file.h")
        self.assertEqual(
            self.changed("HEAD~"), ["a/b/x.py", "a/n\u00e9w file.h", "a/y.cc"]
        )

    def test_a_file_that_is_no_longer_exempt_has_changed(self):
        self.write(batches.EXEMPT)
        self.assertEqual(self.changed(), ["a/old.cc"])

    def test_everything_is_linted_without_the_release_or_with_new_rules(self):
        self.assertEqual(self.changed("0123abcd"), ["a/b/x.py", "a/x.cc"])
        self.write(".clang-tidy")
        self.assertEqual(self.changed(), ["a/b/x.py", "a/x.cc"])

    def test_a_file_belongs_to_the_nearest_package(self):
        self.assertEqual(batches.label(self.root, "a/b/x.py"), "//a:lint_batch")
        self.assertEqual(batches.label(self.root, "c/x.py"), "//:lint_batch")


if __name__ == "__main__":
    unittest.main()
