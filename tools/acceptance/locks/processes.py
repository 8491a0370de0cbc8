"""The nodes and clients of a run, each a process group that can be killed or frozen."""

import dataclasses
import os
import pathlib
import random
import signal
import subprocess
import sys
import threading
from collections.abc import Sequence

from journal import Failure, Journal
from network import Network
from ports import free_ports

HERE = pathlib.Path(__file__).absolute().parent
# Turns at the first key are long: faults meet them, and some outlast the lease. Turns
# at the others are short, so that handovers are frequent.
KEYS = ("slow", "a", "b")
REGISTRY = "locks"  # the one that `registryctl lock` uses
KINDS = ("cpp", "threads", "asyncio", "curl", "registryctl")
BINARY_KINDS = ("cpp", "registryctl")  # the others speak HTTP


@dataclasses.dataclass(frozen=True)
class Setting:
    """What all parts of a run share."""

    registryd: str
    registryctl: str
    cpp_worker: str
    python_package: str
    kinds: Sequence[str]
    seed: int
    lease: float
    directory: pathlib.Path
    network: Network
    journal: Journal


class Group:
    """A process group on a host of its own. It must not end by itself."""

    def __init__(self, setting: Setting, name: str) -> None:
        self.name = name
        self.host = setting.network.add_host()
        self._setting = setting
        self._log = setting.directory / f"{name}.log"
        self._process: subprocess.Popen[bytes] | None = None
        self._lock = threading.Lock()

    def signal(self, number: int) -> None:
        with self._lock:
            assert self._process is not None
            os.killpg(self._process.pid, number)

    def kill(self) -> None:
        self.check_running()
        with self._lock:
            assert self._process is not None
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
            self._process = None

    def check_running(self) -> None:
        with self._lock:
            if self._process is not None and self._process.poll() is not None:
                raise Failure(
                    f"{self.name} exited by itself with code {self._process.returncode}"
                    f":\n{self._log.read_text(errors='replace')[-2000:]}"
                )

    def _start(self, words: list[str], output: int | None = None) -> None:
        # The caller's own settings, such as a secret, are not meant for this cluster.
        environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith("RAREGISTRY_")
        }
        environment["PYTHONPATH"] = self._setting.python_package
        with self._log.open("ab") as log, self._lock:
            self._process = subprocess.Popen(
                self._setting.network.command(self.host, words),
                stdin=subprocess.DEVNULL,
                stdout=log if output is None else output,
                stderr=log,
                env=environment,
                # Not a new session: the kernel sends SIGHUP to a frozen group when the
                # last parent in its session exits, such as the guard of registryctl.
                process_group=0,
            )


class Node(Group):
    def __init__(self, setting: Setting, number: int, ports: list[int]) -> None:
        super().__init__(setting, f"n{number}")
        self.number = number
        self.peer_port, self.client_port, self.http_port = ports
        self._config = setting.directory / f"{self.name}.conf"

    def format(self, nodes: list["Node"]) -> None:
        cluster = ",".join(
            f"{n.number}={n.host}:{n.peer_port}/{n.host}:{n.client_port}" for n in nodes
        )
        self._config.write_text(
            f"data_dir = {self._setting.directory / self.name}\n"
            f"node = {self.number}\n"
            f"cluster = {cluster}\n"
            f"cluster_token = {self._setting.directory.name}\n"
            f"http_listen = {self.host}:{self.http_port}\n"
            "plaintext = peers,clients,http\n"
            "founding_wait_ms = 0\n"
        )
        words = [self._setting.registryd, "format", f"--config={self._config}"]
        command = self._setting.network.command(self.host, words)
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    def start(self) -> None:
        self._start([self._setting.registryd, f"--config={self._config}"])


def start_nodes(setting: Setting) -> list[Node]:
    ports = free_ports(3)
    nodes = [Node(setting, number, ports) for number in (1, 2, 3)]
    for node in nodes:
        node.format(nodes)
        node.start()
    return nodes


class Client(Group):
    """A worker. Each start has a new `identity`, by which the checker knows it."""

    def __init__(self, setting: Setting, kind: str, route: str, endpoints: str) -> None:
        super().__init__(setting, f"{kind}-{route}")
        self.kind = kind
        self.identity = ""
        self._endpoints = endpoints
        self._starts = 0

    def start(self) -> None:
        setting = self._setting
        self._starts += 1
        self.identity = f"{self.name}.{self._starts}"
        program = {
            "cpp": [setting.cpp_worker],
            "threads": [sys.executable, f"{HERE}/python_worker.py", "threads"],
            "asyncio": [sys.executable, f"{HERE}/python_worker.py", "asyncio"],
            "curl": ["bash", f"{HERE}/curl_worker.sh"],
            "registryctl": ["bash", f"{HERE}/ctl_worker.sh", setting.registryctl],
        }[self.kind]
        seed = random.Random(f"{setting.seed} {self.identity}").randrange(1 << 31)
        lease_ms = round(setting.lease * 1000)
        words = [self.identity, self._endpoints, str(lease_ms), str(seed), REGISTRY]
        self._start([*program, *words, *KEYS], setting.journal.pipe)

    def kill(self) -> None:
        super().kill()
        self._setting.journal.add(f"killed {self.identity}")
