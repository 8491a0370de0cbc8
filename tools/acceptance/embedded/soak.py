"""Three processes that embed the cluster are killed and replaced under load.

The exit code is 0 if the run passes and 1 if it fails. See README.md.
"""

import argparse
import functools
import itertools
import json
import pathlib
import random
import signal
import subprocess
import sys
import threading
import time

import supervisor
from deployment import ROOT, Deployment
from history import History, Violation

WORKER = str(ROOT / "tools/acceptance/embedded/worker")
EXAMPLE = str(ROOT / "examples/user_server")
TIMEOUT = 120  # This limit only ends a run that hangs.
KILLS_PER_ROLLING_RESTART = 20


class Importer:
    """Registers permanent names in the background, and remembers the acknowledged."""

    def __init__(self, deployment: Deployment) -> None:
        self._deployment = deployment
        self._acknowledged: set[str] = set()
        self._done = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        for key in (f"name-{number}" for number in itertools.count()):
            line = json.dumps({"registry": "permanent", "key": key, "value": 1})
            words = ("import", "-", "--create=unique")
            if self._deployment.registryctl(*words, text=line).returncode == 0:
                self._acknowledged.add(key)
            if self._done.wait(0.1):
                return

    def verify(self) -> int:
        """Stops, and returns the number of names that it has verified."""
        self._done.set()
        self._thread.join()
        keys = set(self._deployment.must("keys", "permanent").split())
        if missing := self._acknowledged - keys:
            raise Violation(f"acknowledged names are missing: {sorted(missing)}")
        return len(self._acknowledged)


class Fleet:
    """Three workers: all on one machine, or one on each of three."""

    def __init__(self, deployment: Deployment) -> None:
        self.history = History()
        self._deployment = deployment
        self._hosts = (deployment.hosts * 3)[:3]
        self._output = (deployment.directory / "events.log").open("ab")
        self._events = (deployment.directory / "events.log").open("rb")
        self._unread = b""
        self._workers = {slot: self._start(slot) for slot in range(3)}

    def _start(self, slot: int) -> subprocess.Popen[bytes]:
        host = self._hosts[slot]
        with (self._deployment.directory / f"worker{slot}.log").open("ab") as log:
            return subprocess.Popen(
                self._deployment.command(host, WORKER),
                env=self._deployment.environment(host),
                stdout=self._output,
                stderr=log,
            )

    def _read_events(self) -> None:
        *lines, self._unread = (self._unread + self._events.read()).split(b"\n")
        for line in lines:
            self.history.add(line.decode())

    def await_progress(self) -> None:
        """Waits until each running worker has begun and completed a new round."""
        self._read_events()
        before = self.history.calls.copy()
        deadline = time.monotonic() + TIMEOUT
        for worker in self._workers.values():
            while self.history.calls[worker.pid] < before[worker.pid] + 2:
                if worker.poll() is not None:
                    raise RuntimeError(f"{worker.pid} exited with {worker.returncode}")
                if time.monotonic() > deadline:
                    raise RuntimeError(f"process {worker.pid} makes no progress")
                time.sleep(0.02)
                self._read_events()

    def kill_and_restart(self, slots: list[int], delayed: bool) -> None:
        """If `delayed`, the other workers must first make progress on their own."""
        for slot in slots:
            self._workers[slot].kill()
        for slot in slots:
            self._workers.pop(slot).wait()
        if delayed:
            self.await_progress()
        for slot in slots:
            self._workers[slot] = self._start(slot)
        self.await_progress()

    def rolling_restart(self) -> None:
        """Each new process works before its predecessor receives SIGTERM."""
        for slot in range(3):
            old, self._workers[slot] = self._workers[slot], self._start(slot)
            self.await_progress()
            old.send_signal(signal.SIGTERM)
            if old.wait(TIMEOUT) != 0:
                raise RuntimeError(f"SIGTERM ended {old.pid} with {old.returncode}")
            self.await_progress()

    def run_example(self, slot: int) -> None:
        """The unchanged example joins, is refused the name, and calls its holder."""
        host = self._hosts[slot]
        deadline = time.monotonic() + TIMEOUT
        output = ""
        while not ("worker[" in output and output.endswith("pong\n")):
            if time.monotonic() > deadline:
                raise RuntimeError(f"the example printed: {output}")
            output = subprocess.check_output(
                self._deployment.command(host, EXAMPLE),
                env=self._deployment.environment(host),
                input="ping\n",
                text=True,
            )


def soak(arguments: argparse.Namespace, deployment: Deployment) -> None:
    choices = random.Random(arguments.seed)
    if arguments.secure:
        deployment.enable_tls_and_admin()
    fleet = Fleet(deployment)
    fleet.await_progress()
    if arguments.secure:
        deployment.require_accounts()
    importer = Importer(deployment)
    kills = rolling_restarts = 0
    while kills < arguments.kills:
        if kills >= rolling_restarts * KILLS_PER_ROLLING_RESTART:
            fleet.rolling_restart()
            rolling_restarts += 1
        slots = choices.sample(range(3), choices.choices((1, 2, 3), (8, 1, 1))[0])
        fleet.kill_and_restart(slots, len(slots) == 1 and choices.random() < 0.5)
        fleet.run_example(choices.randrange(3))
        kills += len(slots)
    permanent = importer.verify()
    counts = fleet.history.counts
    print(
        f"{kills} kills, {rolling_restarts} rolling restarts, "
        f"{len(fleet.history.holders)} starts of the server, {counts['served']} calls, "
        f"{counts['found']} held names and {permanent} permanent names verified"
    )
    if not (permanent and counts["found"] and counts["holding"]):
        raise RuntimeError("the run has verified too little")


def run(arguments: argparse.Namespace, directory: pathlib.Path) -> int:
    deployment = Deployment(directory, arguments.machines)
    network = "network namespaces" if deployment.isolated else "loopback addresses"
    print(f"Seed {arguments.seed}, on {network}", flush=True)
    try:
        soak(arguments, deployment)
    except (Violation, RuntimeError) as failure:
        for log in sorted(directory.glob("worker*.log")):
            print(f"{log.name}:\n{log.read_text(errors='replace')[-3000:]}")
        print(f"FAILED: {failure}\nAll events, logs and data are in {directory}")
        return supervisor.FAILED
    print("PASSED")
    return 0


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--machines", type=int, choices=(1, 3), default=3)
    add("--kills", type=int, default=200, help="the number of SIGKILLs (200)")
    add("--secure", action="store_true", help="use TLS and accounts")
    add("--seed", type=int, default=random.randrange(1_000_000))
    return parser.parse_args()


if __name__ == "__main__":
    sys.exit(supervisor.supervise(functools.partial(run, parse_arguments())))
