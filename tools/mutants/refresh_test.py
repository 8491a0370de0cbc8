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
