"""Undoes a bad release and an operator's mistakes while the cluster serves.

The exit code is 1 if a guarantee is broken. See README.md.
"""

import argparse
import datetime
import functools
import json
import os
import pathlib
import random
import signal
import subprocess
import sys
import time
from collections.abc import Collection
from typing import Any

import supervisor
from bank import PROGRAM, REGISTRYCTL, Bank, expect, report
from fleet import NODES, TIMEOUT, App, Failure, wait_for

INTERRUPTER = os.path.abspath("tools/acceptance/backups/libinterrupt_at_step.so")
States = dict[str, str | None]  # None stands for an absent record.


def numbers(keys: Collection[str]) -> list[object]:
    """Formats a LIST of teller.cc."""
    return [len(keys), *(key[1:] for key in keys)]


def balance(state: str | None) -> int:
    return int(state.split()[0]) if state else 0


class Trial:
    def __init__(self, args: argparse.Namespace, directory: pathlib.Path) -> None:
        self._began = time.monotonic()
        self._bank = Bank(directory)
        self._directory = directory
        # Even the short trial needs two batches of `past apply`.
        count, bad, deleted = (400, 260, 10) if args.short else (10_000, 1_000, 100)
        self._keys = [f"r{number}" for number in range(count)]
        random.Random(args.seed).shuffle(self._keys)
        self._victims = self._keys[: bad + deleted]
        self._corrupted = self._victims[:bad]
        self._deleted = self._victims[bad:]
        self._healthy = self._keys[len(self._victims) :]
        if args.short:
            self._bank.cluster["RAREGISTRY_SNAPSHOT_MIB"] = "2"
        if args.nodes == "registryd":
            self._bank.start_separate_nodes()
        self._deploy()
        self._load, self._watcher = self._teller("load"), self._teller("watcher")

    def run(self) -> None:
        self._deposit(100, self._keys)
        good = self._states(self._victims)
        self._watcher.ask("watch", *numbers(self._victims))
        self._expect_states("At first", good)
        self._load.ask("start", *numbers(self._healthy))
        point = self._choose_time()
        bad = self._make_mistakes()
        self._expect_states("After the mistakes", bad)
        for _ in range(2):
            self._take_snapshots()
        dead = self._kill_leader()
        plan = self._plan(point)
        self._apply_and_die(plan, good)
        self._apply(plan)
        self._expect_states("After the repeated apply", good)
        self._apply(f"{plan}.undo")
        self._expect_states("After the undo file", bad)
        self._audit_healthy()
        self._watcher.finish()
        self._recover_messages(next(node for node in NODES if node != dead))

    def _report(self, text: str) -> None:
        print(f"[{time.monotonic() - self._began:3.0f} s] {text}", flush=True)

    def _json(self, *words: str) -> Any:
        return json.loads(self._bank.ctl(*words, "--output=json"))

    def _teller(self, name: str) -> App:
        log = self._directory / f"{name}.log"
        return App([PROGRAM, "teller"], self._bank.cluster, log)

    def _deposit(self, amount: int, keys: list[str]) -> None:
        teller = self._teller("teller")
        teller.ask("deposit", amount, *numbers(keys))
        teller.finish()

    def _await_load(self, calls: int = 4) -> None:
        goal = self._load.ask("progress")["calls"] + calls
        wait_for("deposits", lambda: self._load.ask("progress")["calls"] >= goal)

    def _deploy(self, **env: str) -> None:
        """Starts the hosts, or replaces the running hosts one at a time."""
        bank = self._bank
        bank.env = bank.cluster | env
        running = list(bank.hosts)
        for node in sorted(set(NODES) - set(running)):
            bank.start(node)
        for node in running:
            bank.hosts[node].finish()
            bank.start(node)
            bank.hosts[node].ask("ready")
        for host in bank.hosts.values():
            host.ask("ready")
        bank.env = bank.cluster | {"RAREGISTRY_PROGRAM": "operator"}

    def _states(self, keys: list[str]) -> States:
        records = self._json("records", "list", "rooms")["records"]
        stored = {record["key"]: record["value"] for record in records}
        return {key: stored.get(key) for key in keys}

    def _expect_states(self, when: str, wanted: States) -> None:
        found = self._states(self._victims)
        wrong = [key for key in wanted if found[key] != wanted[key]]
        expect(not wrong, f"{when}, {len(wrong)} states are wrong: {wrong[:5]}")
        balances = {key: balance(state) for key, state in wanted.items()}
        wait_for("the subscribers", lambda: self._watcher.ask("seen") == balances)
        self._report(f"{when}, {len(wanted):,} records and subscribers are as expected")

    def _source(self, node: int) -> str:
        return f"--from={self._directory}/node{node}"

    def _await_coverage(self, *nodes: int) -> None:
        """A time selects the state at the preceding mark, up to a second earlier."""
        revision = self._json("registries")["revision"]

        def covers(node: int) -> bool:
            time.sleep(0.2)  # Each attempt reads the Raft log.
            ranges = self._json("past", "range", self._source(node))["ranges"]
            ends = (one["last"] for one in ranges if one["status"] == "committed")
            return any(end >= revision for end in ends)

        for node in nodes:
            wait_for(f"the past of node {node}", functools.partial(covers, node))

    def _choose_time(self) -> str:
        self._await_coverage(*NODES)
        now = datetime.datetime.now(datetime.UTC)
        self._await_load()
        return f"--at={now.isoformat()}"

    def _make_mistakes(self) -> States:
        self._deploy(RAREGISTRY_PROGRAM="bank-2.0", BAD_RELEASE="1")
        self._deposit(-1, self._corrupted)
        self._await_load()
        for key in self._deleted:
            self._bank.ctl("records", "delete", "rooms", key, "--force")
        self._deploy(RAREGISTRY_PROGRAM="bank-2.1")
        bad = self._states(self._victims)
        expect(all(balance(bad[key]) < 0 for key in self._corrupted), "no corruption")
        expect(all(bad[key] is None for key in self._deleted), "no deletion")
        return bad

    def _take_snapshots(self) -> None:
        """Writes other records until each node has a snapshot of a later revision."""
        revision = self._json("registries")["revision"]
        path = self._directory / "ballast.jsonl"

        def newest(node: int) -> int:
            files = self._directory.glob(f"node{node}/snapshots/snapshot-*[0-9]")
            return max((int(file.name.split("-")[1]) for file in files), default=0)

        def write() -> bool:
            with path.open("w") as file:
                for key in map(str, range(36)):
                    line = {"key": key, "record": os.urandom(30_000).hex()}
                    print(json.dumps(line | {"registry": "ballast"}), file=file)
            self._bank.ctl("import", str(path), "--create=unique", "--force")
            return all(newest(node) > revision for node in NODES)

        wait_for("snapshots", write)
        self._report(f"The nodes have snapshots at {[newest(n) for n in NODES]}")

    def _kill_leader(self) -> int:
        bank = self._bank
        caller = App([PROGRAM, "check"], bank.cluster, self._directory / "caller.log")
        node = int(wait_for("a leader", lambda: caller.ask("leader"))["node"])
        caller.finish()
        bank.kill(bank.nodes[node - 1] if bank.nodes else bank.hosts.pop(node))
        self._await_load()
        self._report(f"The leader, node {node}, is dead")
        return node

    def _read_past(self, *words: str) -> str:
        """A restarted node has a gap if it has caught up from a snapshot."""
        for node in NODES:
            done = self._bank.try_ctl("past", *words, self._source(node))
            if done.returncode == 0:
                return done.stdout
            self._report(f"Node {node}: {done.stderr}")
            expect("gap" in done.stderr, f"past {words[0]} failed")
        raise Failure("every node has a gap")

    def _plan(self, point: str) -> str:
        """Finds the victims as an operator would, from the past and the balances."""
        listing = "keys", "rooms", point
        deleted = self._read_past(*listing, "--program=operator").split()
        expect(sorted(deleted) == sorted(self._deleted), "the operator's keys differ")
        written = self._read_past(*listing, "--program=bank-2.0").split()
        expect(set(written) <= {*self._corrupted, *self._healthy}, "too many keys")
        overdrawn = [k for k, v in self._states(written).items() if balance(v) < 0]
        keys, plan = self._directory / "keys.txt", str(self._directory / "fix.plan")
        keys.write_text("\n".join(overdrawn + deleted))
        flags = f"--keys={keys}", point, "--output=json", "--timeout=60s"
        preview = json.loads(self._read_past("plan", "rooms", plan, *flags))
        wanted = dict.fromkeys(self._corrupted, "replace")
        wanted |= dict.fromkeys(self._deleted, "recreate")
        actions = {change["key"]: change["action"] for change in preview["changes"]}
        expect(actions == wanted, "the plan differs from the mistakes")
        self._report(f"The plan has {len(actions):,} changes")
        return plan

    def _apply_and_die(self, plan: str, good: States) -> None:
        """The tool has saved its first batch, but has neither noted nor released it."""
        env = self._bank.env | {
            "LD_PRELOAD": INTERRUPTER,
            "INTERRUPT_ONLY": "write",
            "INTERRUPT_STEP": "3",  # after the header and the replaced values
            "INTERRUPT_SIGNAL": str(signal.SIGKILL.value),
        }
        argv = [REGISTRYCTL, "past", "apply", plan, "--timeout=60s"]
        done = subprocess.run(argv, env=env, capture_output=True, timeout=TIMEOUT)
        expect(done.returncode == -signal.SIGKILL, f"apply survived: {done.stderr!r}")
        restored = len(self._states(self._victims).items() & good.items())
        self._report(f"apply was killed after {restored:,} records")
        expect(0 < restored < len(good), "apply was not killed halfway")

    def _apply(self, plan: str) -> None:
        self._report(self._bank.ctl("past", "apply", plan).strip())
        self._await_load()

    def _audit_healthy(self) -> None:
        deposits = self._load.ask("stop")
        self._load.finish()
        for key, state in self._states(self._healthy).items():
            wanted = 100 * (1 + int(key[1:])) + deposits.get(key, 0)
            expect(balance(state) == wanted, f"{key} has {state!r}, not {wanted}")
        self._report(
            f"All {sum(deposits.values()):,} deposits into {len(deposits):,} healthy "
            "accounts took effect once"
        )

    def _discard_messages(self) -> int:
        """Returns a revision at which all messages were waiting."""
        bank = self._bank
        for key in "ran", "lost", "waiting":
            bank.ctl("send", "rooms", key, "deposit", "1", "--delay=1h")
        remind = f"1@{time.monotonic() + 3_600}", "--method=remind"
        for key in "lost_timer", "reset_timer":
            bank.ctl("call", "rooms", key, *remind)
        revision = int(self._json("registries")["revision"])
        self._run_messages("ran")
        for key in "lost", "lost_timer", "reset_timer":
            bank.ctl("messages", "discard", "rooms", key)
        bank.ctl("call", "rooms", "reset_timer", *remind)
        self._run_messages("reset_timer")
        return revision

    def _run_messages(self, *key: str) -> None:
        for one in self._json("messages", "list", "rooms", *key)["messages"]:
            selection = one["key"], f"--id={one['id']}"
            self._bank.ctl("messages", "retry", "rooms", *selection)
        wait_for("the messages", lambda: self._bank.messages(*key) == [])

    def _recover_messages(self, node: int) -> None:
        bank, path = self._bank, self._directory / "lost.jsonl"
        point = f"--revision={self._discard_messages()}"

        def export() -> list[str]:
            flags = "--messages", "--program=operator", point, self._source(node)
            path.write_text(text := bank.ctl("past", "export", "rooms", *flags))
            lines = map(json.loads, text.splitlines())
            return sorted(line["key"] for line in lines if "key" in line)

        def tell_hosts(command: str) -> list[dict[str, float]]:
            return [host.ask(command) for host in bank.hosts.values()]

        expect((keys := export()) == ["lost", "lost_timer"], f"exported {keys}")
        command = "import", str(path), "--add-messages"
        refusal = bank.try_ctl(*command, "--timeout=60s")
        expect(refusal.returncode == 1, "messages were imported beside running hosts")
        tell_hosts("drain")
        wait_for("no hosts", lambda: not self._json("count", "rooms.hosts")["count"])
        for _ in range(2):
            bank.ctl(*command)
        tell_hosts("reset")
        self._run_messages()
        bank.ctl(*command)
        expect(bank.messages() == [], "messages that had run were imported again")
        for key, state in self._states(["ran", "lost", "waiting"]).items():
            expect(balance(state) == 1, f"the account {key} has {state!r}")
        rings = sum(runs["rings"] for runs in tell_hosts("runs"))
        expect(rings == 2, f"two timers fired {rings} times")
        expect(not (keys := export()), f"exported {keys} again")
        self._report("Each discarded message took effect once")


def run(args: argparse.Namespace, directory: pathlib.Path) -> int:
    return report(lambda path: Trial(args, path).run(), directory)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    kinds = ("registryd", "embedded")
    add("--nodes", choices=kinds, default=kinds[0], help=f"their kind ({kinds[0]})")
    add("--short", action="store_true", help="use the small sizes of the CI test")
    add("--seed", type=int, default=1, help="selects the victims (1)")
    return parser.parse_args()


if __name__ == "__main__":
    # /tmp is often in memory, where a durable write would cost nothing.
    os.environ.setdefault("TMPDIR", "/var/tmp")
    sys.exit(supervisor.supervise(functools.partial(run, parse_arguments())))
