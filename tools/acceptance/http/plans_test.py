"""Tests `past plan`, `past show` and `past apply`.

Arguments: registryd, registryctl and libinterrupt_at_step.so.
"""

import fcntl
import json
import os
import pathlib
import resource
import signal
import sys
import tempfile
from typing import Any

from http_case import HttpCase, main
from cluster import Cluster


class PlansTest(HttpCase):
    def setUp(self) -> None:
        self.await_version()
        super().setUp()
        self.cluster.registryctl = os.path.abspath(self.cluster.registryctl)
        self.files = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.good = {"a": "good", "b": "lost", "same": "same"}
        self.bad = {"a": "x" * 65536, "c": "new", "same": "same"}
        self.ok("PUT", f"registries/{self.registry}.hosts?kind=duplicate")
        self.ok("POST", f"messages/{self.registry}/a?method=m&delay=1h")
        self.store(self.good)
        self.ctl("backup", "old")
        self.store(self.bad)
        self.deleted = self.fields("records", "delete", self.registry, "b")
        self.ctl("messages", "discard", self.registry)
        self.plan = ("past", "plan", self.registry, "--from=old")

    def ctl(self, *words: str, **options: Any) -> Any:
        return self.cluster.run_ctl(*words, cwd=self.files, text=True, **options)

    def fields(self, *words: str, **options: Any) -> Any:
        return json.loads(self.ctl(*words, "--output=json", **options).stdout)

    def revision(self, cluster: Cluster) -> int:
        return int(json.loads(cluster.ctl("registries", "--output=json"))["revision"])

    def store(self, records: dict[str, str]) -> None:
        for key, value in records.items():
            self.ok("PUT", f"records/{self.registry}/{key}", value)

    def records(self) -> dict[str, str]:
        listed = self.fields("records", "list", self.registry)["records"]
        return {record["key"]: record["value"] for record in listed}

    def assert_refused(self, cause: str, code: int = 2, **options: Any) -> None:
        done = self.ctl("past", "apply", "fix", code=code, **options)
        self.assertIn(cause, done.stderr)
        self.assertEqual(self.records(), self.bad)

    def test_selections(self) -> None:
        def changes(*words: str, **options: Any) -> list[str]:
            plan = self.fields(*self.plan, *words, "fix", **options)
            return [f"{one['action']} {one['key']}" for one in plan["changes"]]

        self.assertEqual(changes("--all", "--keep-new"), ["replace a", "recreate b"])
        self.assertEqual(changes("--prefix=b"), ["recreate b"])
        self.assertEqual(changes("a"), ["replace a"])
        self.assertEqual(changes("--keys=-", input="KEY\r\nc\r\n"), ["delete c"])
        self.ctl(*self.plan, "typo", "fix", code=1)
        for words in "fix", "--prefix= fix", "--all old", "--all fix.undo":
            self.ctl(*self.plan, *words.split(), code=2)

    def test_apply_overwrite_and_revert(self) -> None:
        self.assertEqual(self.deleted["revision_before"], self.deleted["revision"] - 1)
        self.assertEqual(self.fields(*self.plan, "--all", "fix")["messages_gone"], 1)
        self.store({"c": "later"})
        skipped = self.fields("past", "apply", "fix", code=1)["skipped"]
        self.assertEqual(skipped, [{"key": "c", "reason": "written"}])
        done = self.fields("past", "apply", "fix", "--overwrite")
        self.assertEqual((done["restored"], done["earlier"]), (1, 2))
        self.assertEqual(self.records(), self.good)
        self.assertEqual((self.files / "fix.undo").stat().st_mode & 0o777, 0o600)
        self.ctl("past", "apply", "fix.undo")
        self.assertEqual(self.records(), self.bad | {"c": "later"})
        self.assertIn("fix.undo.undo", self.ctl("past", "apply", "fix", code=2).stderr)
        self.ctl("past", "apply", "fix.undo.undo")
        self.assertEqual(self.records(), self.good)

    def apply_without_end(self) -> None:
        self.ctl(*self.plan, "--all", "fix")
        self.ctl("past", "apply", "fix")
        undo = self.files / "fix.undo"
        undo.write_bytes(undo.read_bytes()[:-1])

    def test_an_undo_file_without_its_end(self) -> None:
        self.apply_without_end()
        refusal = self.ctl("past", "apply", "fix.undo", code=2)
        self.assertIn("--incomplete", refusal.stderr)
        self.assertEqual(self.records(), self.good)
        self.ctl("past", "apply", "fix.undo", "--incomplete")
        self.assertEqual(self.records(), self.bad)

    def shown(self, name: str) -> tuple[dict[str, Any], Any]:
        """Returns the changes by their keys, and the summary."""
        words = "past", "show", name, "--output=json"
        *changes, summary = map(json.loads, self.ctl(*words).stdout.splitlines())
        return {change.pop("key"): change for change in changes}, summary

    def test_show(self) -> None:
        self.ctl(*self.plan, "--all", "fix")
        lines = self.ctl("past", "show", "fix").stdout.splitlines()
        wanted = ['replace   a  "good"', 'recreate  b  "lost"', "delete    c  -"]
        self.assertEqual(lines[:-1], wanted)
        self.assertIn("1 to replace, 1 to recreate, 1 to delete", lines[-1])
        self.store({"c": "\x1b[2J"})
        self.ctl("past", "apply", "fix", "--overwrite")
        with open(self.files / "fix.undo", "rb") as undo:
            fcntl.flock(undo, fcntl.LOCK_EX)
            changes, summary = self.shown("fix.undo")
        self.assertEqual(changes["a"]["record"], self.bad["a"])
        self.assertEqual(changes["b"], {"action": "delete", "uncertain": False})
        self.assertEqual((summary["kind"], summary["complete"]), ("undo", True))
        text = self.ctl("past", "show", "fix.undo").stdout
        self.assertIn(self.bad["a"], text)
        self.assertIn(r'recreate  c  "\x1b[2J"', text)
        (self.files / "cut").write_bytes((self.files / "fix").read_bytes()[:-1])
        causes = {"cut": "truncated", "old": "neither", ".": "regular", "x": "No such"}
        for name, cause in causes.items():
            self.assertIn(cause, self.ctl("past", "show", name, code=2).stderr)

    def test_a_run_with_nothing_to_do(self) -> None:
        self.ctl(*self.plan, "--all", "fix")
        self.assertFalse(self.fields("past", "apply", "fix")["nothing_to_do"])
        self.store({"a": "wrong again"})
        said = self.ctl("past", "apply", "fix", "--overwrite").stderr
        self.assertRegex(said, "^nothing to do: .* make a new plan\n$")
        self.assertTrue(self.fields("past", "apply", "fix")["nothing_to_do"])

    def kill_apply(self, sync: int, *words: str) -> None:
        """Kills a run at a sync of its undo file, and awaits the end of its lease."""
        env = os.environ | {
            "LD_PRELOAD": os.path.abspath(sys.argv[3]),
            "INTERRUPT_ONLY": "fdatasync",
            "INTERRUPT_STEP": str(sync),
            "INTERRUPT_SIGNAL": str(signal.SIGKILL.value),
        }
        self.ctl("past", "apply", *words, env=env, code=-signal.SIGKILL)
        self.ok("GET", f"names/{self.registry}/b?gone&wait=50s")

    def test_two_killed_runs_are_finished_and_reverted(self) -> None:
        self.ctl(*self.plan, "--all", "fix")
        self.kill_apply(2, "fix")
        changes, summary = self.shown("fix.undo")
        self.assertTrue(changes["b"]["uncertain"])
        self.assertFalse(summary["complete"])
        self.store({"a": "later"})
        done = self.fields("past", "apply", "fix", "--overwrite", code=1)
        rest = done["doubtful_plan"]
        self.assertEqual((self.files / rest).stat().st_mode & 0o777, 0o600)
        changes, summary = self.shown(rest)
        self.assertEqual((list(changes), summary["kind"]), (["a", "b"], "doubtful"))
        advice = "past apply fix.doubtful --overwrite"
        self.assertIn(advice, self.ctl("past", "apply", rest, code=1).stderr)
        self.assertEqual(self.records(), {"a": "later", "same": "same"})
        self.kill_apply(1, rest, "--overwrite")
        self.assertIn(advice, self.ctl(*advice.split(), code=1).stderr)
        self.assertEqual(list(self.shown(rest)[0]), ["b"])
        self.assertIn("apply fix.undo`", self.ctl(*advice.split()).stderr)
        self.assertEqual(self.records(), self.good)
        shown = self.ctl("past", "show", "fix.undo").stdout
        self.assertIn(f'older     a  "{self.bad["a"]}"', shown)
        self.assertIn("`older`", self.ctl("past", "apply", "fix.undo").stderr)
        self.assertEqual(self.records(), self.bad | {"a": "later"})
        self.assertIn("reverted", self.ctl(*advice.split(), code=2).stderr)

    def test_the_files_of_doubtful_records(self) -> None:
        self.apply_without_end()
        self.ctl("records", "delete", self.registry, "b")
        rest = self.files / "fix.doubtful"
        rest.write_text("notes")
        self.assertIn("move it away", self.ctl("past", "apply", "fix", code=1).stderr)
        self.assertEqual(rest.read_text(), "notes")
        rest.unlink()
        self.ctl("past", "apply", "fix", code=1)
        for name, cause in ("rest", "name it"), ("moved.doubtful", "missing"):
            rest = rest.rename(self.files / name)
            refusal = self.ctl("past", "apply", name, "--overwrite", code=2)
            self.assertIn(cause, refusal.stderr)
        self.assertNotIn("b", self.records())

    def test_a_separate_plan_for_doubtful_records(self) -> None:
        self.apply_without_end()
        self.ctl("records", "delete", self.registry, "b")
        self.assertIn("still absent", self.ctl("past", "apply", "fix", code=1).stderr)
        planned = self.ctl(*self.plan, "--keys=-", "rest", input="b")
        self.assertIn("cannot verify", planned.stderr)
        self.ctl("past", "apply", "rest")
        self.assertEqual(self.records(), self.good)
        for name in "rest.undo", "fix.undo":
            self.ctl("past", "apply", name)
        self.assertEqual(self.records(), self.bad)

    def test_unusable_files_change_nothing(self) -> None:
        def fill_disk() -> None:
            resource.setrlimit(resource.RLIMIT_FSIZE, (4096, 4096))

        self.ctl(*self.plan, "--all", "fix")
        self.assert_refused("File too large", code=1, preexec_fn=fill_disk)
        with open(self.files / "fix.undo", "rb") as undo:
            fcntl.flock(undo, fcntl.LOCK_EX)
            self.assert_refused("another `past apply`")
        plan = self.files / "fix"
        intact = plan.read_bytes()
        plan.write_bytes(intact[:-1])
        self.assert_refused("truncated")
        self.ctl(*self.plan, "--all", "second")
        (self.files / "second").replace(plan)
        self.assert_refused("another plan")
        plan.write_bytes(intact)
        self.ctl("past", "apply", "fix")
        self.assertEqual(self.records(), self.good)

    def test_another_cluster_with_the_same_token(self) -> None:
        self.ctl(*self.plan, "--all", "fix")
        other = Cluster(self.cluster.registryd, self.cluster.registryctl, size=1)
        self.addCleanup(other.close)
        other.ctl("create", self.registry, "--kind=unique")
        refusal = other.ctl("past", "apply", str(self.files / "fix"), code=2)
        self.assertIn("another cluster", refusal)
        self.assertFalse((self.files / "fix.undo").exists())
        while self.revision(other) <= self.deleted["revision"]:
            other.ctl("create", self.registry, "--kind=unique")
        other.ctl("backup", str(self.files / "foreign"))
        while self.revision(self.cluster) < self.revision(other):
            self.store({"c": "newer"})
        words = "past", "plan", self.registry, "--from=foreign", "--all", "wrong"
        self.assertIn("another cluster", self.ctl(*words, code=2).stderr)
        self.assertFalse((self.files / "wrong").exists())

    def test_a_dropped_registry(self) -> None:
        done = self.ctl("records", "delete", self.registry, "--all")
        self.assertIn("the revision before the first deletion", done.stderr)
        self.ctl("drop", self.registry)
        self.assertIn("was dropped", self.ctl(*self.plan, "--all", "fix").stderr)
        self.assertIn("ctl create", self.ctl("past", "apply", "fix", code=1).stderr)
        self.ctl("create", self.registry, "--kind=unique")
        self.ctl("past", "apply", "fix")
        self.assertEqual(self.records(), self.good)


if __name__ == "__main__":
    main()
