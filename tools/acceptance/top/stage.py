"""Three nodes with lightly loaded applications, all with names that reveal nothing."""

import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import queue
import random
import socket
import subprocess
import time
from collections.abc import Iterator
from typing import Any
from unittest import mock

from cluster import Cluster
from ports import free_ports
from proxy import Proxy

APP = "tools/acceptance/top/app"
SLOW_SYNC = "tools/inspect/libslow_sync.so"
WORDS = "alder birch cedar elm fir hazel larch maple oak pine rowan willow".split()
KEYS = 10  # of each type in the background


class Link(Proxy):
    """Delays both directions by `delay` seconds, without limiting the throughput."""

    delay = 0.0

    def chunks(self, source: socket.socket) -> Iterator[bytes]:
        source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        waiting: queue.SimpleQueue[tuple[float, bytes] | None] = queue.SimpleQueue()

        def read() -> None:
            with contextlib.suppress(OSError):
                while data := source.recv(1 << 18):
                    waiting.put((time.monotonic() + self.delay, data))
            waiting.put(None)

        self.in_background(read)
        while item := waiting.get():
            time.sleep(max(0, item[0] - time.monotonic()))
            yield item[1]


@dataclasses.dataclass
class Program:
    name: str  # as `top` shows it
    process: subprocess.Popen[bytes]
    log: pathlib.Path

    def kill(self) -> None:
        self.process.kill()
        self.process.communicate()

    def stop(self) -> None:
        self.process.terminate()
        self.process.communicate()


class Stage:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.random = random.Random(options.seed)
        self._names = [f"{word}{n}" for word in WORDS for n in range(10, 100)]
        self.random.shuffle(self._names)
        settings = {"memory_mib": 160, "requests_per_second": options.quota}
        self.cluster = Cluster(start=False, ctl_timeout=None, settings=settings)
        self.links: dict[str, Link] = {}  # carries the connections to each node
        self._start_nodes()
        self.registry = self.new_name()
        self.cluster.ctl("create", self.registry, "--kind=unique", "--timeout=60s")
        self.types = [self.new_name(), self.new_name()]
        self.hosts = {name: self.start_hosts(name) for name in self.types}
        for name in self.types:
            self.call(name, "k", keys=KEYS, per_second=10)

    def _start_nodes(self) -> None:
        cluster = self.cluster
        ports = dict(zip(cluster.initial_members, free_ports(3)))
        for node, port in ports.items():
            self.links[node] = Link(port, listen=("127.0.0.1", cluster.peers[node]))
            cluster.configure(node, peer_listen=f"127.0.0.1:{port}")
            cluster.format(node)
            self.start_node(node)

    def start_node(self, node: str) -> None:
        env = {"DELAYED_SYNC": str(self.slow_disk_file(node))}
        if "slow_disk" in self.options.only:
            env["LD_PRELOAD"] = os.path.abspath(SLOW_SYNC)
        with mock.patch.dict(os.environ, env):
            self.cluster.start(node)

    def check_nodes(self) -> None:
        for name, node in self.cluster.nodes.items():
            code = node.process.poll()
            assert code is None, f"n{name} exited with {code}:\n{''.join(node.log)}"

    def slow_disk_file(self, node: str) -> pathlib.Path:
        return self.cluster.directory / f"slow{node}"

    def new_name(self) -> str:
        return self._names.pop()

    def start(self, *argv: object, **env: str) -> Program:
        program, machine = self.new_name(), f"m{self.random.randint(1, 9)}"
        env.setdefault("RAREGISTRY_ENDPOINTS", self.cluster.endpoints)
        env |= {"RAREGISTRY_PROGRAM": program, "RAREGISTRY_MACHINE": machine}
        log = self.cluster.directory / f"{program}.log"
        with log.open("wb") as errors:
            process = subprocess.Popen(
                list(map(str, argv)), env=env, stdin=subprocess.PIPE, stderr=errors
            )
        return Program(f"{program}@{machine}", process, log)

    def start_hosts(self, actor_type: str) -> list[Program]:
        return [self.start(APP, "durable", actor_type) for _ in range(2)]

    def call(
        self,
        actor_type: str,
        prefix: str,
        keys: int = 1,
        per_second: int = 1,
        method: str = "update",
        request: int = 0,
    ) -> Program:
        load = (actor_type, prefix, keys, per_second, method, request)
        return self.start(APP, "call", *load)

    def top(self, *flags: str) -> str:
        """Returns "" if no node responded in time."""
        command = self.cluster.ctl_command("top", *flags)
        result = subprocess.run(command, capture_output=True, text=True)
        assert result.returncode in (0, 3), result.stderr
        return result.stdout if result.returncode == 0 else ""

    def is_quiet(self, top: Any) -> bool:
        harmless = {"slow_disk", "slow_link"} if self.options.loaded_machine else set()
        return {warning["kind"] for warning in top["warnings"]} <= harmless

    def summary(self) -> Any:
        return json.loads(self.top("--output=json") or "null")
