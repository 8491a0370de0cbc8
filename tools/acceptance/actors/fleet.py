"""Three hosts with embedded members, and the process that calls and checks them."""

import json
import os
import pathlib
import select
import subprocess
import time
from collections.abc import Callable
from typing import TypeVar

from network import Namespaces, Network, entries

T = TypeVar("T")
NODES = (1, 2, 3)
TIMEOUT = 120  # This limit only ends a run that hangs.


class Failure(Exception):
    """Ends the run."""


def wait_for(what: str, condition: Callable[[], T]) -> T:
    deadline = time.monotonic() + TIMEOUT
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Failure(f"timed out waiting for {what}")
        time.sleep(0.05)
    return result


class App:
    """A process of actor_app."""

    def __init__(self, argv: list[str], env: dict[str, str], log: pathlib.Path) -> None:
        self._name = log.stem
        with log.open("ab") as errors:
            self.process = subprocess.Popen(
                argv,
                env=env | {"PATH": os.environ["PATH"]},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                text=True,
            )

    def tell(self, *command: object) -> None:
        if self.process.poll() is None:
            print(*command, file=self.process.stdin, flush=True)

    def ask(self, *command: object) -> dict[str, float]:
        assert self.process.stdout
        self.tell(*command)
        if not select.select([self.process.stdout], [], [], TIMEOUT)[0]:
            raise Failure(f"{self._name} did not respond to {command[0]}")
        if not (line := self.process.stdout.readline()):
            raise Failure(f"{self._name} exited with {self.process.wait()}")
        return dict(json.loads(line))

    def finish(self, expected_code: int = 0) -> None:
        """Closes the input, upon which a running process returns from main."""
        self.process.communicate(timeout=TIMEOUT)
        if self.process.returncode != expected_code:
            raise Failure(f"{self._name} exited with {self.process.returncode}")


class Fleet:
    def __init__(self, program: str, directory: pathlib.Path) -> None:
        self._program = program
        self._directory = directory
        self.network = Namespaces() if Namespaces.available() else Network()
        self.addresses = {node: self.network.add_host() for node in NODES}
        self._env = {"RAREGISTRY_CLUSTER": ",".join(entries(self.addresses.values()))}
        self.hosts: dict[int, App] = {}
        self.start(*NODES)
        self.caller = App([program, "check"], self._env, directory / "caller.log")

    def start(self, *nodes: int) -> None:
        for node in nodes:
            argv = self.network.command(self.addresses[node], [self._program, "host"])
            env = self._env | {
                "RAREGISTRY_NODE": str(node),
                "RAREGISTRY_DATA_DIR": str(self._directory / f"node{node}"),
                "RAREGISTRY_LOG_LEVEL": "info",
            }
            self.hosts[node] = App(argv, env, self._directory / f"host{node}.log")
        for node in nodes:
            self.hosts[node].ask("ready")

    def roles(self) -> list[int]:
        """Returns the nodes, with the leader first."""
        leader = wait_for("a leader", lambda: self.caller.ask("leader"))["node"]
        return sorted(NODES, key=lambda node: node != leader)

    def active(self) -> list[float]:
        return [self.hosts[node].ask("status")["active"] for node in NODES]

    def locate(self) -> list[float]:
        """Calls every room, and returns how many responses came from each host."""
        rooms = self.caller.ask("locate")
        return [rooms.get(str(self.hosts[node].process.pid), 0) for node in NODES]

    def host_entries(self) -> set[str]:
        """Waits until only the running hosts are listed, and returns their tokens."""

        def listed() -> set[str]:
            for host in self.hosts.values():
                host.ask("ready")
            tokens = set(self.caller.ask("hosts"))
            return tokens if len(tokens) == len(NODES) else set()

        return wait_for("three host entries", listed)
