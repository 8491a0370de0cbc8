"""Uses `simulate` as a reader of docs/fault-suites.md does."""

import base64
import json
import os
import pathlib
import pty
import re
import shlex
import signal
import subprocess
import tempfile
import textwrap
import unittest
import zlib

ROOT = pathlib.Path.cwd()
SIMULATE = str(ROOT / "tools/simulate")
EXAMPLES = ROOT / "examples/fault_suite"
GUIDE = (ROOT / "docs/fault-suites.md").read_text()
LYING = f"--scenario={EXAMPLES}/lying_disks.scenario"
COMMAND = r"\./bazelw run //tools:simulate -- (.*)"

# Each scenario has a fault that does not strike as written, for this reason.
MISSES = {
    "at 1ms Kill victim=leader": "there was no leader, so it chose n1",
    "at 1s Kill victim=n2 length=1s; at 1.5s Kill victim=n2": "n2 was not running",
    "at 2s WipeDisk victim=n1,n2 length=1s": "could not spare this copy",
    "at 2s WipeDisk victim=n1 returns=yes": "had not lost a disk",
    "at 1s CrashInDiskJob victim=n1 operations=9999": "did not reach that point",
    "at 1s CrashAtEffect victim=n1 effects=9999": "did not reach that point",
    "at 1s DiskFailure victim=n1 of=read": "did not reach that point",
    "at 1s SyncError victim=n1,n1": "a later fault replaced it",
    "at 1s Partition side=n1,n2,n3 length=1s": "it cuts no link",
    "at 1000000 Partition side=2": "its length is 0",
    "at 1s SlowDisk victim=n1 length=1s": "`percent` above 100",
    "at 1s ClockRate victim=n1 rate_ppm=50% length=1s": "reduced to the supported",
    "at 1s Kill victim=n1 length=1s; at 1.5s ResetLink first=n1 second=n2": "no conn",
    "at 1s Kill victim=n1 length=2s; at 2s DiskFull victim=n1 length=1ms": "whole time",
    "at 1s Kill victim=n1 length=2s; at 2s PowerCut": "it spared n1",
    "at 1s DiskFull victim=n1 length=2s; at 2s DiskFull victim=n1 length=1ms": "a gap",
    "at 1s ClientCrash length=2s; op 2s ListRegistries": "not sent: `op 2s client=0`",
    "heal 1s; then Freeze victim=n1,n2 length=1s": "only a minority",
    "config leader=n1; at 1ms Isolate victim=n1 length=3s": "another node led first",
    "at 1ms Transfer to=n2": "there was no leader to ask",
    "at 2s Transfer to=leader": "that node was the leader",
    "config first_voters=2; at 2s Transfer to=n3": "n3 is no voter",
    "at 2s ChangeMembers add=follower": "was a voter already",
    "at 2s ChangeMembers remove=n1,n2,n3": "ended with invalid",
    "at 2s Snapshot victim=leader": "no write followed",
    "when joint Kill victim=that": "`when joint Crash victim=that`: its condition did",
    "when joint Kill victim=n1,n2": "`and Crash victim=n2`: the fault before it never",
    "when started after=9s Kill victim=that; heal 2s": "lasts beyond the heal",
    "config nodes=1; at 1s ReplaceDisk victim=n1 kind=other_node": "no other node",
    "when commit>=3 Freeze victim=that length=9s; heal 2s": "the heal cut it short",
    "at 1s EndFaults; at 2s Kill victim=n1": "it comes after EndFaults",
    "at 1s Intercept type=TimeoutNow from=n1 to=n2 length=1s": "no such message",
}

# Each scenario is refused for this reason.
REFUSED_WAITS = {
    "when gone Kill victim=n1": "'gone' is no condition; `when` accepts only",
    "when paused>=1s Kill victim=n1": "'paused' is no condition",
    "when instaling Kill victim=n1": "did you mean installing?",
    "when sent=Votereply Kill victim=n1": "did you mean VoteReply?",
    "when member=n7 Kill victim=n1": "there is no n7",
    "when down role=leader Kill victim=n1": "only `member` may accompany",
    "when joint after=2 Kill victim=n1": "is not a time",
    "when joint": "expected the name of a fault",
    "when Kill victim=n1": "expected `when CONDITION",
    "and Kill victim=n1": "must follow",
    "when started member=that Kill victim=n1": "`member=that` needs `and when`",
    "at 1s Kill victim=n1; and when member=that Kill victim=n1": "another word",
    "when joint Kill victim=n1 after=1s": "before the fault's name",
    "at 1s Kill victim=that": "`that` needs a `when`",
    "at 1s Kill victim=n1; and Kill victim=that": "`that` needs a `when`",
    "random Kil": "did you mean Kill?",
    "random Kill except=process": "no kind of fault remains",
    "random from=3s; heal 2s": "must begin before `heal 2s`",
}


class SimulateCase(unittest.TestCase):
    def setUp(self):
        os.chdir(self.enterContext(tempfile.TemporaryDirectory()))

    def run_program(self, *words, code=0):
        result = subprocess.run(words, capture_output=True, text=True, check=False)
        output = result.stdout + result.stderr
        self.assertEqual(result.returncode, code, f"{words}\n{output}")
        return output

    def simulate(self, *flags, code=0):
        return self.run_program(SIMULATE, *flags, code=code)

    def scenario(self, text, *flags, code=0):
        pathlib.Path("s").write_text(f"config clients=1 length=6s\n{text}")
        return self.simulate("--scenario=s", *flags, code=code)


class FaultTest(SimulateCase):
    def test_every_listed_example_strikes(self):
        examples = re.findall(r"(?m)^  (at .*)", self.simulate("--list_faults"))
        self.assertGreater(len(examples), 40)
        for line in examples:
            # By default, a restarting proxy does end a living client's session.
            config = "config lease_only=yes\n" if "ProxyRestart" in line else ""
            output = self.scenario(f"{config}workload writer\n{line}", "--strict")
            self.assertIn("1 of 1 struck", output, line)

    def test_a_missed_fault_is_reported_and_fails_the_test_rule(self):
        rule = ROOT / "tools/simulator/scenario_test.sh"
        for text, reason in MISSES.items():
            self.assertIn(reason, self.scenario(text))
            self.assertIn(reason, self.run_program(rule, SIMULATE, "s", code=1))

    def test_the_story_and_a_sweep_report_a_missed_fault(self):
        text = "at 1s DiskFailure victim=n1 of=read"
        story = self.scenario(text, "--strict", "--story", code=15)
        self.assertIn("withheld: the disk of n1 fails a read", story)
        sweep = self.scenario(text, "--strict", "--seeds=4..6", "--jobs=2", code=15)
        self.assertIn("in 3 of 3 runs, first with --seed=4", sweep)

    def test_roles_name_different_nodes(self):
        seen = "; expect seen role=leader term=2"
        cut = "config nodes=5; at 1s Partition length=1s side=leader,follower"
        self.scenario(cut + seen, "--strict")
        self.scenario(cut + ",follower2" + seen, "--strict", code=16)

    def test_isolate_cuts_all_links_or_only_one(self):
        text = "expect seen term=2; at 1s Isolate victim=leader length=1s"
        self.scenario(text, "--strict")
        self.scenario(text + " peer=follower", "--strict", code=16)

    def test_the_end_of_a_run_satisfies_no_expectation(self):
        text = 'op 2s Register registry="unique" key="a"; expect seen gone key=unique/a'
        story = self.scenario(text, "--strict", "--story", code=16)
        self.assertIn("the run ends, and all clients leave", story)
        mistyped = self.scenario(text.replace("q", ""), code=16)
        self.assertIn("Register.not_found", mistyped)

    def test_a_node_can_stay_down_while_the_others_make_progress(self):
        pathlib.Path("s").write_text("then Kill victim=leader length=30s")
        self.simulate("--scenario=s", "--strict")

    def test_a_silent_loss_of_the_majority_is_seen(self):
        text = "expect seen no_majority; at 1s Isolate length=3s victim=n1"
        self.scenario(text + ",n2", "--strict", "--seeds=1..3")
        self.scenario(text, "--strict", code=16)

    def test_strict_needs_every_expectation_with_every_seed(self):
        text = "expect seen term=1; expect seen member=n1 role=leader"
        self.scenario(text, "--seeds=1..8")
        self.scenario(text, "--seeds=1..8", "--strict", code=16)
        self.scenario("expect safety vote_once", "--seeds=1..2", "--strict", code=16)
        self.assertIn("line 2: ", self.scenario("expect seen roll=leader", code=2))


class OutcomeTest(SimulateCase):
    WRITER = "config leader=n2 client_faults=no; workload writer; "
    OUTAGE = WRITER + "at 2s Kill victim=n1,n3 length=2s; "

    def test_each_kind_fails_and_says_when_and_for_how_long(self):
        for line, text in {
            "write_gap <= 1s": r"acknowledged for 2\.\d+s, from 1\.\d+s until 4\.",
            "write_gap>=4s": r"was only 2\.\d+s, from 1\.",
            "write_gap<=500ms from 3s until 4s": r"for 1\.000s, from 3\.000s",
            "never role=leader from=1s": r"on n2 at 1\.000s, for 1\.\d+s; 2 times",
            "never election from=2s": r"at 4\.\d+s, for one turn",
            "seen election from=1s until=4s": r"never seen: .*held on n2 at 0\.",
            "never gone key=unique/typo": "nothing in the run involves unique/typo",
        }.items():
            output = self.scenario(f"{self.OUTAGE}expect {line}", code=16)
            self.assertRegex(output, text)
            self.assertIn("1 runs, 1 failed", output)

    def test_expectations_that_hold_survive_being_written(self):
        lines = [
            "expect write_gap>=2s",
            "expect write_gap<=1s until=2s",
            "expect never election from=1s until=4s",
            "expect seen term>1 from=4s",
        ]
        self.scenario(self.OUTAGE + "; ".join(lines), "--scenario_out=again")
        self.assertIn("\n".join(lines), pathlib.Path("again").read_text())
        self.simulate("--scenario=again", "--strict", "--seeds=1..2")

    def test_the_json_of_a_failure_names_its_scenario(self):
        output = self.scenario("Expect Never term=1", "--json", code=16)
        (failure,) = json.loads(re.search(r"(?m)^{.*", output)[0])["failures"]
        self.assertEqual(failure["kind"], "expectation")
        self.assertIn("--scenario=s --seed=0", failure["reproduce"])

    def test_never_and_a_bound_need_every_seed(self):
        text = "expect never member=n1 role=leader"
        output = self.scenario(text, "--seeds=1..8", code=16)
        self.assertRegex(output, "8 runs, [1-7] failed")

    def test_what_cannot_be_judged_is_refused(self):
        for text, reason in {
            "expect write_gap<=1s": "add `workload writer`",
            "workload writer; expect write_gap<=1s": "client_faults=no",
            self.WRITER + "expect write_gap<=2s from=1s until=2s": "shorter than",
            self.WRITER + "expect write_gap<=500": "is not a time",
            self.WRITER + "expect write_gap=1s": "as in write_gap<=1s",
            "expect never election from=1min": "the window must end by 6s",
            "expect never election from=3s until=2s": "must come before",
            "expect never election after 2s": "as in from=2s until=5s",
            "expect never member=n4": "there is no n4",
            "expect never gone key=db": "key=unique/db",
            "expect never role=leader role=follower": "only one role",
            "expect never election role=leader": "still a candidate",
            "expect never term>4 term<5": "no term meets",
            "expect never no_majority": "misses some outages",
            "expect crash worker; expect never term=9": "has no other outcome",
            "config leader=n4": "one of the first voters",
            "at 1s ChangeMembers add=n4": "first_voters",
            "then Transfer to=n1": "needs an `at` line",
        }.items():
            self.assertIn(reason, self.scenario(text, code=2))

    def test_a_window_that_the_run_does_not_cover_fails(self):
        late = self.WRITER + "config election=2s; expect write_gap<=1s until=1.5s"
        self.assertIn("cannot be judged", self.scenario(late, code=16))
        early = (EXAMPLES / "lying_disks.scenario").read_text()
        early += "\nexpect safety durable_log; expect never term=99 from=5s"
        pathlib.Path("s").write_text(early)
        self.assertIn("the run ended at", self.simulate("--scenario=s", code=16))
        self.simulate("--scenario=s", "--json_out=a", code=2)

    def test_the_summary_and_its_json_give_the_outage(self):
        output = self.scenario(self.OUTAGE)
        self.assertRegex(output, r"\d elections; longest time without a write: 2\.")
        self.assertNotIn("Clients:", output)
        self.assertRegex(self.scenario("workload writer"), r"Clients: \d")
        self.scenario(self.OUTAGE, "--seeds=1..2", "--json_out=a", "--chunk=1")
        result = json.loads(self.simulate("--merge", "a", "--json"))
        self.assertGreaterEqual(result["elections"], 4)
        self.assertEqual(result["longest_write_gap_us"] // 10**6, 2)

    def test_the_page_opens_at_the_failed_expectation(self):
        text = self.OUTAGE + "expect never role=leader from=1.5s"
        story = self.scenario(text, "--story", "--html=page", code=16)
        self.assertRegex(story, r"1\.500s .*failed expectation")
        page = pathlib.Path("page").read_text()
        packed = max(re.findall(r"[A-Za-z0-9+/=]+", page), key=len)
        data = json.loads(zlib.decompress(base64.b64decode(packed)))
        self.assertEqual(data["open"], 1_500_000)

    def test_the_chosen_node_leads_first(self):
        text = "config nodes=5 leader=n4; expect seen member=n4 role=leader until=1s"
        self.scenario(text + "; expect never term>1", "--strict", "--seeds=1..5")
        rejoin = "config leader=n3; workload rejoin; expect seen member=n3 role=leader"
        self.scenario(rejoin + " until=2s", "--strict", "--seeds=1..3")


class WaitTest(SimulateCase):
    def test_mistakes_are_named(self):
        for text, reason in REFUSED_WAITS.items():
            self.assertIn(reason, self.scenario(text, code=2), text)

    def test_each_word_holds_for_when_and_expect_at_the_same_moment(self):
        base = """config leader=n1 client_faults=no; workload writer
            at 1s Kill victim=n3 length=1500ms; at 1.5s Snapshot victim=n1
            at 3s Transfer to=n2; at 3.5s ChangeMembers remove=n3; heal 5s
            """
        for words in (
            "joint",
            "transferring",
            "snapshotting",
            "installing",
            "installed",
            "down member=n3",
            "started",
            "records >= 1",
            "sent=TimeoutNow",
            "received=SnapshotRequest",
            "request=Register",
            "probe=log-forgotten",
        ):
            text = f"{base}when {words} from=1s ClockJump victim=n1 ahead=1us\n"
            output = self.scenario(text, "--strict")
            at = float(re.search(r"([\d.]+)s  the clock of n1", output)[1])
            text += f"expect seen {words} from={at - 1e-6:.6f}s until={at + 1e-6:.6f}s"
            self.scenario(text, "--strict")

    def test_a_chain_hits_that_node_and_survives_printing(self):
        text = """config leader=n2; when role=leader after=1s Kill victim=that length=1s
            and Freeze victim=n1,n3 length=10ms
            and when started Partition side=that length=1s
            expect seen down member=n2; expect never down member=n1"""
        output = self.scenario(text, "--strict", "--scenario_out=again")
        self.assertRegex(output, r"(?s)n2 crashes.*n3 is frozen.*n2 cannot exchange")
        again = self.simulate("--scenario=again", "--strict")
        self.assertEqual(*(re.search(r"digest \w+", one)[0] for one in (output, again)))
        self.simulate("--scenario=again", "--break=down member=n2")

    def test_a_state_begins_on_time_while_no_node_runs(self):
        self.scenario(
            """at 1s Freeze victim=n1,n2,n3 length=2s; at 2s Kill victim=n3 length=500ms
            when down from=2.2s ClockJump victim=n1 ahead=1us
            expect never down until=1.999s; expect seen down from=2s until=2.001s""",
            "--strict",
        )

    def test_a_crash_interrupts_a_stop_and_the_same_node_is_hit_again(self):
        self.scenario(
            """config leader=n2; at 1s Stop victim=n2 length=1s
            at 1.1s Kill victim=n1
            when transferring Power victim=that length=1s
            and when started member=that Kill victim=that length=1s
            expect seen down member=n2 from=2.5s
            expect never down member=n1 from=1.2s""",
            "--strict",
        )

    def test_a_fault_takes_over_the_wait_of_a_needless_one(self):
        text = """config leader=n1; when role=leader Freeze victim=that length=1ms
            and after=1s Kill victim=that length=1s; expect never down"""
        output = self.scenario(text, "--shrink", code=16)
        self.assertNotIn("Pause", output.split("seed 0\n")[1].split("#")[0])

    def test_a_waiting_fault_shrinks(self):
        text = """config lying_disks=yes; workload writer
            at 1s Freeze victim=n1 length=1ms
            and when applied>=30 after=7ms PowerCut
            and when started Kill victim=that"""
        output = self.scenario(text, "--shrink", code=14)
        self.assertRegex(output, r"(?m)^when applied>=30 .*PowerCut")
        self.assertNotRegex(output, r"(?m)^(at|and) ")

    def test_an_intercepted_type_arrives_late_or_never(self):
        text = """config leader=n1; at 2s Transfer to=n2
            at 1s Intercept type=TimeoutNow from=n1 to=n2 length=2s block="""
        held = "hold; expect never received=TimeoutNow until=3s"
        self.scenario(text + held + "; expect seen received=TimeoutNow", "--strict")
        self.scenario(text + "lose; expect never received=TimeoutNow", "--strict")

    def test_random_faults_have_the_listed_kinds_and_vary(self):
        text = """random Kill, clock except=WildClock count=20
            at 3s Clog from=n1 to=n2 length=1s"""
        plans = set()
        for seed in 1, 2:
            flags = f"--seed={seed}", "--strict", "--scenario_out=drawn"
            self.assertIn("1 of 1 struck", self.scenario(text, *flags))
            lines = re.findall(r"(?m)^at .*", pathlib.Path("drawn").read_text())
            self.assertEqual(len(lines), 21)
            self.assertNotRegex("".join(lines), "power=yes|WildClock|Partition")
            plans.add(tuple(lines))
        self.assertEqual(len(plans), 2)

    def test_a_sweep_requires_its_pairs(self):
        text = "config length=1s; when joint Kill victim=that; when started EndFaults"
        output = self.scenario(text, "--seeds=1..40", "--require_aims", code=15)
        self.assertIn("never struck: joint+Crash", output)
        self.assertRegex(output, r"started\+EndFaults +40 of 40")
        self.simulate("--seeds=1..20", "--seconds=2", "--require_aims")


class OutputTest(SimulateCase):
    def test_a_passing_run_is_short(self):
        drawn = self.simulate("--seed=7", "--profile=storm", "--scenario_out=s")
        for output in drawn, self.simulate("--scenario=s"):
            self.assertLessEqual(len(output.splitlines()), 15, output)
            self.assertRegex(output, r"(?s)[1-9]\d* of \d+ struck.*Checked: ")

    def test_help_and_lists_fit_100_columns(self):
        output = self.simulate("--help", "--list_faults", "--list_rules")
        self.assertLessEqual(max(map(len, output.splitlines())), 100)
        self.assertRegex(output, r"vote_once +A node votes at most once per term")

    def test_a_failure_gives_its_rule_and_commands_that_work(self):
        os.symlink(EXAMPLES / "lying_disks.scenario", "it's mine")
        output = self.simulate("--scenario=it's mine", code=10)
        self.assertIn("After a crash, a node still has the term", output)
        for step in "shrink it: ", "read it: ":
            flags = shlex.split(re.search(step + COMMAND, output)[1])
            output = self.simulate(*flags, code=10)
        self.assertIn("all nodes lose power", output)

    def test_a_disabled_rule_is_skipped_and_stated(self):
        flag = "--disable_rule=durable_log,boot"
        run = subprocess.run([SIMULATE, LYING, flag, "--json"], capture_output=True)
        result = json.loads(run.stdout)
        self.assertIn("--disable_rule=durable_log", result["options"])
        self.assertNotIn("durable_log", [f["checker"] for f in result["failures"]])
        self.simulate("--seed=1", "--seconds=1", flag, "--scenario_out=s")
        self.assertIn("disabled: boot, durable_log", self.simulate("--scenario=s"))
        self.assertIn("--list_rules", self.simulate("--disable_rule=nope", code=2))

    def interrupt_on_a_terminal(self, progress, *flags):
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        with subprocess.Popen(
            [SIMULATE, *flags], stdout=subprocess.PIPE, stderr=theirs, process_group=0
        ) as process:
            os.close(theirs)
            shown = b""
            while progress not in shown:
                shown += os.read(ours, 4096)
            os.killpg(process.pid, signal.SIGTERM)
            return process.communicate()[0].decode()

    def test_a_sweep_shows_progress_only_on_a_terminal(self):
        self.interrupt_on_a_terminal(b" of 9999 seeds, 0 failed", "--seeds=1..9999")
        self.assertNotIn("\x1b", self.simulate("--seeds=1..2", "--seconds=1"))

    def test_an_interrupted_shrink_writes_its_best_scenario(self):
        text = "config lying_disks=yes; workload writer; at 20s PowerCut"
        pathlib.Path("s").write_text(text)
        flags = "--scenario=s", "--shrink", "--scenario_out=best"
        output = self.interrupt_on_a_terminal(b"shrinking: ", *flags)
        self.assertIn("stopped early", output)
        self.assertIn("1 failed", self.simulate("--scenario=best"))


class GuideTest(SimulateCase):
    def test_the_commands_run(self):
        os.symlink(ROOT / "examples", "examples")
        commands = re.findall(COMMAND, GUIDE.replace("\\\n", ""))
        self.assertGreater(len(commands), 5)
        for command in commands:
            flags = shlex.split(command.replace("..200", "..2"), comments=True)
            self.simulate(*flags, code=10 if "shrunk" in command else 0)
        shrunk = pathlib.Path("shrunk.scenario").read_text()
        self.assertIn(textwrap.indent(shrunk[shrunk.index("\nat ") :], "    "), GUIDE)

    def test_the_operator_example_passes(self):
        example = re.search(r"(?s)    # n4 replaces.*?\n\n", GUIDE)[0]
        pathlib.Path("s").write_text(example)
        self.simulate("--scenario=s", "--strict", "--seeds=1..2")

    def test_the_listings_are_those_of_the_files(self):
        source = (EXAMPLES / "property_test.cc").read_text()
        listing = re.search(r"(?s)// Clients add.*\n}\n", source)[0]
        for text in listing, (EXAMPLES / "outage.scenario").read_text():
            self.assertIn(textwrap.indent(text, "    "), GUIDE)
        condition, file = re.search(r"condition `(.*)` in `(.*?)`", GUIDE).groups()
        self.assertIn(condition, (ROOT / file).read_text())


if __name__ == "__main__":
    unittest.main()
