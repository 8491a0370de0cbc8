"""A missing requirement skips a test with its reason, or fails it under .ci/run."""

import os
import subprocess
import sys
import unittest

SCRIPT = "import skip\nwith skip.for_whole_file():\n    skip.%s\nprint('ran')"
MISSING = {
    "program('no-such-program')": "needs the program no-such-program",
    "release('/bin/false')": "needs x86-64 and the libraries of Debian 12",
}


def run(call, **variables):
    inherited = {name: os.environ[name] for name in ("PATH", "PYTHONPATH")}
    command = [sys.executable, "-c", SCRIPT % call]
    return subprocess.run(
        command, env=inherited | variables, capture_output=True, text=True
    )


class NeedsTest(unittest.TestCase):
    def test_a_test_that_has_what_it_needs_runs(self):
        self.assertEqual(run("program('sh')").stdout, "ran\n")

    def test_a_skip_names_its_reason(self):
        for call, reason in MISSING.items():
            done = run(call)
            self.assertEqual(done.returncode, 0)
            self.assertRegex(done.stdout, f"^\nSKIPPED: {reason}.*\n$")

    def test_skips_can_be_forbidden(self):
        for call, reason in MISSING.items():
            done = run(call, RAREGISTRY_FORBID_SKIPS="1")
            self.assertEqual(done.returncode, 1)
            self.assertIn(reason, done.stderr)


if __name__ == "__main__":
    unittest.main()
