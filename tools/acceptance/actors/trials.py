"""Kills, freezes, restarts and disconnects the hosts of durable actors under load.

The exit code is 1 if a guarantee is broken. Times are only reported. See README.md.
"""

import argparse
import collections
import contextlib
import functools
import math
import os
import pathlib
import random
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator

import supervisor
from fleet import NODES, Failure, Fleet, wait_for
from network import Namespaces

HOST_LIST_CACHE_SECONDS = 1
# Each flag's default, its value with --short, and its help.
SIZES = {
    "rooms": (10_000, 300, "durable actors"),
    "rate": (5_000, 1_000, "calls per second"),
    "failovers": (5, 1, "timed kills of the leader, and as many of a follower"),
    "kills": (100, 2, "further SIGKILLs"),
    "freezes": (20, 1, "SIGSTOPs, of which every other one outlasts the lease"),
    "restarts": (5, 1, "rolling restarts of all hosts"),
    "leader_cut": (60, 0, "seconds without each link from the leader to a follower"),
    "cut": (60, 5, "seconds without the link between the followers"),
    "saturate": (60, 1, "seconds with two busy loops per core"),
}


def milliseconds(samples: list[float]) -> str:
    each = ", ".join(f"{1000 * sample:,.0f}" for sample in samples)
    return f"median {1000 * statistics.median(samples):,.0f} ms ({each})"


class Trials:
    def __init__(self, args: argparse.Namespace, directory: pathlib.Path) -> None:
        self._args = args
        self._began = time.monotonic()
        self._random = random.Random(args.seed)
        self._fleet = Fleet(args.program, directory)
        self._caller = self._fleet.caller

    def run(self) -> None:
        self._start_calls()
        self._report(f"Rooms per host at the start: {self._fleet.locate()}")
        if self._args.failovers:
            self._time_failovers("the leader", 0)
            self._time_failovers("a follower", 1)
        for ranks in slice(0, 2), slice(0, 3, 2):
            self._cut("the leader and a follower", ranks, self._args.leader_cut)
        self._inject_faults()
        # The host list stays the same from here on, so rebalancing runs meanwhile.
        self._cut("the followers", slice(1, 3), self._args.cut)
        self._saturate()
        self._await_balance()
        self._verify()

    def _report(self, text: str) -> None:
        print(f"[{time.monotonic() - self._began:3.0f} s] {text}", flush=True)

    def _start_calls(self) -> None:
        seed = self._random.getrandbits(32)
        self._caller.ask("start", self._args.rooms, self._args.rate, seed)

    def _progress(self) -> None:
        self._caller.ask("progress", math.ceil(self._args.rate / 10))

    def _balanced(self, rooms: list[float]) -> bool:
        """Allows 10%, or five standard deviations of the hash if that is more."""
        total = self._args.rooms
        tolerance = max(total / 30, 5 * math.sqrt(total * 2 / 9))
        return all(abs(count - total / 3) <= tolerance for count in rooms)

    def _spread_rooms(self) -> list[float]:
        """Activates all rooms anew, which is faster than waiting for rebalancing."""
        self._fleet.host_entries()
        if not self._balanced(self._fleet.active()):
            self._caller.ask("pause")
            for host in self._fleet.hosts.values():
                host.ask("reset")
            time.sleep(HOST_LIST_CACHE_SECONDS)
            self._start_calls()
        return self._fleet.locate()

    def _time_failovers(self, role: str, rank: int) -> None:
        first, last, moved = [], [], []
        for _ in range(self._args.failovers):
            rooms = dict(zip(NODES, self._spread_rooms()))
            self._progress()
            node = self._fleet.roles()[rank]
            host = self._fleet.hosts[node]
            killed = time.monotonic()
            host.process.kill()
            times = self._caller.ask("probe", host.process.pid)
            if not times:
                raise Failure(f"host {node} received no rooms: {rooms}")
            first.append(times["first"] - killed)
            last.append(times["last"] - killed)
            moved.append(rooms[node])
            host.finish(-signal.SIGKILL)
            self._fleet.start(node)
        self._report(f"SIGKILL of {role}, which hosted {moved} rooms")
        self._report(f"  until the first room responds: {milliseconds(first)}")
        self._report(f"  until all rooms have responded: {milliseconds(last)}")

    def _victim(self) -> int:
        """Prefers busy hosts, because a restarted host has few rooms."""
        weights = [rooms + self._args.rooms / 20 for rooms in self._fleet.active()]
        return self._random.choices(NODES, weights)[0]

    def _kill(self, count: int) -> None:
        nodes = [self._victim()] if count == 1 else self._random.sample(NODES, count)
        for node in nodes:
            self._fleet.hosts[node].process.kill()
        for node in nodes:
            self._fleet.hosts[node].finish(-signal.SIGKILL)
        if count == 1 and self._random.random() < 0.5:
            self._progress()
        self._fleet.start(*nodes)

    def _freeze(self, until_replaced: bool) -> None:
        entries = self._fleet.host_entries()
        host = self._fleet.hosts[self._victim()]
        host.process.send_signal(signal.SIGSTOP)
        if until_replaced:
            wait_for("an expiry", lambda: entries - set(self._caller.ask("hosts")))
            self._progress()
        else:
            time.sleep(self._random.uniform(0.1, 3.5))
        host.process.send_signal(signal.SIGCONT)
        host.ask("ready")

    def _rolling_restart(self) -> None:
        for node in NODES:
            self._fleet.hosts[node].finish()
            self._fleet.start(node)
            self._progress()

    def _inject_faults(self) -> None:
        args = self._args
        # Of every 50 kills, two and three are simultaneous and cost the majority.
        kills = [2, 3] * ((args.kills + 45) // 50)
        kills += [1] * (args.kills - sum(kills))
        faults = [functools.partial(self._kill, count) for count in kills]
        for number in range(args.freezes):
            faults.append(functools.partial(self._freeze, number % 2 == 0))
        faults += [functools.partial(self._rolling_restart)] * args.restarts
        self._random.shuffle(faults)
        for number, fault in enumerate(faults, start=1):
            fault()
            self._progress()
            if number % 25 == 0:
                self._report(f"{number} of {len(faults)} faults injected")
        self._report(
            f"Rooms per host after {args.kills} SIGKILLs, {args.freezes} freezes and "
            f"{args.restarts} rolling restarts: {self._fleet.active()}"
        )

    @contextlib.contextmanager
    def _without_eviction(self, condition: str, may_expire: bool) -> Iterator[None]:
        before = self._fleet.host_entries()
        yield
        self._progress()
        removed = before - self._fleet.host_entries()
        for token in removed:
            if not self._caller.ask("removal", token)["expired"]:
                raise Failure(f"{condition}: the session of a living host was ended")
        if removed and not may_expire:
            raise Failure(f"{condition}: {len(removed)} leases expired")
        self._report(f"{condition}: no eviction, {len(removed)} expired leases")

    def _cut(self, ends: str, ranks: slice, seconds: int) -> None:
        network = self._fleet.network
        if not seconds:
            return
        if not isinstance(network, Namespaces):
            print(f"\nSKIPPED: needs network namespaces, for the cut between {ends}")
            return
        condition = f"Link between {ends} cut for {seconds} s"
        # CI shares its machine, where a starved host can lose its lease anyway.
        may_expire = self._args.short

        def expect_locks(command: str) -> None:
            for node, host in self._fleet.hosts.items():
                if not host.ask(command)["held"] and not may_expire:
                    raise Failure(f"{condition}: host {node} does not hold its lock")

        with self._without_eviction(condition, may_expire):
            expect_locks("lock")
            a, b = (self._fleet.addresses[n] for n in self._fleet.roles()[ranks])
            network.cut([(a, b), (b, a)])
            time.sleep(seconds)
            expect_locks("locked")
            expect_locks("lock")
            network.heal([(a, b), (b, a)])

    def _saturate(self) -> None:
        cores, seconds = len(os.sched_getaffinity(0)), self._args.saturate
        if not seconds:
            return
        condition = f"{cores} cores saturated for {seconds} s"
        with self._without_eviction(condition, may_expire=True):
            argv = ["sh", "-c", "while :; do :; done"]
            loops = [subprocess.Popen(argv) for _ in range(2 * cores)]
            time.sleep(seconds)
            for loop in loops:
                loop.kill()
                loop.wait()

    def _await_balance(self) -> None:
        rooms: list[float] = []

        def balanced() -> bool:
            time.sleep(0.3)
            previous, rooms[:] = rooms[:], self._fleet.locate()
            return rooms == previous and self._balanced(rooms)

        try:
            wait_for("a stable, even distribution", balanced)
        finally:
            self._report(f"Rooms per host at the end: {rooms}")

    def _verify(self) -> None:
        self._progress()
        counts = collections.defaultdict(float, self._caller.ask("verify"))
        self._report(
            f"Verified {counts['writes']:,.0f} acknowledged writes, "
            f"{counts['reads']:,.0f} reads, {counts['thrown']:,.0f} exceptions, "
            f"{counts['refused']:,.0f} refusals and {counts['unknown']:,.0f} unknown "
            f"outcomes; {counts['unexpected']:,.0f} calls failed despite a long timeout"
        )
        if not (counts["reads"] and counts["thrown"]):
            raise Failure("the run has verified too little")


def run(args: argparse.Namespace, directory: pathlib.Path) -> int:
    print(f"Seed {args.seed}, {args.rooms} rooms, up to {args.rate} calls/s")
    try:
        Trials(args, directory).run()
    except (Failure, OSError, subprocess.SubprocessError) as failure:
        for log in sorted(directory.glob("*.log"), reverse=True):
            print(f"{log.name}:\n{log.read_text(errors='replace')[-3000:]}")
        print(f"FAILED: {failure}\nAll logs and data are in {directory}")
        return supervisor.FAILED
    errors = (directory / "caller.log").read_text(errors="replace").splitlines()
    print(*errors[:5], "PASSED", sep="\n")
    return 0


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    built = os.path.abspath("tools/acceptance/actors/actor_app")
    add("--program", default=built, metavar="PATH", help="the actor_app to run")
    add("--short", action="store_true", help="use the small sizes of the CI test")
    add("--seed", type=int, default=random.randrange(1_000_000))
    for name, (full, _, text) in SIZES.items():
        add(f"--{name}", type=int, default=full, metavar="N", help=f"{text} ({full})")
    if parser.parse_args().short:
        parser.set_defaults(**{name: size[1] for name, size in SIZES.items()})
    args = parser.parse_args()
    for name in SIZES:
        minimum = 100 if name in ("rooms", "rate") else 0
        if getattr(args, name) < minimum:
            parser.error(f"--{name} must be at least {minimum}")
    caller = os.environ.get("BUILD_WORKING_DIRECTORY", os.getcwd())
    args.program = os.path.join(caller, os.path.expanduser(args.program))
    if not os.access(args.program, os.X_OK):
        parser.error(f"{args.program} is not executable; set --program")
    return args


if __name__ == "__main__":
    # /tmp is often in memory, where a durable write would cost nothing.
    os.environ.setdefault("TMPDIR", "/var/tmp")
    sys.exit(supervisor.supervise(functools.partial(run, parse_arguments())))
