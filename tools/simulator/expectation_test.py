"""Checks that expectations, summaries and stories tell the truth about a run."""

import json
import pathlib
import re
import unittest

from fault_suite_test import SimulateCase

BASE = "config leader=n1 client_faults=no; "
NAME = 'registry="unique" key="db"'
REGISTER = f"op 1s Register {NAME}; "
LOOKUP = f"op 2s Lookup {NAME}; "
WRITER = "workload writer; "
KILL = "at 2s Kill victim=n1 length=1s; "
TRANSFER = "at 2s Transfer to=n2; "
CATCH_UP = "at 1s Kill victim=n3 length=2s; "

# For each condition, a run in which it holds, and a run in which it does not.
RUNS = {
    "member=n1 from=3s until=4s": ("", "at 2s Kill victim=n1 length=3s; "),
    "role=candidate from=1s": (KILL, ""),
    "term>=2": (KILL, ""),
    "commit>=50": (WRITER, ""),
    "applied>=50": (WRITER, ""),
    "entry=50": (WRITER, ""),
    "voters=2": ("at 2s ChangeMembers remove=n3; ", ""),
    "joint from=1s": ("at 2s ChangeMembers remove=n3; ", ""),
    "transferring": (TRANSFER, ""),
    "snapshotting": (WRITER + "at 2s Snapshot victim=n1; ", ""),
    "installing": (WRITER + CATCH_UP + "at 2s Snapshot victim=n1; ", CATCH_UP),
    "down": (KILL, ""),
    "started from=1s": (KILL, ""),
    "records>=1 from=2s until=2.5s": (WRITER, "at 1s Kill victim=n1,n2,n3 length=2s; "),
    "sent=TimeoutNow": (TRANSFER, ""),
    "received=TimeoutNow": (TRANSFER, ""),
    "request=Register until=2s": (REGISTER, ""),
    "probe=log-forgotten": (WRITER + "at 2s Snapshot victim=n1; ", ""),
    "election from=1s": (KILL, ""),
    "installed": (WRITER + CATCH_UP + "at 2s Snapshot victim=n1; ", CATCH_UP),
    "key=unique/db from=1.5s until=3s": (REGISTER + LOOKUP, REGISTER),
    "session>=1 from=1s until=2s": (REGISTER, "at 900ms ClientCrash length=2s; "),
    "key=unique/db answer=ok from=1.5s": (REGISTER + LOOKUP, LOOKUP),
    "answer=not_found": (LOOKUP, REGISTER + LOOKUP),
    "disk>=500ms": (WRITER + "at 2s DiskStall victim=n2 length=1s; ", WRITER),
    "paused>=500ms": (
        "at 2s Freeze victim=n2 length=510ms; ",
        "at 2s Partition side=n2 length=1s; at 4s Freeze victim=n2 length=490ms; ",
    ),
    "sync_failed": (WRITER + "at 1s DiskFull victim=n1 length=5s; ", WRITER),
    "undelivered from=1s": ("at 2s Partition side=n2 block=lose length=1s; ", ""),
    "gone key=unique/db": (REGISTER + f"op 2s Unregister {NAME}; ", REGISTER),
}


class ConditionTest(SimulateCase):
    def test_seen_and_never_give_opposite_results(self):
        for condition, (holds, other) in RUNS.items():
            for run, seen, never in (holds, 0, 16), (other, 16, 0):
                with self.subTest(condition=condition, run=run):
                    self.scenario(f"{BASE}{run}expect seen {condition}", code=seen)
                    output = self.scenario(
                        f"{BASE}{run}expect never {condition}", code=never
                    )
                    self.assertNotIn("cannot be judged", output)

    def test_every_word_has_runs_or_is_refused(self):
        listed = self.simulate("--help").split("the turn belongs to this member")[1]
        words = {"member", *re.findall(r"(?m)^  (\w+) ", listed.split("\n\n")[0])}
        self.assertGreaterEqual(len(words), 19)
        for word in words - set(re.findall(r"[a-z_]+", " ".join(RUNS))):
            refusal = self.scenario(f"expect never {word}", code=2)
            self.assertRegex(refusal, "misses some outages|only a recording")

    def test_a_freeze_that_ends_with_a_kill_is_a_pause(self):
        run = BASE + "at 2s Freeze victim=n2 length=3s; at 4s Kill victim=n2; "
        self.scenario(run + "expect never paused>=2s", code=16)
        self.scenario(run + "expect never paused>2s")
        self.scenario(run.replace("=3s", "=2s") + "expect never paused>=2s", code=16)
        self.scenario(run + "expect never paused>=1s from=2.1s until=2.2s", code=16)
        self.scenario(run + "expect never paused>=1s from=4.1s")

    def test_a_window_within_a_freeze_sees_it(self):
        run = BASE + "at 2s Freeze victim=n2 length=3s; "
        self.scenario(run + "expect never paused>=1s from=2s until=4s", code=16)
        self.scenario(run + "expect seen paused>=1s from=5s until=6s")
        self.scenario(run + "expect never paused>=1s until=2s")

    def test_a_pause_has_the_role_from_before_it(self):
        run = BASE + "at 2s Freeze victim=n1 length=3s; "
        for end in "", "at 4s ReplaceDisk victim=n1 length=1s; ":
            self.scenario(run + end + "expect never role=leader paused>=1s", code=16)

    def test_a_session_that_does_not_exist_cannot_be_judged(self):
        run = BASE + REGISTER + "expect never session=999 answer=ok"
        self.assertIn("involves session=999", self.scenario(run, code=16))

    def test_the_turns_of_a_name_include_its_responses(self):
        turns = self.scenario(BASE + LOOKUP, "--turns", "--only=unique/db")
        self.assertIn("not_found", turns)


class ResultTest(SimulateCase):
    OUTAGE = f"at 1.5s Kill victim=n1,n2 length=3s; op 2s Lookup {NAME} result=ok; "

    def test_an_operation_states_its_result(self):
        lines = f"op 1s Register {NAME} result=ok; op 2s Lookup {NAME} result="
        self.scenario(lines + "ok", "--seeds=1..2", "--strict")
        self.assertRegex(
            self.scenario(lines + "not_found", code=16),
            "`op 2s client=0 Lookup .* result=not_found`: the client got ok",
        )
        self.assertIn("an error code", self.scenario(lines + "fine", code=2))
        self.scenario(lines + "ok", "--json_out=a", code=2)

    def test_a_timeout_and_a_dead_client_fail_it(self):
        self.assertIn("got unavailable", self.scenario(self.OUTAGE, code=16))
        self.assertIn("failed expect", self.scenario(self.OUTAGE, "--story", code=16))
        dead = f"at 1s ClientCrash length=2s; op 2s Lookup {NAME} result=ok"
        self.assertIn("got no result", self.scenario(dead, code=16))


class ShrinkTest(SimulateCase):
    NOISE = "at 1s SlowDisk victim=n3 percent=300 length=1s; op 1s ListRegistries; "

    def shrink(self, text):
        flags = "--shrink", "--scenario_out=small", "--json"
        report = json.loads(self.scenario(BASE + self.NOISE + text, *flags, code=16))
        self.assertEqual(report["kind"], "expectation")
        self.assertNotIn("cannot be judged", self.simulate("--scenario=small", code=16))
        small = pathlib.Path("small").read_text()
        self.assertNotRegex(small, "SlowDisk|ListRegistries")
        return small

    def test_never_keeps_its_cause(self):
        small = self.shrink(KILL + "expect never election from=1s; expect seen term=1")
        self.assertRegex(small, r"(?s)\nat [^\n]*\nheal .*never election from=1s")
        self.assertNotIn("expect seen", small)

    def test_a_gap_keeps_its_writer_and_follows_a_write(self):
        outage = "at 100ms SlowDisk victim=n2 percent=200 length=1s; "
        outage += "at 2s Kill victim=n1,n2 length=2s; expect write_gap<=1s"
        self.assertIn("workload writer", self.shrink(WRITER + outage))
        self.assertNotIn("redirected", self.simulate("--scenario=small", code=16))

    def test_a_result_without_faults_keeps_the_calls_about_its_name(self):
        create = 'op 800ms CreateRegistry registry="own" kind=unique; '
        lines = f"{REGISTER}op 2s Unregister {NAME}; op 3s Lookup {NAME} result=ok"
        small = self.shrink(create + lines.replace("unique", "own"))
        self.assertRegex(small, "(?s)CreateRegistry.*Register.*Unregister.*Lookup")

    def test_a_result_still_fails_because_of_a_fault(self):
        lost = f"at 1.5s ClientCrash length=1ms; op 5.5s Lookup {NAME} result=ok"
        small = self.shrink("config lease=1s; " + REGISTER + lost)
        self.assertRegex(small, "(?s)ClientCrash.*Register.*Lookup")

    def test_an_event_that_never_happens_is_not_shrunk(self):
        output = self.scenario(KILL + "expect seen term=9", "--shrink", code=16)
        self.assertIn("nothing to shrink: what the scenario expects", output)


class SummaryTest(SimulateCase):
    def test_idle_clients_are_no_outage(self):
        rare = REGISTER + 'op 5s Register registry="unique" key="b"'
        for text in rare, "workload backups", "workload rejoin":
            for flags in [], ["--story"]:
                output = self.scenario(BASE + text, *flags)
                self.assertNotRegex(output, "without a write|heals")

    def test_operations_that_keep_trying_show_an_outage(self):
        times = range(700, 5000, 100)
        tries = [f"op {ms}ms Register {NAME} process={ms}" for ms in times]
        text = "; ".join(tries).replace("unique", "duplicate")
        output = self.scenario(f"{BASE}at 2s Kill victim=n1,n2 length=2s; {text}")
        self.assertRegex(output, r"without a write: 2\.\d+s, from 1\.9")
        self.assertIn("Register.unavailable", output)

    def test_polling_for_a_taken_name_is_no_outage(self):
        times = range(1200, 5000, 200)
        polls = "".join(f"op {ms}ms client=1 Register {NAME}; " for ms in times)
        last = 'op 5.1s Register registry="unique" key="b"'
        output = self.scenario(f"{BASE}config clients=2; {REGISTER}{polls}{last}")
        self.assertIn("Register.already_registered", output)
        # The polls themselves are 0.2 s apart.
        self.assertNotRegex(output, r"without a write: (?!0\.[01]|0\.20)")

    def test_programs_and_http_clients_show_an_outage(self):
        outage = "; at 2s Kill victim=n1,n2 length=3s"
        for workloads in "workload names", "workload names; workload http":
            output = self.scenario(BASE + workloads + outage)
            self.assertRegex(output, r"without a write: 3\.\d+s")

    def test_an_outage_after_the_last_operation_is_a_lower_bound(self):
        run = f"at 2s Kill victim=n1,n2 length=5s; op 2.5s Unregister {NAME}"
        for end in "", "; at 3.4s ClientCrash length=5s":
            output = self.scenario(BASE + REGISTER + run + end)
            self.assertRegex(output, r"without a write: at least \d\.\d+s, from 2\.5")

    def test_a_refused_start_and_its_file_are_named(self):
        text = BASE + WRITER + "at 3s DamageDisk victim=n3 kind=newest_bit; "
        text += "at 3.001s Power victim=n3 length=100ms"
        story = self.scenario(text, "--story")
        file = re.search(r"flips a bit.*\((\S+\.wal): offset", story)[1]
        self.assertRegex(story, rf"3\.101s +n3 refuses to start: {file}")
        self.assertRegex(self.scenario(text), rf"(?s){file}.*1 refused to run")

    def test_a_node_on_a_failing_disk_is_reported_once(self):
        text = BASE + WRITER + "at 2s DiskReadOnly victim=n3 length=2s"
        story = self.scenario(text, "--story")
        self.assertEqual(story.count("n3 halts: "), 1, story)
        self.assertEqual(story.count("n3 refuses to start: "), 1, story)


if __name__ == "__main__":
    unittest.main()
