"""Runs the benchmark with tiny sizes. Arguments, such as --bin, are passed on."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest

import skip

COMMAND = [sys.executable, "tools/benchmark/__main__.py", "--smoke", *sys.argv[1:]]
POSITIVE = r"[0.]*[1-9][\d,.]*"
COST = rf"^{POSITIVE} \+ {POSITIVE}$"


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
        self.assertNotRegex(output, r"(?i)\b(target|met|missed)\b")
        library = sections.pop(1)
        self.assertEqual(len(re.findall(rf" \| {POSITIVE} \|\n", library)), 9)
        calls = re.findall(rf"process(?:es)?: [^|]+ \| {POSITIVE} \|\n", output)
        self.assertEqual(len(calls), 16)
        self.assert_rates_have_costs("".join(sections), at_least=18)
        self.assertNotIn(self.directory, output)

    def assert_rates_have_costs(self, output: str, at_least: int) -> None:
        rows = re.findall(r"(?m)^\| [A-Z][a-z ]+/s,.*", output)
        self.assertGreaterEqual(len(rows), at_least)
        for row in rows:
            cells = row.split(" | ")
            self.assertRegex(cells[2], COST, row)
            if "not run" not in cells[3]:
                self.assertRegex(cells[4], COST, row)

    def test_subscribers(self) -> None:
        output = self.finish(self.start("--only=subscribers"), 0)
        self.assertRegex(output, rf"write rate, 1 in flight \| {POSITIVE}")
        # A smoke run does not wait for the entry that acknowledges the activations.
        # PollsOfAnIdleActorWriteNothing checks that the polls add none.
        self.assertRegex(output, r"idle actors \| \d")

    def test_fleet(self) -> None:
        output = self.finish(self.start("--only=fleet"), 0)
        for row in ("Idle, MB of the clients", "deployment, s", "death, s", "nodes, s"):
            self.assertRegex(output, rf"{row} \| {POSITIVE}")
        self.assertIn("| Lost names | 0 |", output)

    def test_past(self) -> None:
        output = self.finish(self.start("--only=past"), 0)
        for baseline in ("`past_mib = 0`", "the same", "a node's start", "a tenth"):
            result = rf"{POSITIVE}(?: \(\S+\))?"  # Several samples have a range.
            rows = re.findall(rf"{result} \| {baseline}: {POSITIVE}", output)
            self.assertEqual(len(rows), 2, output)

    def test_accounts_and_the_last_release(self) -> None:
        skip.release()
        output = self.finish(self.start("--only=accounts", "--baseline=last"), 0)
        self.assertRegex(output, rf"Lookups/s.* release: {POSITIVE}")
        self.assert_rates_have_costs(output, at_least=3)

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
            ("--only=security,writs", 2, "unknown section 'writs'"),
            ("--rounds=0", 2, "--rounds must be at least 1"),
            ("--clients=25", 2, "--clients must be at least 20 and divisible by 10"),
            ("--only=security,release", 2, "'release' needs --baseline"),
            (f"--baseline={missing}", 1, f"the baseline {missing} was not found"),
            (f"--etcd={missing}", 1, f"{missing} was not found"),
            (f"--bin={missing}", 1, f"is not in {missing}"),
        ):
            self.assertIn(message, self.finish(self.start(flag), code))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
