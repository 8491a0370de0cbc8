"""Tests refresh.py with source files that have changed, moved or been deleted."""

import contextlib
import io
import pathlib
import tempfile
import unittest

import refresh

SOURCE = "".join(f"line {i};\n" for i in range(20))
PATCH = """--- a/raft/log.cc
+++ b/raft/log.cc
@@ -8,7 +8,7 @@
 line 7;
 line 8;
 line 9;
-line 10;
+planted;
 line 11;
 line 12;
 line 13;
"""


def function(name, step="Step"):
    body = "".join(f"  {step}{i}();\n" for i in range(8))
    return f"void {name}() {{\n{body}}}\n"


class RefreshTest(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = pathlib.Path(directory.name)
        self.write("raft/log.cc", SOURCE)
        self.write("testdata/mutants/bug.patch", PATCH)
        self.write(refresh.TABLE, '_bug("bug", "//raft:log.cc"),\n')

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def refresh(self):
        output = io.StringIO()
        with contextlib.redirect_stdout(output):
            left = refresh.refresh(self.root)
        return left, output.getvalue()

    def planted(self, name):
        patch = self.root / "testdata/mutants/bug.patch"
        return refresh.apply(patch, self.root / name, fuzz=0)

    def test_a_patch_that_applies_is_unchanged(self):
        self.assertEqual(self.refresh(), (0, ""))
        patch = self.root / "testdata/mutants/bug.patch"
        self.assertEqual(patch.read_text(), PATCH)

    def test_a_change_nearby(self):
        self.write("raft/log.cc", SOURCE.replace("line 8;", "changed;"))
        self.assertIsNone(self.planted("raft/log.cc"))
        left, output = self.refresh()
        self.assertEqual(left, 0)
        self.assertIn("refreshed: testdata/mutants/bug.patch", output)
        self.assertIn(b"planted;", self.planted("raft/log.cc"))

    def insert_bug(self):
        self.write("raft/log.cc", function("Target"))
        planted = function("Target").replace("  Step4", "  Bug();\n  Step4")
        patch = refresh.difference(self.root, "raft/log.cc", planted.encode())
        self.write("testdata/mutants/bug.patch", patch)

    def assert_refused(self, source, reason):
        patch = self.root / "testdata/mutants/bug.patch"
        before = patch.read_text()
        self.write("raft/log.cc", source)
        left, output = self.refresh()
        self.assertEqual(left, 1)
        self.assertIn(reason, output)
        self.assertEqual(patch.read_text(), before)

    def test_a_patch_follows_its_function(self):
        self.insert_bug()
        self.refresh()
        changed = function("Target").replace("Step2", "New")
        self.write("raft/log.cc", function("Other", "Work") + changed)
        self.assertEqual(self.refresh()[0], 0)
        self.assertIn(b"Bug();\n  Step4", self.planted("raft/log.cc"))
        self.assertEqual(self.refresh(), (0, ""))

    def test_an_insertion_needs_its_adjacent_lines(self):
        self.insert_bug()
        self.refresh()
        self.assert_refused(function("Target", "Work"), "no longer fits")

    def test_a_patch_never_moves_to_another_function(self):
        self.insert_bug()
        self.refresh()
        for other in (function("Other"), function("Other").replace("Step2", "New")):
            self.assert_refused(other + function("Target", "Work"), "['Other']")

    def test_a_patch_that_names_no_function_must_apply_exactly(self):
        self.insert_bug()
        self.assert_refused(function("Target").replace("Step2", "New"), "names []")

    def test_a_moved_source(self):
        (self.root / "raft/log.cc").unlink()
        self.write("raft/parts/log.cc", "first\n" + SOURCE)
        left, output = self.refresh()
        self.assertEqual(left, 0, output)
        self.assertIn(b"planted;", self.planted("raft/parts/log.cc"))
        table = (self.root / refresh.TABLE).read_text()
        self.assertEqual(table, '_bug("bug", "//raft/parts:log.cc"),\n')

    def test_a_source_that_is_missing_or_ambiguous(self):
        (self.root / "raft/log.cc").unlink()
        left, output = self.refresh()
        self.assertEqual(left, 1)
        self.assertIn("there is no raft/log.cc", output)
        self.write("raft/a/log.cc", SOURCE)
        self.write("sim/log.cc", SOURCE)
        self.assertEqual(self.refresh()[0], 1)


if __name__ == "__main__":
    unittest.main()
