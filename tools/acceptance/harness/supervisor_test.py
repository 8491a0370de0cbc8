"""However a run ends, none of its processes remains."""

import os
import pathlib
import shutil
import signal
import subprocess
import sys
import unittest

# Starts a frozen process in a session of its own and an orphan, prints the directory,
# and exits with the code that it reads. All processes inherit its standard output.
RUN = """
import signal, subprocess, sys
import supervisor

def run(directory):
    frozen = subprocess.Popen(["sleep", "600"], start_new_session=True)
    frozen.send_signal(signal.SIGSTOP)
    subprocess.run("setsid sleep 600 &", shell=True, check=True)
    print(directory, flush=True)
    return int(input())

sys.exit(supervisor.supervise(run))
"""


class SupervisorTest(unittest.TestCase):
    def end_run(self, how):
        """Returns the exit code, and whether the directory was kept."""
        with subprocess.Popen(
            [sys.executable, "-c", RUN],
            cwd=pathlib.Path(__file__).parent,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,
            text=True,
        ) as caller:
            directory = pathlib.Path(caller.stdout.readline().strip())
            self.assertTrue(directory.name.startswith("raregistry-run-"))
            self.addCleanup(shutil.rmtree, directory, ignore_errors=True)
            if isinstance(how, str):
                print(how, file=caller.stdin, flush=True)
            else:
                os.killpg(caller.pid, how)
            # The pipe ends only when the last process has ended.
            self.assertEqual(caller.stdout.read(), "")
        return caller.returncode, directory.exists()

    def test_a_run_that_passes(self):
        self.assertEqual(self.end_run("0"), (0, False))

    def test_a_run_that_fails_keeps_its_directory(self):
        self.assertEqual(self.end_run("1"), (1, True))
        self.assertEqual(self.end_run("this raises ValueError"), (1, True))

    def test_a_run_that_is_interrupted(self):
        self.assertEqual(self.end_run(signal.SIGINT), (128 + signal.SIGINT, False))

    def test_a_caller_that_is_killed(self):
        self.assertEqual(self.end_run(signal.SIGKILL), (-signal.SIGKILL, False))


if __name__ == "__main__":
    unittest.main()
