"""Upgrades the last release's nodes one at a time, and then downgrades them again.

Messages, timers, a watch and a subscription continue meanwhile.
The exit code is 1 if a guarantee is broken. See README.md.
"""

import argparse
import functools
import itertools
import json
import pathlib
import subprocess
import sys

import skip
import supervisor
from bank import REGISTRYCTL, REGISTRYD, Bank, expect, report
from fleet import NODES

ACCOUNTS = 100


class Upgrade:
    def __init__(self, args: argparse.Namespace, directory: pathlib.Path) -> None:
        self._args = args
        self._bank = bank = Bank(directory)
        self._names: list[str] = []
        self._sent = 0.0
        self._old = skip.release()
        bank.start_separate_nodes(self._old)
        bank.ctl("create", "names", "--kind=unique")
        self._changes = self._follow("watch", "names", "--output=json")
        bank.deploy()
        for host in bank.hosts.values():
            host.ask("ready")
        bank.ctl("call", "rooms", "diary", "names:", "--method=append")
        words = ("rooms", "diary", "--method=history", "--watch", "--output=value")
        self._updates = self._follow("call", *words)

    def _follow(self, *words: str) -> pathlib.Path:
        """Starts a command that keeps printing, and returns the file of its output."""
        path = self._bank.directory / f"{words[0]}.out"
        with path.open("w") as output:
            argv = [REGISTRYCTL, *words, "--timeout=60s"]
            subprocess.Popen(argv, env=self._bank.env, stdout=output)
        self._bank.until(f"the start of `{words[0]}`", path.read_text)
        return path

    def run(self) -> None:
        bank, args = self._bank, self._args
        bank.ask("run", "interest", args.periods, ACCOUNTS, 64, 0)
        teller = bank.caller()
        teller.tell("run", "transfer", ACCOUNTS, ACCOUNTS, 8, 3_600)
        for node in NODES:
            self._await_work()
            self._replace(node, args.first if node == NODES[0] else REGISTRYD)
        print(f"All are upgraded, with {len(bank.messages() or [])} messages open")
        for node in NODES:
            self._transfer(node)
            self._await_work()
        for node in NODES:
            self._replace(node, self._old)
            self._await_work()
        expect(teller.process.poll() is None, "a call failed")
        expect(bank.crashes == 0, "a host exited")
        bank.kill(teller)
        self._audit()

    def _transfer(self, node: int) -> None:
        """Repeats the transfer, because one slow sync at the target ends it."""
        words = ("transfer", str(node))
        bank = self._bank
        bank.until("the transfer", lambda: bank.try_ctl(*words).returncode == 0)

    def _await_work(self) -> None:
        bank, goal = self._bank, self._sent + self._args.transfers

        def reached() -> bool:
            name = f"name{len(self._names)}"
            bank.ctl("register", "names", name, "value", "--ttl=1h")
            self._names.append(name)
            bank.ctl("call", "rooms", "diary", name, "--method=append")
            self._sent = bank.ask("totals")["sent"]
            return bool(self._sent >= goal)

        bank.until("transfers", reached)
        self._check_subscription(self._updates)

    def _check_subscription(self, updates: pathlib.Path) -> None:
        state = "".join(["names:", *self._names])
        self._bank.until("an update", lambda: f"{state}\n" in updates.read_text())
        pairs = itertools.pairwise(updates.read_text().split())
        expect(all(b.startswith(a) for a, b in pairs), "the subscription went back")

    def _replace(self, node: int, program: str) -> None:
        """Follows docs/upgrading.md. The replaced node then leads the others."""
        bank = self._bank
        old = bank.nodes[node - 1]
        old.process.terminate()
        old.finish()
        bank.nodes[node - 1] = bank.start_node(node, program)
        bank.ctl("health", f"--endpoints={bank.members[node - 1].partition('/')[2]}")
        bank.until("a healthy cluster", lambda: bank.try_ctl("status").returncode == 0)
        self._transfer(node)
        print(f"Node {node} is replaced after {self._sent:,.0f} transfers", flush=True)

    def _watched(self) -> list[str]:
        lines = self._changes.read_text().split("\n")[:-1]
        return [json.loads(line).get("key", "") for line in lines]

    def _audit(self) -> None:
        bank = self._bank
        bank.until("the last messages", lambda: bank.parked() is not None)
        expect(not bank.parked(), "a message is parked")
        totals, ticks = bank.ask("totals"), self._args.periods * ACCOUNTS
        expect(totals["sent"] == totals["received"], "a deposit is lost or repeated")
        expect(totals["balance"] == ticks, "a tick is lost or repeated")
        bank.until("the last change", lambda: self._names[-1] in self._watched())
        # The first line ends the empty list. Another such line would be a reload.
        expect(self._watched() == ["", *self._names], "the watch is not exact")
        print(
            f"{totals['sent']:,.0f} deposits, {ticks:,.0f} ticks and "
            f"{len(self._names):,} watched changes each took effect once"
        )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--transfers", type=int, default=5_000, help="between two steps (5000)")
    add("--periods", type=int, default=30, help="of 2 s, for which timers tick (30)")
    add("--first", default=REGISTRYD, help="the new registryd of node 1")
    args = parser.parse_args()
    with skip.for_whole_file():
        skip.release()
    trial = functools.partial(report, lambda path: Upgrade(args, path).run())
    return supervisor.supervise(trial)


if __name__ == "__main__":
    sys.exit(main())
