"""Checks that each program in the arguments prints its help within 100 columns."""

import os
import subprocess
import sys
import unittest

from cluster import TIMEOUT


class HelpTest(unittest.TestCase):
    def test_help(self):
        self.assertTrue(sys.argv[1:])
        for program in sys.argv[1:]:
            with self.subTest(program):
                command = [program, "--help"]
                text = subprocess.check_output(command, text=True, timeout=TIMEOUT)
                self.assertIn("--", text)
                text = text.replace(os.getcwd(), ".")  # A default can be a path.
                wide = [line for line in text.splitlines() if len(line) > 100]
                self.assertEqual(wide, [])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
