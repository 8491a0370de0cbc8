"""A fixture of machines that share one configuration file and can lose their disks."""

import contextlib
import http.client
import itertools
import json
import shutil
import subprocess
import threading
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from cluster import TIMEOUT, REGISTRYCTL, REGISTRYD, Cluster, Node, config_text, until

APP = "tools/acceptance/member/app"


class Machines(unittest.TestCase):
    """Machines 1 to 5 run `registryd`, or an application if `embedded` is set."""

    embedded = False

    def setUp(self) -> None:
        self.cluster = Cluster(size=5, start=False, ctl_timeout=TIMEOUT)
        self.addCleanup(self.cluster.close)
        self.root, self.running = self.cluster.directory, self.cluster.nodes
        self.acknowledged: list[str] = []
        self.keys = (f"key{n}" for n in itertools.count())
        self.addCleanup(lambda: self.kill(*self.running))
        self.configure()

    def configure(self, size: int = 3, **settings: object) -> None:
        settings = {
            "cluster": self.cluster.entries("12345"[:size]),
            "cluster_token": "t",
            "founding_wait_ms": 0,
            "recorder_mib": 0,
            "log_level": "info",
            "rejoin": "auto",
            "rejoin_after_ms": 0,
            **settings,
        }
        (self.root / "shared.conf").write_text(config_text(settings))

    def http_address(self, node: str) -> str:
        return f"127.0.0.1:{self.cluster.http[node]}"

    def environment(self, node: str, **settings: object) -> dict[str, str]:
        settings |= {
            "config": self.root / "shared.conf",
            "node": node,
            "data_dir": self.root / f"n{node}",
            "http_listen": self.http_address(node),
        }
        return {f"RAREGISTRY_{key.upper()}": str(v) for key, v in settings.items()}

    def start(self, *nodes: str, **settings: object) -> None:
        for node in nodes:
            with open(self.root / f"n{node}.log", "w", encoding="utf-8") as log:
                self.running[node] = Node(
                    APP if self.embedded else REGISTRYD,
                    config=None,
                    env=self.environment(node, **settings),
                    stdin=subprocess.PIPE,
                    stdout=log,
                    stderr=log,
                )
            if self.embedded:
                print("member", file=self.running[node].process.stdin, flush=True)

    def kill(self, *nodes: str) -> None:
        for node in nodes:
            self.running[node].process.kill()
        for node in nodes:
            self.cluster.end(node)
            print(f"--- Output of node {node} in {self.id()}\n{self.output(node)}")

    def lose_disks(self, *nodes: str) -> None:
        self.kill(*nodes)
        for node in nodes:
            shutil.rmtree(self.root / f"n{node}")

    def output(self, node: str) -> str:
        return (self.root / f"n{node}.log").read_text()

    def await_output(self, node: str, words: str) -> None:
        process = self.running[node].process
        until(lambda: words in self.output(node) or process.poll() is not None)
        self.assertIn(words, self.output(node))

    def registryd(self, node: str, *words: str, code: int = 0) -> str:
        run = subprocess.run(
            [REGISTRYD, *words],
            env=self.environment(node),
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
        )
        self.assertEqual(run.returncode, code, run.stderr)
        return run.stdout + run.stderr

    def ctl(self, *words: str) -> str:
        self.cluster.endpoints = self.cluster.endpoints_of(self.running)
        return self.cluster.ctl(*words)

    def first_node_ctl(self, *words: object) -> list[object]:
        """Returns a command line of registryctl that contacts only node 1."""
        return [REGISTRYCTL, f"--endpoints={self.cluster.endpoints_of('1')}", *words]

    def request(self, node: str, method: str, path: str) -> bytes | None:
        """Returns the body of a successful response."""
        link = http.client.HTTPConnection(self.http_address(node), timeout=TIMEOUT)
        failures = (OSError, http.client.HTTPException)
        with contextlib.closing(link), contextlib.suppress(*failures):
            link.request(method, path)
            response = link.getresponse()
            if response.status < 300:
                return response.read()
        return None

    def status(self, node: str) -> Any:
        return json.loads(until(lambda: self.request(node, "GET", "/v1/status")))

    def has_voters(self, node: str, *names: str) -> bool:
        """Whether the node's membership consists of exactly these voters."""
        members = self.status(node)["members"]
        found = [(m["node"], m["before"], m["after"]) for m in members]
        return found == [(name, "voter", "voter") for name in names]

    def await_voters(self, *names: str) -> None:
        for name in names:
            node = name[1]
            until(lambda: self.has_voters(node, *names))
            until(lambda: self.request(node, "GET", "/readyz") is not None)

    def create_cluster(self, **settings: object) -> None:
        self.start("1", "2", "3", **settings)
        self.await_voters("n1", "n2", "n3")
        until(lambda: all(self.status(n)["version"] >= 4 for n in self.running))
        self.ctl("create", "r", "--kind=unique")
        until(lambda: self.write("1"))

    def write(self, node: str) -> bool:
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
            nodes = itertools.cycle("123")
            while not stop.wait(0.005):
                self.write(next(nodes))

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(run)
            try:
                yield
            finally:
                stop.set()
            writer.result()

    def assert_writes_survive(self, node: str) -> None:
        for key in self.acknowledged:
            until(lambda: self.request(node, "GET", f"/v1/metadata/r/{key}"))
