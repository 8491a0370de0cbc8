"""Transfers money between actors through kills and a restore, and repairs messages.

The exit code is 1 if a guarantee is broken. See README.md.
"""

import argparse
import functools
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
from fleet import NODES, App, Failure, wait_for
from network import Network, entries

PROGRAM = os.path.abspath("tools/acceptance/actors/actor_app")
REGISTRYCTL = os.path.abspath("tools/registryctl")
REGISTRYD = os.path.abspath("tools/registryd")
RESTART_SECONDS = 1
# Each flag's default, its value with --short, and its help.
SIZES = {
    "accounts": (1_000, 100, "durable actors"),
    "transfers": (100_000, 1_000, "transfers, at least"),
    "kills": (60, 0, "SIGKILLs of hosts and callers"),
    "crashing": (1_000, 0, "messages that crash their host; 0 skips all crashes"),
    "watch": (180, 0, "seconds for which those messages keep crashing"),
}


def expect(condition: object, failure: str) -> None:
    if not condition:
        raise Failure(failure)


class Bank:
    """Three hosts with embedded nodes, and a supervisor that restarts them."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        network = Network()
        self.members = entries(network.add_host() for _ in NODES)
        self.cluster = {
            "RAREGISTRY_CLUSTER": ",".join(self.members),
            "RAREGISTRY_CLUSTER_TOKEN": "bank",
        }
        self.env = self.cluster
        self.hosts: dict[int, App] = {}
        self.died: dict[int, float] = {}
        self.crashes = 0

    def start(self, node: int) -> None:
        env = self.env | {
            "RAREGISTRY_NODE": str(node),
            "RAREGISTRY_DATA_DIR": str(self.directory / f"node{node}"),
        }
        log = self.directory / f"host{node}.log"
        self.hosts[node] = App([PROGRAM, "host"], env, log)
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


class Trials:
    def __init__(self, args: argparse.Namespace, directory: pathlib.Path) -> None:
        self._args = args
        self._began = time.monotonic()
        self._random = random.Random(args.seed)
        self._bank = Bank(directory)

    def run(self) -> None:
        self._bank.deploy()
        backup = self._transfer()
        self._audit("After the kills", self._args.transfers)
        self._repair("throw", "the ledger is closed")
        if self._args.crashing:
            self._repair("crash", "parked")
            self._crash_many()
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
        """Kills postpone the messages that they interrupt, and can park them."""
        bank = self._bank
        pending = bank.messages() or []
        retried = [one for one in pending if one["interruptions"]]
        parked = [one for one in retried if one["state"] == "parked"]

        def drained() -> bool:
            bank.try_ctl("messages", "retry", "rooms")
            return bank.messages() == []

        bank.until("all deposits", drained)
        totals = bank.ask("totals")
        self._report(
            f"{when}: {totals['sent']:,.0f} transfers, {totals['received']:,.0f} "
            f"deposits, a total of {totals['balance']:,.0f}. {len(pending):,} were "
            f"pending, {len(retried):,} of them interrupted and {len(parked)} parked."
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

        deadline = time.monotonic() + 600  # three crashes each, with pauses
        while found() < 2:
            expect(time.monotonic() < deadline, f"no message shows '{cause}'")
            bank.supervise()
            time.sleep(0.1)
        bank.deploy(FIXED="fixable")
        self._report(bank.ctl("messages", "list", "rooms", "--failing"))
        bank.ctl("messages", "discard", "rooms", "hopeless")
        bank.ctl("messages", "retry", "rooms", "fixable")
        bank.until("the retry", lambda: bank.messages() == [])
        after = bank.ask("totals")["received"]
        expect(after == before + 1, f"{after - before} of two messages took effect")

    def _crash_many(self) -> None:
        bank, args = self._bank, self._args
        bank.deploy(RAREGISTRY_TAKE_MESSAGES="0")
        bank.ask("run", "forward", "crash", args.crashing, 64, 0)
        bank.deploy()
        start, bank.crashes = time.monotonic(), 0
        last_minority, failed, probes = 0.0, 0, 0
        while (elapsed := time.monotonic() - start) < args.watch:
            bank.supervise()
            if len(bank.died) > 1:
                last_minority = elapsed
            if elapsed > args.watch / 3:
                probes += 1
                failed += bank.try_ctl("create", "s", "--kind=unique").returncode != 0
            time.sleep(0.05)
        self._report(
            f"{args.crashing:,} crashing messages: {bank.crashes} crashes in "
            f"{args.watch} s. Two nodes were last down after {last_minority:.1f} s. "
            f"In the last two thirds, {failed} of {probes} writes failed."
        )
        expect(last_minority < args.watch / 3 and not failed, "the majority was lost")
        bank.deploy(RAREGISTRY_TAKE_MESSAGES="0")
        bank.ctl("messages", "discard", "rooms")
        expect(bank.messages() == [], "messages remain after the discard")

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


def run(args: argparse.Namespace, directory: pathlib.Path) -> int:
    print(f"Seed {args.seed}")
    try:
        Trials(args, directory).run()
    except (Failure, OSError, subprocess.SubprocessError) as failure:
        for log in sorted(directory.glob("*.log")):
            print(f"{log.name}:\n{log.read_text(errors='replace')[-2000:]}")
        print(f"FAILED: {failure}\nAll logs and data are in {directory}")
        return supervisor.FAILED
    print("PASSED")
    return 0


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--short", action="store_true", help="use the small sizes of the CI test")
    add("--seed", type=int, default=1)
    for name, (full, _, text) in SIZES.items():
        add(f"--{name}", type=int, default=full, metavar="N", help=f"{text} ({full})")
    if parser.parse_args().short:
        parser.set_defaults(**{name: size[1] for name, size in SIZES.items()})
    return parser.parse_args()


if __name__ == "__main__":
    # /tmp is often in memory, where a durable write would cost nothing.
    os.environ.setdefault("TMPDIR", "/var/tmp")
    sys.exit(supervisor.supervise(functools.partial(run, parse_arguments())))
