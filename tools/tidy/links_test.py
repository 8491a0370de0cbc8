"""Every relative link in the Markdown files leads to an existing file and anchor.

Likewise, the table of a client's duties names only tests that exist.

A Bazel glob cannot cross packages, so the test finds the source tree through the
symbolic link by which Bazel provides this file.
"""

import os
import pathlib
import re
import tempfile
import unittest
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parents[2]
FENCED_CODE = re.compile(r"^ *```.*?^ *```", re.M | re.S)
INDENTED_CODE = re.compile(r"(?<=\n\n)(?:    .*\n|\n(?=    ))+")
INLINE_CODE = re.compile(r"(`+)(?:(?!\n\n).)+?\1", re.S)
TARGET = re.compile(
    r'\]\(<?([^\s)>]+)>?(?: "[^"]*")?\)|^\[[^\]]+\]: +(\S+)|(?:href|src)="([^"]+)"',
    re.M,
)
TEST_NAME = re.compile(r"^(?:TEST(?:_[FP])?\(\s*\w+,\s*| +def (?=test_))(\w+)", re.M)
DUTY_CELL = re.compile(r"`\w+`(, `\w+`)*|Shared|Not needed: .+\.")


def prose(path):
    text = path.read_text(encoding="utf-8")
    return INDENTED_CODE.sub("", FENCED_CODE.sub("", text))


def anchors(text):
    """The anchors that GitHub gives to the headings, and the explicit ones."""
    found = set()
    for heading in re.findall(r"^#{1,6} +(.*?)(?: +#+)? *$", text, re.M):
        title = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", heading)
        slug = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
        anchor, repeats = slug, 0
        while anchor in found:
            repeats += 1
            anchor = f"{slug}-{repeats}"
        found.add(anchor)
    return found | set(re.findall(r'<a (?:id|name)="([^"]+)"', text))


def files(root, suffix):
    for directory, subdirectories, names in os.walk(root):
        subdirectories[:] = sorted(
            name for name in subdirectories if not name.startswith((".", "bazel-"))
        )
        for name in sorted(names):
            if name.endswith(suffix):
                yield pathlib.Path(directory, name)


def broken_links(root):
    for page in files(root, ".md"):
        for groups in TARGET.findall(INLINE_CODE.sub("", prose(page))):
            link = "".join(groups)
            if re.match(r"[a-z][a-z0-9+.-]*:", link):
                continue
            path, _, anchor = urllib.parse.unquote(link).partition("#")
            target = (page.parent / path).resolve() if path else page
            where = f"{page.relative_to(root)}: {link}"
            if not target.exists() or not target.is_relative_to(root):
                yield f"{where}: no such file"
                continue
            if target.is_dir():
                target /= "README.md"
            if anchor and target.suffix == ".md":
                if not target.exists() or anchor not in anchors(prose(target)):
                    yield f"{where}: no such anchor"


def untested_duties(table, tests):
    """The cells that name a missing test, or have neither a test nor a reason."""
    for row in re.findall(r"^\| (?!Duty|\*\*)(.*) \|$", table, re.M):
        duty, *cells = (cell.strip() for cell in row.split("|"))
        if len(cells) != 4 or not cells[0].startswith("`"):
            yield f"{duty} needs four cells, and a C++ test"
        for cell in cells:
            names = set(re.findall(r"`(\w+)`", cell))
            if not DUTY_CELL.fullmatch(cell) or not names <= tests:
                yield f"{duty} {cell}"


class DutiesTest(unittest.TestCase):
    def test_every_duty_names_existing_tests(self):
        tests = set()
        for path in files(ROOT, ("_test.cc", "_test.py")):
            tests.update(TEST_NAME.findall(path.read_text(encoding="utf-8")))
        table = (ROOT / "registry/client/DUTIES.md").read_text(encoding="utf-8")
        self.assertEqual(list(untested_duties(table, tests)), [])
        self.assertGreater(len(list(untested_duties(table, set()))), 30)

    def test_a_missing_test_or_reason_is_found(self):
        table = "| Do. | `A` | `A`, `B` | Shared | Not needed |\n"
        self.assertEqual(
            list(untested_duties(table, {"A"})), ["Do. `A`, `B`", "Do. Not needed"]
        )


class LinksTest(unittest.TestCase):
    def test_all_links_resolve(self):
        self.assertTrue((ROOT / "WORKSPACE").exists(), "the source tree was not found")
        self.assertIn(ROOT / "docs/tutorial.md", files(ROOT, ".md"))
        broken = list(broken_links(ROOT))
        if broken:
            self.fail("broken links:\n" + "\n".join(broken))

    def test_anchors_follow_the_rules_of_github(self):
        text = "# Stop, and `exit_code`\n## C++ & [Go](x.md)\n## A\n## A\n"
        self.assertEqual(anchors(text), {"stop-and-exit_code", "c--go", "a", "a-1"})

    def test_broken_links_are_found_outside_of_code(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        (root / "a.md").write_text(
            "# Top\n\n[1](#top) [2](a.md#end) ![3](b.svg) `[4](c)`\n\n    [5](d)\n"
        )
        self.assertEqual(
            list(broken_links(root)),
            ["a.md: a.md#end: no such anchor", "a.md: b.svg: no such file"],
        )


if __name__ == "__main__":
    unittest.main()
