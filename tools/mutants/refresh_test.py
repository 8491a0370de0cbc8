"""Patches follow their sources: changed nearby, moved, or gone."""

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
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = pathlib.Path(folder.name)
        self.write("raft/log.cc", SOURCE)
        self.write("testdata/mutants/bug.patch", PATCH)
        self.write(refresh.TABLE, '_bug("bug", "//raft:log.cc"),\n')

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def refresh(self):
        said = io.StringIO()
        with contextlib.redirect_stdout(said):
            left = refresh.refresh(self.root)
        return left, said.getvalue()

    def planted(self, name):
        patch = self.root / "testdata/mutants/bug.patch"
        return refresh.apply(patch, self.root / name, fuzz=0)

    def test_what_fits_stays_as_it_is(self):
        self.assertEqual(self.refresh(), (0, ""))
        patch = self.root / "testdata/mutants/bug.patch"
        self.assertEqual(patch.read_text(), PATCH)

    def test_a_change_nearby(self):
        self.write("raft/log.cc", SOURCE.replace("line 8;", "changed;"))
        self.assertIsNone(self.planted("raft/log.cc"))
        left, said = self.refresh()
        self.assertEqual(left, 0)
        self.assertIn("refreshed: testdata/mutants/bug.patch", said)
        self.assertIn(b"planted;", self.planted("raft/log.cc"))

    def test_a_moved_source(self):
        (self.root / "raft/log.cc").unlink()
        self.write("raft/parts/log.cc", "first\n" + SOURCE)
        left, said = self.refresh()
        self.assertEqual(left, 0, said)
        self.assertIn(b"planted;", self.planted("raft/parts/log.cc"))
        table = (self.root / refresh.TABLE).read_text()
        self.assertEqual(table, '_bug("bug", "//raft/parts:log.cc"),\n')

    def test_a_source_that_is_gone_or_in_doubt(self):
        (self.root / "raft/log.cc").unlink()
        left, said = self.refresh()
        self.assertEqual(left, 1)
        self.assertIn("there is no raft/log.cc", said)
        self.write("raft/a/log.cc", SOURCE)
        self.write("sim/log.cc", SOURCE)
        self.assertEqual(self.refresh()[0], 1)


if __name__ == "__main__":
    unittest.main()
