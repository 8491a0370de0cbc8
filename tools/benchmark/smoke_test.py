"""Runs the benchmark with tiny sizes. Arguments, such as --bin, are passed on."""

import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import unittest

import skip

COMMAND = [sys.executable, "tools/benchmark/__main__.py", "--smoke", *sys.argv[1:]]


class SmokeTest(unittest.TestCase):
    def setUp(self):
        self.directory = self.enterContext(tempfile.TemporaryDirectory())

    def start(self, *flags):
        process = subprocess.Popen(
            [*COMMAND, *flags],
            env=os.environ | {"TMPDIR": self.directory},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        self.enterContext(process)
        self.addCleanup(process.terminate)
        return process

    def nodes(self):
        pids = []
        for path in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                argv = (path / "cmdline").read_bytes()
                if self.directory.encode() in argv and b"\0format\0" not in argv:
                    pids.append(path.name)
        return pids

    def start_cluster(self):
        process = self.start("--only=lookups", "--rounds=100000")
        while len(self.nodes()) < 3:
            self.assertIsNone(process.poll())
            time.sleep(0.02)
        return process

    def finish(self, process, code):
        output, errors = process.communicate()
        self.assertEqual(process.returncode, code, errors)
        self.assertEqual((self.nodes(), os.listdir(self.directory)), ([], []))
        return errors if code else output

    def test_every_section_reports_figures(self):
        skip.program("wrk")
        output = self.finish(self.start("--large"), 0)
        sections = output.split("\n## ")[1:]
        self.assertEqual(len(sections), 19)
        for section in sections:
            self.assertRegex(section, r"\n\| [^|]+ \| [0.]*[1-9]")
        for target in ("≥ 16 |", "≥ 1 |", "≥ 0.7 |", "≥ 0.25, ", "≤ 1.2, ", "≤ 1.6, "):
            self.assertIn(target, output)
        self.assertRegex(output, r"Durable writes/s, 16 KiB.*≥ 0.5, ")
        self.assertNotIn(self.directory, output)

    def test_a_signal_removes_processes_and_files(self):
        process = self.start_cluster()
        process.send_signal(signal.SIGINT)
        self.finish(process, 128 + signal.SIGINT)

    def test_nodes_do_not_outlive_a_killed_benchmark(self):
        self.start_cluster().kill()
        deadline = time.monotonic() + 60
        while self.nodes() and time.monotonic() < deadline:
            time.sleep(0.02)
        self.assertEqual(self.nodes(), [])

    def test_errors_name_their_cause(self):
        missing = f"{self.directory}/missing"
        for flag, code, message in (
            ("--only=writs", 2, "unknown section 'writs'"),
            ("--rounds=0", 2, "--rounds must be at least 1"),
            (f"--etcd={missing}", 1, f"{missing} was not found"),
            (f"--bin={missing}", 1, f"is not in {missing}"),
        ):
            self.assertIn(message, self.finish(self.start(flag), code))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
