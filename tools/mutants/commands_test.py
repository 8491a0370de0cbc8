"""Tests find.py and evidence.py with the real simulator."""

import dataclasses
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import textwrap
import unittest

import evidence
import find
import simulator

BUG = "vote_forgotten"
COMMENT = f"# A node restarts.\n# planted bug: {BUG}\n"
WITHOUT_FAULTS = "seed 1\nconfig clients=1 length_us=1000\nheal 1000\nexpect ok\n"


class CommandsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.seeds = self.root / evidence.SEEDS_FILE
        self.kept = self.root / "testdata/scenarios/kept.scenario"
        self.seeds.parent.mkdir(parents=True)
        self.kept.parent.mkdir()
        self.seeds.touch()

    def run_tool(self, code: int, tool: str, *args: str) -> str:
        variables = ["BUILD_WORKSPACE_DIRECTORY", "RAREGISTRY_CALLER_DIR"]
        result = subprocess.run(
            [sys.executable, f"tools/mutants/{tool}.py", *args],
            env=os.environ | dict.fromkeys(variables, str(self.root)),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        self.assertEqual(result.returncode, code, result.stdout)
        return result.stdout

    def test_find_lists_bugs_that_exist(self) -> None:
        output = self.run_tool(0, "find")
        for name in find.WELL_KNOWN:
            self.assertRegex(output, f"{name}\n.*\n +Source: ")
            self.assertIsNone(simulator.why_unusable(name, simulator.load_bugs()))

    def test_find_explains_a_wrong_name(self) -> None:
        self.assertIn(f"Did you mean {BUG}", self.run_tool(2, "find", "vote_forgoten"))
        output = self.run_tool(2, "find", "actor_not_handed_over")
        self.assertIn("actors:planted_tests", output)

    def test_find_writes_a_small_scenario_and_its_page(self) -> None:
        for name in ["ack_before_sync", "ack_own_last_index"]:
            output = self.run_tool(0, "find", name)
            self.assertRegex(output, r"\n[0-5] of \d+ faults")
            self.assertRegex(output, r"(?s)The story:.* n\d.*The run violates")
            self.assertIn("<html", (self.root / f"{name}.html").read_text())
            flags = [f"--scenario={self.root / name}.scenario"]
            self.assertEqual(simulator.simulate(name, flags).returncode, 10)
            self.assertEqual(simulator.simulate("", flags).returncode, 0)

    def test_find_prints_what_the_readme_shows(self) -> None:
        readme = pathlib.Path("README.md").read_text()
        [(name, shown)] = re.findall(r"mutants:find -- (\w+)\n((?:    .*\n)+)", readme)
        parts = map(re.escape, textwrap.dedent(shown).split("...\n"))
        self.assertRegex(self.run_tool(0, "find", name), "(?s)" + ".*".join(parts))

    def test_find_replaces_no_file(self) -> None:
        (self.root / "ack_before_sync.scenario").write_text("mine")
        self.assertIn("-2.scenario", self.run_tool(0, "find", "ack_before_sync"))
        self.assertEqual((self.root / "ack_before_sync.scenario").read_text(), "mine")

    def test_a_missing_seed_fails_until_it_is_recorded(self) -> None:
        self.assertIn(evidence.REWRITE, self.run_tool(1, "evidence", BUG))
        self.assertEqual(self.seeds.read_text(), "")
        self.assertIn("new seed", self.run_tool(0, "evidence", "--rewrite", BUG))
        self.run_tool(0, "evidence", BUG)

    def test_a_stale_scenario_fails_until_it_is_replaced(self) -> None:
        self.kept.write_text(COMMENT + WITHOUT_FAULTS)
        output = self.run_tool(1, "evidence", BUG)
        self.assertIn(f"NOT DETECTED: {BUG} in kept.scenario", output)
        output = self.run_tool(0, "evidence", "--rewrite", "--most=20", BUG)
        self.assertRegex(output, "REPLACED by [1-5] of")
        self.assertTrue(self.kept.read_text().startswith(COMMENT + evidence.REVIEW))
        self.run_tool(0, "evidence", "--all_seeds", BUG)

    def test_a_scenario_must_name_an_existing_bug(self) -> None:
        self.kept.write_text("# planted bug: gone\n" + WITHOUT_FAULTS)
        self.assertIn('no planted bug "gone"', self.run_tool(1, "evidence", BUG))

    def test_the_guides_command_tells_safe_quorums_from_unsafe_ones(self) -> None:
        guide = pathlib.Path("docs/fault-suites.md").read_text()
        [flags] = re.findall(r"(--nodes=5) \\\n +(--disable_rule=\S+)", guide)
        # If the draws change, take seeds from the guide's sweep. In one of them, only
        # three nodes must be able to run after the heal.
        seeds = ["--seeds=48..49", *flags]
        safe = simulator.simulate("two_replicas_commit,four_votes_elect", seeds)
        self.assertEqual(safe.returncode, 0, safe.stderr)
        unsafe = simulator.simulate("two_replicas_commit", seeds)
        self.assertIn("leader_completeness", unsafe.stdout + unsafe.stderr)

    def test_only_a_failure_that_the_bug_causes_counts(self) -> None:
        bug = simulator.load_bugs()["pre_votes_kept"]
        flags = bug.seed_flags(1)
        self.assertIsNotNone(simulator.detect(bug, flags))
        for other in [
            dataclasses.replace(bug, passing=bug.failing),
            dataclasses.replace(bug, checkers=["lease_end"]),
        ]:
            self.assertIsNone(simulator.detect(other, flags))


if __name__ == "__main__":
    unittest.main()
