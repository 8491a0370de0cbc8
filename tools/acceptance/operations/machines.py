"""A fixture of machines that share one configuration file and can lose their disks."""

import contextlib
import http.client
import itertools
import json
import pathlib
import shutil
import subprocess
import tempfile
import threading
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from cluster import PATIENCE, free_ports, until

REGISTRYD, REGISTRYCTL = "tools/registryd", "tools/registryctl"
APP = "tools/acceptance/member/app"


class Machines(unittest.TestCase):
    """Machines 1 to 5 run `registryd`, or an application if `embedded` is set."""

    embedded = False

    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        ports = free_ports(15)
        self.peer, self.client, self.http = (
            {n: f"127.0.0.1:{ports.pop()}" for n in range(1, 6)} for _ in range(3)
        )
        self.running: dict[int, subprocess.Popen[str]] = {}
        self.acknowledged: list[str] = []
        self.keys = (f"key{n}" for n in itertools.count())
        self.addCleanup(lambda: self.kill(*self.running))
        self.configure()

    def entry(self, node: int, suffix: str = "") -> str:
        return f"{node}{suffix}={self.peer[node]}/{self.client[node]}"

    def configure(self, size: int = 3, **settings: object) -> None:
        settings = {
            "cluster": ",".join(self.entry(n + 1) for n in range(size)),
            "cluster_token": "t",
            "founding_wait_ms": 0,
            "recorder_mib": 0,
            "log_level": "info",
            "rejoin": "auto",
            "rejoin_after_ms": 0,
            **settings,
        }
        lines = (f"{key} = {value}\n" for key, value in settings.items())
        (self.root / "shared.conf").write_text("".join(lines))

    def environment(self, node: int, **settings: object) -> dict[str, str]:
        settings |= {
            "config": self.root / "shared.conf",
            "node": node,
            "data_dir": self.root / f"n{node}",
            "http_listen": self.http[node],
        }
        return {f"RAREGISTRY_{key.upper()}": str(v) for key, v in settings.items()}

    def start(self, *nodes: int, **settings: object) -> None:
        for node in nodes:
            with open(self.root / f"n{node}.log", "w", encoding="utf-8") as log:
                self.running[node] = subprocess.Popen(
                    [APP if self.embedded else REGISTRYD],
                    env=self.environment(node, **settings),
                    stdin=subprocess.PIPE,
                    stdout=log,
                    stderr=log,
                    text=True,
                )
            if self.embedded:
                print("member", file=self.running[node].stdin, flush=True)

    def kill(self, *nodes: int) -> None:
        for node in nodes:
            self.running[node].kill()
        for node in nodes:
            self.running.pop(node).communicate()
            print(f"--- Output of node {node} in {self.id()}\n{self.output(node)}")

    def lose_disks(self, *nodes: int) -> None:
        self.kill(*nodes)
        for node in nodes:
            shutil.rmtree(self.root / f"n{node}")

    def output(self, node: int) -> str:
        return (self.root / f"n{node}.log").read_text()

    def await_output(self, node: int, words: str) -> None:
        process = self.running[node]
        until(lambda: words in self.output(node) or process.poll() is not None)
        self.assertIn(words, self.output(node))

    def registryd(self, node: int, *words: str, code: int = 0) -> str:
        run = subprocess.run(
            [REGISTRYD, *words],
            env=self.environment(node),
            capture_output=True,
            text=True,
            timeout=PATIENCE,
        )
        self.assertEqual(run.returncode, code, run.stderr)
        return run.stdout + run.stderr

    def ctl(self, *words: str) -> str:
        endpoints = ",".join(self.client[node] for node in self.running)
        flags = [f"--endpoints={endpoints}", f"--timeout={PATIENCE}s"]
        return subprocess.check_output([REGISTRYCTL, *flags, *words], text=True)

    def request(self, node: int, method: str, path: str) -> bytes | None:
        """Returns the body of a successful response."""
        link = http.client.HTTPConnection(self.http[node], timeout=PATIENCE)
        failures = (OSError, http.client.HTTPException)
        with contextlib.closing(link), contextlib.suppress(*failures):
            link.request(method, path)
            response = link.getresponse()
            if response.status < 300:
                return response.read()
        return None

    def status(self, node: int) -> Any:
        return json.loads(until(lambda: self.request(node, "GET", "/v1/status")))

    def has_voters(self, node: int, *names: str) -> bool:
        """Whether the node's membership consists of exactly these voters."""
        members = self.status(node)["members"]
        found = [(m["node"], m["before"], m["after"]) for m in members]
        return found == [(name, "voter", "voter") for name in names]

    def await_voters(self, *names: str) -> None:
        for name in names:
            node = int(name[1])
            until(lambda: self.has_voters(node, *names))
            until(lambda: self.request(node, "GET", "/readyz") is not None)

    def create_cluster(self, **settings: object) -> None:
        self.start(1, 2, 3, **settings)
        self.await_voters("n1", "n2", "n3")
        until(lambda: all(self.status(n)["version"] >= 4 for n in self.running))
        self.ctl("create", "r", "--kind=unique")
        until(lambda: self.write(1))

    def write(self, node: int) -> bool:
        key = next(self.keys)
        if self.request(node, "PUT", f"/v1/metadata/r/{key}") is None:
            return False
        self.acknowledged.append(key)
        return True

    @contextlib.contextmanager
    def load(self) -> Iterator[None]:
        """Writes through the first three nodes in turn."""
        stop = threading.Event()

        def run() -> None:
            nodes = itertools.cycle((1, 2, 3))
            while not stop.wait(0.005):
                self.write(next(nodes))

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(run)
            try:
                yield
            finally:
                stop.set()
            writer.result()

    def assert_writes_survive(self, node: int) -> None:
        for key in self.acknowledged:
            until(lambda: self.request(node, "GET", f"/v1/metadata/r/{key}"))
