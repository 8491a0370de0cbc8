"""Upgrades nodes of release 1.4 one at a time, under messages, timers and a watch.

The exit code is 1 if a guarantee is broken. See README.md.
"""

import argparse
import functools
import json
import os
import pathlib
import subprocess
import sys

import skip
import supervisor
from bank import REGISTRYCTL, REGISTRYD, Bank, expect, report
from fleet import NODES

RELEASE = os.path.abspath("testdata/released/121344c/registryd")
VERSION_OF_RELEASE = 5
ACCOUNTS = 100


class Upgrade:
    def __init__(self, args: argparse.Namespace, directory: pathlib.Path) -> None:
        self._args = args
        self._bank = bank = Bank(directory)
        self._names: list[str] = []
        self._sent = 0.0
        bank.start_separate_nodes(RELEASE)
        bank.ctl("create", "names", "--kind=unique")
        self._changes = directory / "watch.jsonl"
        with self._changes.open("w") as output:
            argv = [REGISTRYCTL, "watch", "names", "--output=json", "--timeout=60s"]
            subprocess.Popen(argv, env=bank.env, stdout=output)
        bank.until("the start of the watch", self._changes.read_text)
        bank.deploy()
        for host in bank.hosts.values():
            host.ask("ready")

    def run(self) -> None:
        bank, args = self._bank, self._args
        bank.ask("run", "interest", args.periods, ACCOUNTS, 64, 0)
        teller = bank.caller()
        teller.tell("run", "transfer", ACCOUNTS, ACCOUNTS, 8, 3_600)
        for node in NODES:
            self._await_work()
            expect(self._version() == VERSION_OF_RELEASE, "the version rose too early")
            self._replace(node, args.first if node == NODES[0] else REGISTRYD)
        bank.until("the new version", lambda: self._version() > VERSION_OF_RELEASE)
        print(f"The version has risen, with {len(bank.messages() or [])} messages open")
        for node in NODES:
            self._transfer(node)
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

    def _version(self) -> int:
        status = json.loads(self._bank.ctl("status", "--output=json"))
        return int(max(node["version"] for node in status["endpoints"]))

    def _await_work(self) -> None:
        bank, goal = self._bank, self._sent + self._args.transfers

        def reached() -> bool:
            name = f"name{len(self._names)}"
            bank.ctl("register", "names", name, "value", "--ttl=1h")
            self._names.append(name)
            self._sent = bank.ask("totals")["sent"]
            return bool(self._sent >= goal)

        bank.until("transfers", reached)

    def _replace(self, node: int, program: str) -> None:
        """Follows docs/upgrading.md. The new node then leads the older ones."""
        bank = self._bank
        old = bank.nodes[node - 1]
        old.process.terminate()
        old.finish()
        bank.nodes[node - 1] = bank.start_node(node, program)
        bank.ctl("health", f"--endpoints={bank.members[node - 1].partition('/')[2]}")
        bank.until("a healthy cluster", lambda: bank.try_ctl("status").returncode == 0)
        self._transfer(node)
        print(f"Node {node} is upgraded after {self._sent:,.0f} transfers", flush=True)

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
        skip.release(RELEASE)
    trial = functools.partial(report, lambda path: Upgrade(args, path).run())
    return supervisor.supervise(trial)


if __name__ == "__main__":
    sys.exit(main())
