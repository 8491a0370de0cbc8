"""Tests messages and timers while their hosts are killed or crash.

The exit code is 1 if a guarantee is broken. See README.md.
"""

import argparse
import concurrent.futures
import functools
import itertools
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

import supervisor
from fleet import NODES, TIMEOUT, App, Failure, wait_for
from network import Network, entries

PROGRAM = os.path.abspath("tools/acceptance/actors/actor_app")
REGISTRYCTL = os.path.abspath("tools/registryctl")
REGISTRYD = os.path.abspath("tools/registryd")
RESTART_SECONDS = 1
PERIOD_SECONDS = 2  # as in bank.cc
# Each flag's default, its value with --short, and its help.
SIZES = {
    "accounts": (1_000, 100, "durable actors"),
    "transfers": (100_000, 1_000, "transfers, at least"),
    "kills": (60, 0, "SIGKILLs of hosts and callers"),
    "crashing": (1_000, 0, "messages that crash their host; 0 skips all crashes"),
    "timers": (3_000, 100, "periodic timers"),
    "seconds": (300, 8, "seconds for which the timers tick"),
    "kill_every": (20, 4, "seconds between the kills of their hosts"),
}


def expect(condition: object, failure: str) -> None:
    if not condition:
        raise Failure(failure)


class Bank:
    """Three hosts and their nodes, and a supervisor that restarts the hosts."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        network = Network()
        self.members = entries(network.add_host() for _ in NODES)
        self.cluster = {
            "RAREGISTRY_CLUSTER": ",".join(self.members),
            "RAREGISTRY_CLUSTER_TOKEN": "bank",
        }
        self.env = self._membership = self.cluster
        self.programs = dict.fromkeys(NODES, PROGRAM)
        self.nodes: list[App] = []  # Without these, each host embeds a node.
        self.hosts: dict[int, App] = {}
        self.died: dict[int, float] = {}
        self.crashes = 0

    def _node_env(self, node: int, env: dict[str, str]) -> dict[str, str]:
        return env | {
            "RAREGISTRY_NODE": str(node),
            "RAREGISTRY_DATA_DIR": str(self.directory / f"node{node}"),
        }

    def start_node(self, node: int, *argv: str) -> App:
        env = self._node_env(node, self._membership)
        return App(list(argv), env, self.directory / f"node{node}.log")

    def start_separate_nodes(self, program: str = REGISTRYD) -> None:
        for node in NODES:
            self.start_node(node, program, "format").finish()
            self.nodes.append(self.start_node(node, program))
        endpoints = ",".join(member.partition("/")[2] for member in self.members)
        self.env = self.cluster = {"RAREGISTRY_ENDPOINTS": endpoints}

    def start(self, node: int) -> None:
        env = self.env if self.nodes else self._node_env(node, self.env)
        log = self.directory / f"host{node}.log"
        self.hosts[node] = App([self.programs[node], "host"], env, log)
        self.died.pop(node, None)

    def kill(self, app: App) -> None:
        app.process.kill()
        app.process.communicate()

    def deploy(self, nodes: tuple[int, ...] = NODES, **env: str) -> None:
        """Kills all hosts, and starts `nodes` with these variables."""
        while self.hosts:
            self.kill(self.hosts.popitem()[1])
        self.env = self.cluster | env
        for node in nodes:
            self.start(node)

    def supervise(self) -> None:
        for node, host in list(self.hosts.items()):
            if host.process.poll() is None:
                continue
            self.crashes += node not in self.died
            died = self.died.setdefault(node, time.monotonic())
            if time.monotonic() >= died + RESTART_SECONDS:
                self.kill(host)
                self.start(node)

    def until(self, what: str, condition: Callable[[], object]) -> None:
        def check() -> object:
            self.supervise()
            return condition()

        wait_for(what, check)

    def caller(self) -> App:
        return App([PROGRAM, "load"], self.env, self.directory / "caller.log")

    def ask(self, *command: object) -> dict[str, float]:
        caller = self.caller()
        result = caller.ask(*command)
        caller.finish()
        return result

    def try_ctl(self, *words: str) -> subprocess.CompletedProcess[str]:
        argv = [REGISTRYCTL, *words]
        return subprocess.run(argv, env=self.env, capture_output=True, text=True)

    def ctl(self, *words: str) -> str:
        done = self.try_ctl(*words, "--timeout=60s")
        expect(done.returncode == 0, f"registryctl {words}: {done.stderr}")
        return done.stdout

    def messages(self, *words: str) -> list[dict[str, Any]] | None:
        """Returns None while the cluster is unavailable."""
        done = self.try_ctl("messages", "list", "rooms", *words, "--output=json")
        return None if done.returncode else list(json.loads(done.stdout)["messages"])

    def parked(self) -> int | None:
        """Returns None unless the cluster responds and all messages are parked."""
        messages = self.messages()
        if messages is None or any(one["state"] != "parked" for one in messages):
            return None
        return len(messages)


class Trials:
    def __init__(self, args: argparse.Namespace, directory: pathlib.Path) -> None:
        self._args = args
        self._began = time.monotonic()
        self._random = random.Random(args.seed)
        self._bank = Bank(directory)

    def run(self) -> None:
        if self._args.separate:
            self._bank.start_separate_nodes()
        trials = {
            "transfers": self._transfers,
            "crashes": self._crash_many,
            "timers": self._tick,
        }
        trials[self._args.trial]()

    def _transfers(self) -> None:
        self._bank.deploy()
        backup = self._transfer()
        self._audit("After the kills", self._args.transfers)
        self._repair("throw", "the ledger is closed")
        if self._args.crashing:
            self._repair("crash", "parked")
        if not self._bank.nodes:
            self._restore(backup)

    def _report(self, text: str) -> None:
        print(f"[{time.monotonic() - self._began:3.0f} s] {text}", flush=True)

    def _teller(self) -> App:
        teller = self._bank.caller()
        accounts = self._args.accounts
        teller.tell("run", "transfer", accounts, accounts, 64, 3_600)
        return teller

    def _transfer(self) -> pathlib.Path:
        bank, args = self._bank, self._args
        tellers = [self._teller(), self._teller()]
        steps = ["kill"] * args.kills + ["backup", "restart"]
        self._random.shuffle(steps)
        backup, sent = bank.directory / "bank.backup", 0.0

        def reached(goal: float) -> bool:
            nonlocal sent
            # A teller exits when a call has an unknown outcome.
            for index, teller in enumerate(tellers):
                if teller.process.poll() is not None:
                    bank.kill(teller)
                    tellers[index] = self._teller()
            sent = bank.ask("totals")["sent"]
            return sent >= goal

        for step in [*steps, "end"]:
            goal = sent + args.transfers / len(steps)
            bank.until("transfers", functools.partial(reached, goal))
            if step == "backup":
                bank.ctl("backup", str(backup))
            elif step == "restart":
                bank.deploy()
            elif step == "kill" and self._random.random() < 0.25:
                self._random.choice(tellers).process.kill()
            elif step == "kill":
                node = self._random.choice(NODES)
                bank.kill(bank.hosts[node])
                bank.start(node)
        for teller in tellers:
            bank.kill(teller)
        return backup

    def _audit(self, when: str, at_least: int) -> None:
        """Interrupted deposits must arrive without an operator's help."""
        bank = self._bank
        pending = bank.messages() or []
        retried = [one for one in pending if one["interruptions"]]
        bank.until("all deposits", lambda: bank.parked() is not None)
        expect(not bank.parked(), "a harmless message is parked")
        totals = bank.ask("totals")
        self._report(
            f"{when}: {totals['sent']:,.0f} transfers, {totals['received']:,.0f} "
            f"deposits, a total of {totals['balance']:,.0f}. {len(pending):,} were "
            f"pending, {len(retried):,} of them interrupted."
        )
        expect(totals["balance"] == 0, "the total has changed")
        expect(totals["sent"] == totals["received"], "a deposit is lost or repeated")
        expect(totals["sent"] >= at_least, "there were too few transfers")

    def _repair(self, fault: str, cause: str) -> None:
        """Finds two faulty messages, retries one after a fix, and discards one."""
        bank = self._bank
        before = bank.ask("totals")["received"]
        bank.deploy(RAREGISTRY_TAKE_MESSAGES="0")
        for key in "fixable", "hopeless":
            bank.ctl("send", "rooms", key, "faulty", f"{key}-{fault}")
        bank.deploy()

        def found() -> int:
            failing = bank.messages("--failing") or []
            return sum(cause in json.dumps(one) for one in failing)

        bank.until(f"two messages that show '{cause}'", lambda: found() == 2)
        bank.deploy(FIXED="fixable")
        self._report(bank.ctl("messages", "list", "rooms", "--failing"))
        bank.ctl("messages", "discard", "rooms", "hopeless")
        bank.ctl("messages", "retry", "rooms", "fixable")
        bank.until("the retry", lambda: bank.messages() == [])
        after = bank.ask("totals")["received"]
        expect(after == before + 1, f"{after - before} of two messages took effect")

    def _probe(self) -> int | None:
        """Returns the number of parked messages, or None if a write fails."""
        time.sleep(1)
        create = self._bank.try_ctl("create", "s", "--kind=unique", "--timeout=10s")
        messages = None if create.returncode else self._bank.messages("--timeout=10s")
        if messages is None:
            return None
        return [one["state"] for one in messages].count("parked")

    def _crash_many(self) -> None:
        """Untried messages may cost the majority once, before any is suspected."""
        bank, count = self._bank, self._args.crashing
        bank.deploy(RAREGISTRY_TAKE_MESSAGES="0")
        bank.ask("run", "forward", "crash", count, 64, 0)
        bank.deploy()
        losses, failed, parked, lost = 0, 0, 0, False
        progress_at = time.monotonic()
        # The supervisor must go on while a probe waits for the cluster.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            probe = pool.submit(self._probe)
            while parked < count:
                crashes = bank.crashes
                bank.supervise()
                if lost != (len(bank.died) > 1 and not bank.nodes):
                    lost = not lost
                    losses += lost
                    self._report(f"The majority is {'lost' if lost else 'back'}")
                if probe.done():
                    if (result := probe.result()) is None:
                        failed += 1
                        self._report("The cluster did not respond within 10 s")
                    parked, probe = result or parked, pool.submit(self._probe)
                if bank.crashes > crashes:
                    progress_at = time.monotonic()
                if bank.crashes // 100 > crashes // 100:
                    self._report(f"{bank.crashes:,} crashes, {parked:,} parked")
                stalled = time.monotonic() > progress_at + TIMEOUT
                expect(not stalled, f"only {parked} messages were parked")
                expect(bank.crashes <= 4 * count, "a message crashed five hosts")
                time.sleep(0.02)
        self._report(
            f"All {count:,} messages are parked after {bank.crashes:,} crashes. "
            f"Losses of the majority: {losses}. Failed probes: {failed}."
        )
        expect(losses <= 1 and not failed, "the majority was not kept")
        bank.until("the last restart", lambda: not bank.died)
        bank.ctl("messages", "discard", "rooms")
        expect(bank.messages() == [], "messages remain after the discard")

    def _tick(self) -> None:
        bank, args = self._bank, self._args
        periods = args.seconds // PERIOD_SECONDS
        bank.deploy()
        for host in bank.hosts.values():
            host.ask("ready")
        bank.ask("run", "start_ticking", periods, args.timers, 64, 0)
        start, victims = time.monotonic(), itertools.cycle(NODES)
        kills = list(range(args.kill_every, args.seconds, args.kill_every))
        # The first tick is due within two periods.
        while (elapsed := time.monotonic() - start) < args.seconds + PERIOD_SECONDS:
            if kills and elapsed >= kills[0]:
                del kills[0]
                bank.hosts[next(victims)].process.kill()
            bank.supervise()
            time.sleep(0.02)
        bank.until("the last ticks", lambda: bank.parked() is not None)
        parked, counts = bank.parked(), bank.ask("ticks")
        late = sorted(int(ms) / 1000 for ms in counts for _ in range(int(counts[ms])))
        expect(late, "no timer has fired")
        p99 = late[len(late) * 99 // 100]
        self._report(
            f"{len(late):,} ticks through {bank.crashes} kills. Lateness: median "
            f"{late[len(late) // 2]:.3f} s, 99th percentile {p99:.3f} s, maximum "
            f"{late[-1]:.3f} s. Parked: {parked}."
        )
        expect(not parked, "a harmless message is parked")
        expect(len(late) == periods * args.timers, "a tick is lost or repeated")
        expect(p99 < 2 and late[-1] <= 8, "the ticks are too late")

    def _restore(self, backup: pathlib.Path) -> None:
        bank = self._bank
        bank.deploy(())
        for node in NODES:
            shutil.rmtree(bank.directory / f"node{node}")
        bank.cluster["RAREGISTRY_CLUSTER"] = bank.members[0]
        flags = ["--node=1", f"--data_dir={bank.directory}/node1", "--now"]
        argv = [REGISTRYD, "restore", str(backup), *flags]
        subprocess.run(argv, env=bank.cluster, check=True, stdout=subprocess.DEVNULL)
        bank.deploy((1,))
        bank.until("the restored node", lambda: bank.messages() is not None)
        self._audit("After the restore", 1)


def report(trial: Callable[[pathlib.Path], None], directory: pathlib.Path) -> int:
    """Runs the trial, and returns the exit code."""
    try:
        trial(directory)
    except (Failure, OSError, subprocess.SubprocessError) as failure:
        for log in sorted(directory.glob("*.log")):
            print(f"{log.name}:\n{log.read_text(errors='replace')[-2000:]}")
        print(f"FAILED: {failure}\nAll logs and data are in {directory}")
        return supervisor.FAILED
    print("PASSED")
    return 0


def run(args: argparse.Namespace, directory: pathlib.Path) -> int:
    print(f"Seed {args.seed}")
    return report(lambda path: Trials(args, path).run(), directory)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    trials = ("transfers", "crashes", "timers")
    add("--trial", choices=trials, default=trials[0], help=f"what to run ({trials[0]})")
    add("--separate", action="store_true", help="run the nodes as separate processes")
    add("--short", action="store_true", help="use the small sizes of the CI test")
    add("--seed", type=int, default=1)
    for name, (full, _, text) in SIZES.items():
        add(f"--{name}", type=int, default=full, metavar="N", help=f"{text} ({full})")
    if parser.parse_args().short:
        parser.set_defaults(**{name: size[1] for name, size in SIZES.items()})
    args = parser.parse_args()
    if args.trial == "crashes" and args.crashing < 1:
        parser.error("--crashing must be at least 1")
    if min(args.timers, args.kill_every, args.seconds // PERIOD_SECONDS) < 1:
        parser.error("--timers and --kill_every must be at least 1, and --seconds 2")
    return args


if __name__ == "__main__":
    # /tmp is often in memory, where a durable write would cost nothing.
    os.environ.setdefault("TMPDIR", "/var/tmp")
    sys.exit(supervisor.supervise(functools.partial(run, parse_arguments())))
