"""Finds, starts and loads etcd and Redis."""

import contextlib
import json
import math
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from typing import Any

from benchmark import cpu, parsing, processes
from benchmark.deployment import App
from benchmark.processes import BenchmarkError, find_tool, run
from benchmark.settings import SOURCES, VALUE_BYTES, Peer, Settings
from ports import free_ports

GOPATH = pathlib.Path("/usr/share/gocode")
# The import path of etcd's gRPC API in Debian 12, and in Debian 13.
ETCD_APIS = (
    "go.etcd.io/etcd/etcdserver/etcdserverpb",
    "go.etcd.io/etcd/api/etcdserverpb",
)


def find_etcd(name: str) -> Peer:
    """Checks the server's version, and compiles the driver."""
    try:
        server = find_tool(name, "peers")
    except BenchmarkError as error:
        raise BenchmarkError(
            f"{name} was not found or is not executable; pass --etcd=PATH "
            "(tools/benchmark/README.md says how to get etcd)"
        ) from error
    version = parsing.version(server, run(server, "--version"), (3, 5))
    go = find_tool("go", "peers")
    apis = [api for api in ETCD_APIS if (GOPATH / "src" / api).is_dir()]
    if not apis:
        raise BenchmarkError(
            "the etcd driver needs the package golang-etcd-server-dev; "
            "`RAREGISTRY_WITH=peers ./bazelw version` installs it"
        )
    source = pathlib.Path(tempfile.mkdtemp(), "etcd_load.go")
    text = (SOURCES / source.name).read_text()
    source.write_text(text.replace(ETCD_APIS[0], apis[0]))
    driver = str(source.with_suffix(""))
    run(go, "build", "-o", driver, str(source), GO111MODULE="off", GOPATH=str(GOPATH))
    return Peer(server, driver, version)


def find_redis(name: str) -> Peer:
    server = find_tool(name, "peers")
    version = parsing.version(server, run(server, "--version"), (7, 0))
    driver = pathlib.Path(server).with_name("redis-benchmark")
    return Peer(server, find_tool(str(driver), "peers"), version)


def start_server(
    stack: contextlib.ExitStack, port: int | None, *argv: str
) -> subprocess.Popen[str]:
    """Starts a server in an empty directory, and waits until it listens on `port`."""
    directory = stack.enter_context(tempfile.TemporaryDirectory())
    log = pathlib.Path(directory, "log")
    with log.open("w") as file:
        spawned = processes.spawn(argv, cwd=directory, stdout=file, stderr=file)
        process = stack.enter_context(spawned)

    def listens() -> bool:
        if process.poll() is not None:
            raise BenchmarkError(f"{argv[0]} did not start: {log.read_text()[-2000:]}")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    if port:
        processes.wait_for(f"{argv[0]} to listen", listens)
    return process


class Etcd:
    """Three nodes, which run until `stack` is closed."""

    def __init__(self, stack: contextlib.ExitStack, settings: Settings) -> None:
        assert settings.etcd
        self.settings, self.driver = settings, settings.etcd.driver
        self._stack = stack
        directory = stack.enter_context(tempfile.TemporaryDirectory())
        ports = free_ports(6)
        urls = [f"http://127.0.0.1:{port}" for port in ports]
        members = ",".join(f"n{n}={urls[n + 3]}" for n in range(3))
        self.endpoints = ",".join(f"127.0.0.1:{port}" for port in ports[:3])
        self._ports = {f"n{n}": ports[n] for n in range(3)}
        self._commands = {
            f"n{n}": (
                settings.etcd.server,
                *(f"--name=n{n}", f"--initial-cluster={members}", "--log-level=error"),
                *("--heartbeat-interval=50", "--election-timeout=300"),  # as RaRegistry
                f"--data-dir={directory}/n{n}",
                f"--quota-backend-bytes={8 << 30}",
                f"--listen-client-urls={urls[n]}",
                f"--advertise-client-urls={urls[n]}",
                f"--listen-peer-urls={urls[n + 3]}",
                f"--initial-advertise-peer-urls={urls[n + 3]}",
            )
            for n in range(3)
        }
        self.nodes = {
            node: start_server(stack, self._ports[node], *argv)
            for node, argv in self._commands.items()
        }

    @property
    def pids(self) -> list[int]:
        return [process.pid for process in self.nodes.values()]

    def end(self, node: str) -> None:
        self.nodes[node].kill()
        self.nodes.pop(node).wait()

    def start_missing(self) -> None:
        # A node accepts nothing without a majority, so clients can fill its backlog.
        for node in self._commands.keys() - self.nodes.keys():
            self.nodes[node] = start_server(self._stack, None, *self._commands[node])
        for node in self.nodes:
            self._status(node)

    def _status(self, node: str) -> dict[str, Any]:
        url = f"http://127.0.0.1:{self._ports[node]}/v3/maintenance/status"

        def request() -> dict[str, Any]:
            with contextlib.suppress(OSError):
                with urllib.request.urlopen(url, b"{}", timeout=10) as response:
                    return dict(json.load(response))
            return {}

        return processes.wait_for(f"the status of etcd's node {node}", request)

    def term(self, node: str) -> int:
        return int(self._status(node)["raftTerm"])

    def leader(self) -> str:
        def leads(node: str) -> bool:
            status = self._status(node)
            return bool(status.get("leader") == status["header"]["member_id"])

        return processes.wait_for("a leader", lambda: [*filter(leads, self.nodes)])[0]

    @contextlib.contextmanager
    def fleet_app(self) -> Iterator[App]:
        argv = [self.driver, "--fleet", f"--endpoints={self.endpoints}"]
        with processes.spawn(argv, stdin=subprocess.PIPE) as process:
            yield App(process)

    def measure(
        self, callers: int, connections: int, **flags: object
    ) -> parsing.Sample:
        """`flags` are passed to etcd_load.go."""
        defaults: dict[str, object] = {
            "endpoints": self.endpoints,
            "pids": ",".join(map(str, self.pids)),
            "value_bytes": VALUE_BYTES,
            "callers": callers,
            "connections": connections,
            # Thousands of callers need longer to reach a steady state.
            "warmup": f"{2 * self.settings.warmup:f}s",
            "duration": f"{self.settings.seconds:f}s",
        }
        words = (f"--{name}={value}" for name, value in (defaults | flags).items())
        try:
            # Rare garbage collection leaves more of the shared cores to the servers.
            output, readings = cpu.run(self.pids, self.driver, *words, GOGC="800")
        except BenchmarkError as error:
            if "no response" not in str(error) or flags.keys() & {"duration", "signal"}:
                raise
            # A rate of 0 has no ratio. Dropping that sample can only favor etcd.
            print("etcd paused for a whole sample; taking another", file=sys.stderr)
            longer = f"{6 * self.settings.seconds:f}s"
            return self.measure(callers, connections, duration=longer, **flags)
        if "signal" in flags:
            for pid in self.pids:
                os.kill(pid, signal.SIGKILL)
        else:
            processes.settle(self.pids)
        return parsing.load_result(output).with_cost(readings, threaded=True)


class Redis:
    """One node without persistence, which runs until `stack` is closed."""

    def __init__(self, stack: contextlib.ExitStack, settings: Settings) -> None:
        assert settings.redis
        self.settings, self.driver = settings, settings.redis.driver
        [self.port] = free_ports(1)
        self._last_rates: dict[tuple[int, int], float] = {}
        flags = ["--bind", "127.0.0.1", "--port", str(self.port), "--save", ""]
        self.pid = start_server(stack, self.port, settings.redis.server, *flags).pid
        value = b"v" * VALUE_BYTES
        # These are the keys that redis-benchmark reads, so every GET returns a value.
        with socket.create_connection(("127.0.0.1", self.port), 60) as connection:
            with connection.makefile("rb") as responses:
                for n in range(settings.keys):
                    connection.sendall(b"SET key:%012d %b\r\n" % (n, value))
                    if (response := responses.readline()) != b"+OK\r\n":
                        raise BenchmarkError(f"Redis refused a SET: {response!r}")

    def _run(
        self, connections: int, in_flight: int, requests: float
    ) -> tuple[str, list[cpu.Reading]]:
        return cpu.run(
            [self.pid],
            *(self.driver, "-h", "127.0.0.1", "-p", str(self.port), "--csv"),
            *("-t", "get", "-r", str(self.settings.keys), "-n", str(int(requests))),
            *("-c", str(connections), "-P", str(in_flight)),
        )

    def p50_us(self) -> float:
        return parsing.redis_p50_us(self._run(1, 1, 10_000 * self.settings.seconds)[0])

    def _get(self, connections: int, in_flight: int, requests: float) -> float:
        output, readings = self._run(connections, in_flight, requests)
        return cpu.Rate(parsing.redis_rate(output), cpu.cost(readings, requests))

    def rate(self, connections: int, in_flight: int) -> float:
        """redis-benchmark takes a request count, which the previous rate determines."""
        shape = connections, in_flight
        last = self._last_rates.get(shape) or self._get(*shape, 160 * math.prod(shape))
        self._last_rates[shape] = self._get(*shape, last * self.settings.seconds)
        return self._last_rates[shape]
