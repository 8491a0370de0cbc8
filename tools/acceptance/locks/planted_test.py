"""The lock test notices a Python client that trusts its lease for too long."""

import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest


class PlantedBugTest(unittest.TestCase):
    def test_two_holders_are_found(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        package = shutil.copytree("net/python/raregistry", directory / "raregistry")
        source = (package / "_sessions.py").read_text()
        planted = source.replace("_LEASE_TRUSTED = 0.95", "_LEASE_TRUSTED = 1000")
        self.assertNotEqual(planted, source)
        (package / "_sessions.py").unlink()
        (package / "_sessions.py").write_text(planted)
        flags = [f"--python-package={directory}", "--expect-violation"]
        # The run ends at the first violation.
        flags += ["--network=loopback", "--seconds=200", "--seed=1"]
        command = [sys.executable, "tools/acceptance/locks/locks.py", *flags]
        self.assertEqual(subprocess.call(command), 0)


if __name__ == "__main__":
    unittest.main()
