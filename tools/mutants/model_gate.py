"""The exhaustive search finds planted bugs of the core, and nothing without them.

Usage: model_gate.py MODEL_CHECK Sound, or BINARY Planted
"""

import json
import os
import subprocess
import sys
import unittest

BINARY, WHICH = sys.argv[1:]
# All of these states in seconds, and enough for each bug to strike.
BOUNDS = "elections=1,heartbeats=0,crashes=1,proposals=1,messages=4"
# ... of which only a part is looked at.
WIDE = "elections=2,heartbeats=1,crashes=0,proposals=1,messages=3"
STATES_MAX = 1_000_000
# Members change, from a leader whose first entry is committed.
TWO_CHANGES = "elections=0,heartbeats=0,crashes=0,proposals=0,messages=2,changes=2"
ONE_CHANGE = "elections=2,heartbeats=0,crashes=0,proposals=0,messages=2,changes=1"
OF_MEMBERS = {
    "change_not_taken_back": ONE_CHANGE,
    "joint_by_union": ONE_CHANGE,
    "two_changes_at_once": TWO_CHANGES,
}
# Five voters hold their first election, and a timer may fire before the votes arrive. With three
# voters, a single late vote is already a majority, so it cannot be miscounted.
LATE_VOTES = "nodes=5,elections=2,heartbeats=0,crashes=0,proposals=0,messages=2"
# The bounds of all searches with reads, to which each search adds its own.
READS = "elections=0,heartbeats=0,crashes=0,proposals=0,messages=2,reads=1,"
OF_READS = {
    "request_confirms_other_reads": "reads=2,transfers=1,messages=4",
    "response_serves_newer_reads": "reads=2,proposals=1,duplicates=1",
    "response_serves_next_boot": "reads=2,proposals=1,crashes=1,messages=3",
    "shortcut_before_term_commit": "transfers=1,proposals=1,messages=3",
    "shortcut_by_former_leader": "crashes=1",
    "shortcut_counts_learner": "changes=1",
    "shortcut_counts_leaving_leader": "changes=1",
    "shortcut_ignores_old_voters": "nodes=5,changes=1",
    "shortcut_without_majority": "nodes=5",
}


def search(binary, bounds, *flags):
    done = subprocess.run(
        [binary, "--quiet", f"--bounds={bounds}", *flags],
        check=False,
        text=True,
        stdout=subprocess.PIPE,
    )
    return done.returncode, done.stdout


class Sound(unittest.TestCase):
    def test_the_core_that_ships_breaks_no_rule(self):
        # The default is the newest version.
        for bounds in [BOUNDS, BOUNDS + ",version=1", TWO_CHANGES]:
            code, out = search(BINARY, bounds, "--elected")
            self.assertEqual(code, 0, out)
            self.assertIn("all states, nothing broken", out)

    def test_only_the_newest_version_waits_for_votes_and_resumes_elections(self):
        for version, reached in [("", True), (",version=1", False)]:
            code, out = search(BINARY, LATE_VOTES + version, "--elected=false", "--json")
            self.assertEqual(code, 0, out)
            for counter in ["vote_waits", "elections_resumed", "resumed_wins"]:
                self.assertEqual(json.loads(out)[counter] > 0, reached, out)

    def test_reads_are_current_and_take_the_shortcut(self) -> None:
        for bounds, shortcut in [
            ("reads=2,proposals=1,crashes=1", True),
            ("reads=2,proposals=1,duplicates=1", True),
            ("reads=2,transfers=1", True),
            ("transfers=1,proposals=1,messages=3", True),
            ("transfers=1,crashes=1", True),
            ("changes=1,crashes=1", True),
            ("reads=2,changes=1", True),
            ("nodes=4,reads=2,messages=3", False),
            # Four voters take the shortcut only after one has been removed.
            ("nodes=4,changes=1", True),
            ("nodes=4,transfers=1,crashes=1", False),
        ]:
            code, out = search(BINARY, READS + bounds, "--slow_disks=false", "--json")
            self.assertEqual(code, 0, out)
            self.assertEqual(json.loads(out)["read_shortcuts"] > 0, shortcut, out)
            if "reads=2" in bounds:  # The first read measures the round trips.
                self.assertGreater(json.loads(out)["narrow_rounds"], 0, out)

    def test_an_unknown_version_is_refused(self):
        for version in [0, 1000]:
            code, _ = search(BINARY, f"version={version}")
            self.assertEqual(code, 2)

    def test_a_bound_that_nobody_knows_is_refused(self):
        code, _ = search(BINARY, "electoins=1")
        self.assertEqual(code, 2)


class Planted(unittest.TestCase):
    def test_the_bug_breaks_a_rule(self):
        name = os.environ["RAREGISTRY_PLANTED"]
        flags = ["--elected"] if name in OF_MEMBERS else []
        bounds = OF_MEMBERS.get(name, WIDE)
        if name == "late_vote_keeps_pre_votes":
            bounds, flags = LATE_VOTES, ["--elected=false"]
        if name in OF_READS:
            bounds, flags = READS + OF_READS[name], ["--slow_disks=false"]
        code, out = search(BINARY, bounds, f"--states_max={STATES_MAX}", *flags)
        self.assertEqual(code, 1, out)
        # The way there is told, and ends with the rule.
        self.assertRegex(out, r"(?s)n1 .*: .*\nbroken: ")


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], WHICH])
