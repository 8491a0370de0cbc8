"""Tests the export of Raft steps, the mapping and the verdicts, without TLC.

Usage: tla_test.py SIMULATE
"""

import collections
import contextlib
import hashlib
import io
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

import check
import mapping

SIMULATE = sys.argv.pop(1)
SAMPLE = pathlib.Path("testdata/raft_steps/sample.jsonl")
SCENARIO = f"--scenario={SAMPLE.with_suffix('.scenario')}"
# Before you change this hash, check with TLC that the sample is still accepted.
ACCEPTED_ACTIONS = "5594ca005a2d10ed"


def read(path=SAMPLE):
    return mapping.read_steps(path.read_text().splitlines())


def first(records, **fields):
    return next(r for r in records if fields.items() <= r.items())


def shape(value, path=""):
    """Returns the paths of all fields in a JSON value, with their types."""
    if isinstance(value, list):
        return {field for item in value for field in shape(item, path + "[]")}
    if isinstance(value, dict):
        path += value.get("type", "")
        return {f for key in value for f in shape(value[key], f"{path}.{key}")}
    return set() if value is None else {(path, type(value))}


class InDirectory(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = pathlib.Path(directory.name)
        self.out = self.directory / "run.jsonl"


class ExportTest(InDirectory):
    def simulate(self, *flags):
        command = [SIMULATE, f"--raft_steps_out={self.out}", *flags]
        return subprocess.run(command, capture_output=True).returncode

    def test_a_new_run_has_the_format_of_the_sample_and_is_covered(self):
        self.assertEqual(self.simulate(SCENARIO, "--story"), 0)
        lines = read(self.out)
        self.assertEqual(shape(read()) - shape(lines), set())
        trace = mapping.map_steps(lines)
        self.assertIsNone(trace.uncovered)
        count = collections.Counter(action["action"] for action in trace.actions)
        self.assertGreater(count["BecomeLeader"], 1)
        self.assertEqual(count["Restart"], 1)
        copies = sum(len(action.get("copies", [])) for action in trace.actions)
        self.assertEqual(copies, count["Receive"])

    def test_writes_add_up_to_the_state(self):
        self.assertEqual(self.simulate(SCENARIO), 0)
        logs, states = {}, {}
        for line in read(self.out):
            if "state" in line:
                states[line["node"]] = line["state"]
            if line["type"] == "start":
                logs[line["node"]] = line["entries"]
            if persist := line.get("persist"):
                log, state = logs[line["node"]], states[line["node"]]
                if persist["truncate_from"]:
                    del log[persist["truncate_from"] - 1 :]
                log += persist["entries"]
                self.assertEqual(len(log), state["last_index"])
                self.assertEqual(persist["vote"], state["vote"])

    def test_a_failing_run_is_written(self):
        scenario = self.directory / "lying.scenario"
        scenario.write_text(
            "config lying_disks=yes length=2s\nat 1s PowerCut length=100ms\n"
        )
        self.assertNotEqual(self.simulate(f"--scenario={scenario}"), 0)
        lines = read(self.out)
        self.assertTrue(lines[0]["lying_disks"])
        self.assertTrue(lines[-1]["violated"])

    def test_disk_corruption_names_its_victim(self):
        scenario = self.directory / "corrupt.scenario"
        for victim, node in {"n1": "n1", "leader": "n2", "follower": "n3"}.items():
            scenario.write_text(
                "config nodes=3 leader=n2 length=1.5s\n"
                f"at 1s DamageDisk victim={victim}\n"
            )
            self.assertEqual(self.simulate(f"--scenario={scenario}"), 0)
            self.assertEqual(first(read(self.out), name="DamageDisk")["victim"], node)

    def test_usage_errors(self):
        self.assertEqual(self.simulate("--seeds=1..2"), 2)
        self.out = self.directory / "missing/run.jsonl"
        self.assertEqual(self.simulate(SCENARIO), 2)


class MappingTest(unittest.TestCase):
    def test_the_sample_gives_the_actions_that_tlc_accepted(self):
        actions = json.dumps(mapping.map_steps(read()).actions, sort_keys=True)
        digest = hashlib.sha256(actions.encode()).hexdigest()
        self.assertEqual(digest[:16], ACCEPTED_ACTIONS)

    def test_the_module_knows_every_action_and_invariant(self):
        module = (check.HERE / "Trace.tla").read_text()
        known = set(re.findall(r'(?:e\.action|invariant) = "(\w+)"', module))
        used = {a.get("name", a["action"]) for a in mapping.map_steps(read()).actions}
        self.assertEqual(known, used | {"CheckInvariant"})

    def test_the_module_compares_a_write_with_the_specification(self):
        module = (check.HERE / "Trace.tla").read_text()
        write = re.search(r"^Write\(e\) ==.*?\n\n", module, re.M | re.S).group()
        self.assertIn("new = Image(currentTerm[e.i], votedFor[e.i], log[e.i])", write)

    def test_a_wrong_write_is_not_repaired(self):
        for change, fields in (
            ({"term": 9}, {"term": 9}),
            ({"vote": None}, {"vote": mapping.NOBODY}),
            ({"truncate_from": 1}, {"from": 1 + mapping.SHIFT}),
            ({"entries": [9]}, {"terms": [9]}),
        ):
            lines = read()
            line = next(x for x in lines if "persist" in x)
            right = first(mapping.map_steps(lines).actions, action="Write")
            line["persist"] |= change
            wrong = first(mapping.map_steps(lines).actions, action="Write")
            self.assertNotEqual(wrong, right)
            self.assertEqual(wrong, right | fields)

    def test_a_deposed_leader_makes_its_messages_before_it_steps_down(self):
        lines = read()
        line = next(x for x in lines if x.get("send", [{}])[0].get("entries"))
        state = [x for x in lines[: lines.index(line)] if "state" in x][-1]["state"]
        line["state"] = state | {"role": "follower"}
        actions = mapping.map_steps(lines[: lines.index(line) + 1]).actions
        names = [a["action"] for a in actions if a["step"] == line["step"]]
        self.assertEqual(names[:3], ["AppendEntries"] * 2 + ["StepDownToFollower"])
        self.assertEqual(names.count("AppendEntries"), 2)

    def test_a_repeated_vote_request_is_produced_again(self):
        def asks(message):
            return message["type"] == "VoteRequest" and not message.get("pre_vote")

        lines = read()
        line = next(x for x in lines if any(map(asks, x.get("send", []))))
        request = next(filter(asks, line["send"]))
        later = {"type": "step", "node": line["node"], "step": line["step"] + 1}
        lines[lines.index(line) + 1 :] = [later | {"ends_turn": True}]
        # The vote arrives in the same turn, before the request leaves.
        vote = {"type": "VoteReply", "granted": True, "term": request["term"]}
        vote |= {"from": request["to"], "to": request["from"]}
        lines += [later | {"receive": vote}, later | {"send": [request]}]
        actions = mapping.map_steps(lines).actions
        actions = [one for one in actions if not one["action"].startswith("Check")]
        names = [one["action"] for one in actions[-4:]]
        self.assertEqual(names, ["DropUnsent", "RequestVote", "Receive", "Transmit"])
        self.assertEqual(actions[-3]["j"], request["to"])

    def test_an_append_loses_only_its_committed_entries(self):
        append = {"type": "AppendRequest", "prev_index": 4, "entries": [1, 2, 3]}
        self.assertEqual(
            mapping.without_committed(append, 6),
            append | {"prev_index": 6, "prev_term": 2, "entries": [3]},
        )
        for commit in (4, 7):
            self.assertEqual(mapping.without_committed(append, commit), append)

    def test_the_actions_end_before_a_step_that_is_not_covered(self):
        snapshot = {"type": "SnapshotRequest", "from": "n2", "to": "n1", "term": 1}
        for reason, change in {
            "membership": {"members": {"voters": ["n1", "n2"], "learners": ["n3"]}},
            "receives a snapshot": {"node": "n1", "receive": snapshot},
            "n1.2 is not": {"node": "n1.2", "receive": snapshot},
            "WipeDisk": {"type": "fault", "name": "WipeDisk"},
        }.items():
            lines = read()
            lines[100] |= change
            trace = mapping.map_steps(lines)
            self.assertEqual(trace.uncovered[0], lines[100]["step"])
            self.assertIn(reason, trace.uncovered[1])
            self.assertLess(trace.actions[-1]["step"], lines[100]["step"])


class VerdictTest(InDirectory):
    def check(self, lines, stuck_at=None, exit_code=0):
        """Runs check.py with a stand-in for Java that stops at the given action."""
        check.write_lines(self.out, lines)
        reached = {"line": 10**6, "states": {}}
        if stuck_at:
            actions = mapping.map_steps(lines).actions
            reached["line"] = actions.index(first(actions, action=stuck_at)) + 1
        java = self.directory / "java"
        java.write_text(
            "#!/bin/sh\n"
            'grep -qx NO_STATISTICS "${1#-Duser.home=}/.tlaplus/esc.txt" || exit 1\n'
            f"echo '{json.dumps(reached)}' >reached.ndjson\nexit {exit_code}\n"
        )
        java.chmod(0o700)
        flags = [f"--java={java}", f"--spec={SAMPLE}", "--classpath=tlc.jar"]
        text = io.StringIO()
        with contextlib.redirect_stdout(text), contextlib.redirect_stderr(text):
            return f"{check.main([str(self.out), *flags])} {text.getvalue()}"

    def test_accepted(self):
        self.assertRegex(self.check(read()), "^0 accepted.* 3 leaders.* 1 restarts")

    def test_rejected(self):
        self.assertRegex(
            self.check(read(), "BecomeLeader"), "^10 rejected at step 256: n1 leads"
        )
        self.assertRegex(self.check(read(), "Write"), "^10 rejected.* n1 writes a term")

    def test_an_incomplete_run_is_not_accepted_but_can_be_rejected(self):
        self.assertRegex(self.check(read()[:-1]), "^3 cannot be judged.*incomplete")
        self.assertRegex(self.check(read()[:1]), "^3 cannot be judged")
        self.assertRegex(self.check(read()[:-1], "BecomeLeader"), "^10 rejected")

    def test_only_a_corrupt_disk_excuses_lost_data(self):
        lines = read()
        self.assertRegex(self.check(lines, "Recover"), "^10 rejected")
        first(lines, type="fault").update(name="DamageDisk", victim="n3")
        self.assertRegex(self.check(lines, "Recover"), "^3 cannot be judged.*corrupt")
        self.assertRegex(self.check(lines, "Restart"), "^10 rejected")

    def test_a_corrupt_disk_excuses_no_other_node(self):
        for victim in ({"victim": "n1"}, {"victim": "n3.2"}, {"victim": None}, {}):
            lines = read()
            first(lines, type="fault").update(name="DamageDisk", **victim)
            self.assertRegex(self.check(lines, "Recover"), "^10 rejected.* n3 restarts")

    def test_a_corrupt_disk_excuses_no_earlier_restart(self):
        lines = read()
        fault = {"type": "fault", "name": "DamageDisk", "victim": "n3"}
        lines.insert(-1, fault | {"step": lines[-1]["step"]})
        self.assertRegex(self.check(lines, "Recover"), "^10 rejected")

    def test_lying_disks_excuse_every_node(self):
        lines = read()
        lines[0]["lying_disks"] = True
        self.assertRegex(self.check(lines, "Recover"), "^3 cannot be judged.*corrupt")

    def test_failures_give_no_verdict(self):
        header = read()[0]
        self.assertRegex(self.check(read(), exit_code=75), "^2 .*TLC gave no verdict")
        self.assertRegex(self.check([]), "^2 .*not written by simulate")
        self.assertRegex(self.check([header | {"version": 2}]), "^2 .*has version 2")
        self.assertRegex(self.check([header, {"type": "step"}]), "^2 .*lacks a field")


if __name__ == "__main__":
    unittest.main()
