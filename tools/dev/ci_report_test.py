"""Runs ci_report.py on small build events and profiles."""

import json
import pathlib
import subprocess
import sys
import tempfile
import unittest


class ReportTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.events = ""
        self.profile = []

    def event(self, kind, label, **fields):
        self.events += json.dumps({"id": {kind: {"label": label}}, **fields}) + "\n"

    def declare(self, label):
        self.event("targetConfigured", label, configured={"targetKind": "a_test rule"})

    def add_test(self, label, status="PASSED", log="", **more):
        path = self.directory / f"log {len(self.events)}"
        path.write_text(log)
        self.declare(label)
        result = {
            "testActionOutput": [{"name": "test.log", "uri": path.as_uri()}],
        }
        self.event("testResult", label, testResult=result | more)
        self.event("testSummary", label, testSummary={"overallStatus": status})

    def add_action(self, name, seconds, category="action processing"):
        action = dict(cat=category, name=name, tid=1, ts=0, dur=seconds * 1e6)
        self.profile.append(action)

    def report(self, passed, failed, *flags, status=0):
        events, profile = self.directory / "events", self.directory / "profile"
        events.write_text(self.events)
        profile.write_text(json.dumps({"traceEvents": self.profile}))
        command = [sys.executable, "tools/dev/ci_report.py", events, profile]
        command += [str(status), *flags]
        done = subprocess.run(command, capture_output=True, text=True)
        self.assertEqual((done.returncode, done.stderr), (int(failed > 0), ""))
        self.assertRegex(done.stdout, rf"\n{passed} passed, {failed} failed\n\Z")
        return done.stdout

    def test_a_run_passes_only_if_everything_has_passed(self):
        self.report(0, 1)
        self.add_test("//a:lint_batch")
        self.report(1, 1)
        self.add_test("//a")
        self.report(2, 0)
        self.report(2, 1, status=8)
        self.add_test("//b", "TIMEOUT")
        self.declare("//never_run")
        self.event("targetCompleted", "//library", completed={})
        self.event("testSummary", "//never_run", aborted={})
        self.events += '{"id": {"testS'
        self.assertIn("FAILED: //b (TIMEOUT)", self.report(2, 3))

    def test_only_another_configuration_may_omit_a_target(self):
        self.add_test("//a")
        self.declare("//b")
        self.event("targetCompleted", "//b", aborted={"reason": "SKIPPED"})
        report = self.report(1, 0, "--other_configuration")
        self.assertIn("Not run in this configuration: //b", report)
        self.report(1, 1)

    def test_shards_add_up_and_cached_results_cost_nothing(self):
        log = "CPU seconds: 100.000 user, 20.000 system\n"
        self.add_test("//a", log=log)
        self.add_test("//a", log=log)
        self.add_test("//a:lint_batch", log=log)
        self.add_test("//b", log=log, cachedLocally=True)
        self.add_test("//c", log=log, executionInfo={"cachedRemotely": True})
        self.assertIn(
            "  240.0 s  //a\n  120.0 s  //a:lint_batch\n\n"
            "CPU minutes: compiling 9.0, linting 2.0, testing 4.0\n"
            "Test results from a cache: 2\n",
            self.report(4, 0, "--cpu_seconds=900"),
        )
        self.assertIn("compiling unknown,", self.report(4, 0))

    def test_the_wrapper_reports_a_time_and_keeps_the_exit_status(self):
        command = ["tools/dev/timed.sh", "sh", "-c", "printf unfinished >&2; exit 3"]
        done = subprocess.run(command, capture_output=True, text=True)
        self.assertEqual(done.returncode, 3)
        self.add_test("//a", log=done.stderr)
        self.assertIn(" s  //a\n", self.report(1, 0))

    def test_the_longest_actions_exclude_waits(self):
        for seconds in range(1, 31):
            self.add_action(f"Compiling {seconds}.cc", seconds)
        self.add_action("Compiling 30.cc", 29, "action resource lock")
        rows = [row for row in self.report(0, 1).splitlines() if " s  " in row]
        expected = [f"   {n}.0 s  Compiling {n}.cc" for n in range(29, 9, -1)]
        self.assertEqual(rows, expected)

    def test_every_skipped_case_counts(self):
        self.add_test("//py", log="SKIPPED: needs root\n" * 2 + "OK (skipped=3)\n")
        self.add_test("//cc", log="[  SKIPPED ] 1 test, listed:\n[  SKIPPED ] A.B\n")
        self.assertIn(
            "Skipped cases: 4\n"
            "      1  //cc: the test gave no reason\n"
            "      2  //py: needs root\n"
            "      1  //py: the test gave no reason\n",
            self.report(2, 0),
        )

    def test_a_missing_log_is_reported(self):
        self.add_test("//a", testActionOutput=[{"name": "test.log"}])
        self.assertIn("Skipped cases: 0, not counting 1 logs", self.report(1, 0))


if __name__ == "__main__":
    unittest.main()
