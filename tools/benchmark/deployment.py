"""A RaRegistry cluster, and the loads that can be applied to it."""

import contextlib
import functools
import json
import math
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple, Self

from benchmark import cpu, parsing, processes
from benchmark.parsing import Sample
from benchmark.processes import run, wait_for
from benchmark.settings import SONAME, SOURCES, VALUE_BYTES, Settings
from cluster import Cluster

REGISTRY = "s"
REST_SECONDS = 5


class Load(NamedTuple):
    operation: str
    connections: int
    in_flight: int

    def __str__(self) -> str:
        return f"{self.noun}/s, {self.connections} × {self.in_flight}"

    @property
    def noun(self) -> str:
        return "Lookups" if self.operation == "lookup" else "Registrations"


def milliseconds(seconds: float) -> str:
    return f"{math.ceil(seconds * 1000)}ms"


class App(NamedTuple):
    """A program that reads commands, and prints a line of JSON for each command."""

    process: subprocess.Popen[str]

    def command(self, *words: object) -> dict[str, float]:
        self.send(*words)
        return self.receive()

    def send(self, *words: object) -> None:
        assert self.process.stdin
        request = " ".join(map(str, words)) + "\n"
        # If the program has failed, `finish` reports its message.
        with contextlib.suppress(BrokenPipeError):
            os.write(self.process.stdin.fileno(), request.encode())

    def receive(self) -> dict[str, float]:
        assert self.process.stdout
        if not (line := self.process.stdout.readline()):
            processes.finish(self.process)
        return dict(json.loads(line))

    def check_library(self, expected: pathlib.Path) -> None:
        """LD_PRELOAD or an RPATH could silently select another build."""

        def mapped() -> set[str]:
            if self.process.poll() is not None:
                processes.finish(self.process)
            maps = pathlib.Path(f"/proc/{self.process.pid}/maps").read_text()
            return set(re.findall(r"/.*/libraregistry\.so.*", maps))

        if (found := wait_for("the library to load", mapped)) != {str(expected)}:
            raise processes.BenchmarkError(
                f"a client loaded {', '.join(found)} instead of {expected}"
            )

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Deployment(Cluster):
    def __init__(
        self,
        settings: Settings,
        config: str = "",
        size: int = 3,
        baseline: bool = False,
    ) -> None:
        """With `baseline`, the nodes run `settings.baseline`."""
        self.settings = settings
        self.client_env: dict[str, str] = {}
        self.imported = 0
        self._released_library = settings.baseline_library if baseline else None
        current = settings.program("registryd")
        self.registryd = str(settings.baseline) if baseline else current
        registryctl = settings.program("registryctl")
        if settings.smoke:
            # Shortens the first election of each cluster.
            config += "heartbeat_ms = 20\nelection_ms = 150\n"
        self.extra_config = config
        super().__init__(
            self.registryd, registryctl, config, size=size
        )
        self.ctl("create", REGISTRY, "--kind=unique")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error: object, *_: object) -> None:
        """The other nodes would hide a dead node, and give figures that are wrong."""
        dead = [n for n, node in self.nodes.items() if node.process.poll() is not None]
        self.close()
        if dead and error is None:
            raise processes.BenchmarkError(f"node {dead[0]} exited during the run")

    @property
    def pids(self) -> list[int]:
        return [node.process.pid for node in self.nodes.values()]

    def resident_mb(self) -> float:
        """Returns the resident set of the largest node."""
        sizes = (processes.proc_bytes(f"{pid}/status", "VmRSS") for pid in self.pids)
        return max(sizes) / 1e6

    def rest(self) -> None:
        """Waits until the idle nodes have compacted their logs and freed the memory."""
        quiet_seconds = 0
        deadline = time.monotonic() + 120
        while not self.settings.smoke and quiet_seconds < REST_SECONDS:
            if time.monotonic() > deadline:
                raise processes.BenchmarkError("the nodes did not become idle")
            before = processes.cpu_seconds(self.pids)
            time.sleep(1)
            busy = processes.cpu_seconds(self.pids) - before > 0.1
            quiet_seconds = 0 if busy else quiet_seconds + 1

    def ctl_argv(self, node: str, *args: str) -> list[str]:
        endpoint = f"--endpoints=127.0.0.1:{self.clients[node]}"
        return [self.registryctl, endpoint, "--timeout=120s", *args]

    def _status(self, node: str) -> dict[str, Any]:
        """Queries the node itself, because its metrics are up to a second old."""
        argv = self.ctl_argv(node, "status", "--output=json")
        ran = subprocess.run(argv, capture_output=True, text=True, check=False)
        # The exit code is also 1 while any voter is down or behind.
        if ran.returncode not in (0, 1) or not ran.stdout:
            raise processes.BenchmarkError(f"registryctl status: {ran.stderr}")
        return dict(json.loads(ran.stdout)["endpoints"][0])

    def applied(self, node: str) -> int:
        return int(self._status(node)["applied"])

    def term(self, node: str) -> int:
        return int(self._status(node)["term"])

    def names(self, node: str) -> int:
        return int(self._status(node)["registrations"])

    def leader(self, candidates: Iterable[str] = ()) -> str:
        """Waits until one of the candidates (by default, any node) leads."""

        def leaders() -> list[tuple[int, str]]:
            states = {node: self._status(node) for node in candidates or self.nodes}
            return [(s["term"], n) for n, s in states.items() if s["role"] == "leader"]

        return max(wait_for("a leader", leaders))[1]

    @contextlib.contextmanager
    def app(self, program: str, *args: str, **variables: str) -> Iterator[App]:
        argv = [self.settings.program(program), *args]
        env = os.environ | {"RAREGISTRY_ENDPOINTS": self.endpoints} | variables
        with processes.spawn(argv, env=env, stdin=subprocess.PIPE) as process:
            yield App(process)
            if process.returncode is None:
                processes.finish(process)

    @contextlib.contextmanager
    def library_app(self, mode: str, **variables: str) -> Iterator[App]:
        """Runs actor_app on a shared library: a baseline's own, if it has one."""
        library = (self._released_library or self.settings.library).resolve()
        with contextlib.suppress(FileExistsError):
            (self.directory / SONAME).symlink_to(library)
        variables["LD_LIBRARY_PATH"] = str(self.directory)
        with self.app("shared_actor_app", mode, **variables) as app:
            app.check_library(library)
            yield app

    def fleet_app(self) -> contextlib.AbstractContextManager[App]:
        return self.library_app("services")

    def start_missing(self) -> None:
        missing = [node for node in self.initial_members if node not in self.nodes]
        for process in [self.launch(node) for node in missing]:
            process.await_ready()

    def _loadgen(self, load: Load, **overrides: object) -> list[str]:
        flags: dict[str, object] = {
            "endpoints": self.endpoints,
            "registry": REGISTRY,
            "op": load.operation,
            "clients": load.connections,
            "in_flight": load.in_flight,
            "value_bytes": VALUE_BYTES,
            "keys": self.settings.keys,
            "duration": milliseconds(self.settings.seconds),
            "warmup": milliseconds(self.settings.warmup),
            "timeout": "60s",
        }
        flags |= overrides
        words = [f"--{name}={value}" for name, value in flags.items()]
        return [self.settings.program("loadgen"), "--json", *words]

    def measure(self, load: Load, settle: bool = True, **flags: object) -> Sample:
        if self.settings.smoke:
            # On a busy machine, a short interval might contain no response at all.
            requests = 100 if "rate" in flags else 100 + 20 * load.in_flight
            flags.setdefault("count", requests)
        argv = self._loadgen(load, **flags)
        output, readings = cpu.run(self.pids, *argv, **self.client_env)
        if settle:
            processes.settle(self.pids)
        return parsing.load_result(output).with_cost(readings)

    def rate(self, load: Load) -> Callable[[], float]:
        """Returns a candidate for `stats.alternate`."""
        return lambda: self.measure(load).rate

    @contextlib.contextmanager
    def writing(self, load: Load, **flags: object) -> Iterator[Callable[[], Sample]]:
        """Measures writes until the yielded function is called."""

        def stop(process: subprocess.Popen[str], meter: cpu.Meter) -> Sample:
            readings = meter.read()
            process.send_signal(signal.SIGINT)
            return parsing.load_result(processes.finish(process)).with_cost(readings)

        leader = self.roles()[0]
        self.wait_for_imported_names(leader)
        limit = milliseconds(processes.TIMEOUT_SECONDS)
        with processes.spawn(self._loadgen(load, duration=limit, **flags)) as process:
            meter = cpu.Meter(self.pids, process.pid)
            wait_for(
                "the first write",
                lambda: process.poll() or self.names(leader) > self.imported,
            )
            if process.returncode:
                processes.finish(process)
            time.sleep(self.settings.warmup)
            meter.read()
            if self.settings.smoke:
                names = self.names(leader) + load.connections
                wait_for("a measured write", lambda: self.names(leader) > names)
            yield functools.partial(stop, process, meter)
        processes.settle(self.pids)

    def measure_http(self, load: Load) -> Sample:
        """Lookups read the imported names. wrk runs for whole seconds only."""
        leader = self.roles()[0]
        session = os.urandom(8).hex()
        self.ask("PUT", f"sessions/{session}?ttl=3600s", node=leader)
        output, readings = cpu.run(
            self.pids,
            processes.find_tool("wrk", "benchmark"),
            *("--threads=1", f"--connections={load.connections}", "--timeout=60s"),
            f"--duration={math.ceil(self.settings.seconds)}s",
            f"--script={SOURCES / 'http_load.lua'}",
            f"http://127.0.0.1:{self.http[leader]}/v1/names/{REGISTRY}/",
            *(load.operation, str(self.imported), session, str(VALUE_BYTES)),
        )
        self.ask("DELETE", f"sessions/{session}", node=leader)
        processes.settle(self.pids)
        return parsing.load_result(output).with_cost(readings)

    def wait_for_imported_names(self, node: str) -> None:
        wait_for(
            f"node {node} to hold {self.imported:,} names",
            lambda: self.names(node) == self.imported,
        )

    def _time_ctl(self, *args: str) -> float:
        start = time.monotonic()
        run(self.registryctl, f"--endpoints={self.endpoints}", "--timeout=120s", *args)
        return time.monotonic() - start

    def import_names(self, count: int) -> float:
        """Returns the seconds that it took, as do `backup` and `restart`."""
        path = self.directory / "names.jsonl"
        # The keys are as long as loadgen's. http_load.lua uses the same format.
        line = f'{{"registry":"{REGISTRY}","key":"service-%016d",'
        line += f'"value":"{"v" * VALUE_BYTES}"}}\n'
        with path.open("w") as file:
            file.writelines(line % (self.imported + n) for n in range(count))
            file.flush()
            os.fdatasync(file)
        seconds = self._time_ctl("import", str(path))
        path.unlink()
        self.imported += count
        for node in self.nodes:
            self.wait_for_imported_names(node)
        processes.settle(self.pids)
        return seconds

    def backup(self) -> float:
        # After any write, the node cannot reuse its last snapshot.
        self.ctl("create", REGISTRY, "--kind=unique")
        path = self.directory / "names.backup"
        seconds = self._time_ctl("backup", str(path))
        path.unlink()
        return seconds

    def restart(self, node: str) -> float:
        """Counts from the start of the process until it has applied the Raft log."""
        applied = self.applied(node)
        self.end(node, signal.SIGTERM)
        start = time.monotonic()
        self.start(node, self.registryd)
        wait_for(
            f"node {node} to apply its Raft log",
            lambda: self.applied(node) >= applied,
        )
        seconds = time.monotonic() - start
        self.wait_for_imported_names(node)
        processes.settle(self.pids)
        return seconds
