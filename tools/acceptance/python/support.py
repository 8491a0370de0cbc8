"""What the tests of the Python package share. The README lists their environment."""

import contextlib
import os
import socket
import subprocess
import sys
import threading
import unittest
from typing import Any, Callable, Optional

import skip
import raregistry
from cluster import PATIENCE, Cluster, until

Filter = Callable[[bytes], bytes]
PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(raregistry.__file__)))


def start_cluster(more: str = "") -> Cluster:
    if "released" in os.environ["REGISTRYD"]:
        skip.release(os.environ["REGISTRYD"])
    cluster = Cluster(os.environ["REGISTRYD"], os.environ["REGISTRYCTL"], more)
    # A client of a new cluster would otherwise start below the final cluster version.
    try:
        version = int(os.environ["CLUSTER_VERSION"])
        for node in cluster.nodes:
            until(lambda: cluster.get("/v1/status", node).get("version", 0) >= version)
    except BaseException:
        cluster.close()
        raise
    return cluster


def endpoints_of(cluster: Cluster, first: str = "1") -> str:
    nodes = sorted(cluster.http, key=lambda node: node != first)
    return ",".join(f"127.0.0.1:{cluster.http[node]}" for node in nodes)


class ClusterTest(unittest.TestCase):
    """The tests of a class share one cluster, and each has its own registry."""

    cluster: Cluster
    endpoints: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = start_cluster()
        cls.addClassCleanup(cls.cluster.close)
        cls.endpoints = endpoints_of(cls.cluster)

    @property
    def registry(self) -> str:
        return self.id().rpartition(".")[2]

    def client(self, endpoints: str = "", **options: Any) -> raregistry.Client:
        options = {"timeout": PATIENCE, "lease": 10 * PATIENCE, **options}
        client = raregistry.Client(endpoints or self.endpoints, **options)
        self.addCleanup(client.close)
        return client

    def names(self, endpoints: str = "", **options: Any) -> raregistry.Registry:
        """This test's registry, through a new client."""
        return self.client(endpoints, **options).unique(self.registry)

    def proxy(self, **filters: Filter) -> "Proxy":
        proxy = Proxy(self.cluster.http["1"], **filters)
        self.addCleanup(proxy.close)
        return proxy

    def queue(self, key: str) -> Any:
        return self.cluster.get(f"/v1/queue/{self.registry}/{key}")["waiting"]

    def await_free(self, key: str) -> None:
        path = f"/v1/names/{self.registry}/{key}?gone&wait={PATIENCE}s"
        self.assertEqual(self.cluster.get(path)["registrations"], [])

    def program(self, source: str, **environment: str) -> "subprocess.Popen[str]":
        """Starts Python. The program finds this test's registry in `sys.argv[1]`."""
        usual = {"PYTHONPATH": PACKAGE, "RAREGISTRY_HTTP": self.endpoints}
        process = subprocess.Popen(
            [sys.executable, "-B", "-u", "-c", source, self.registry],
            env=usual | environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def output(self, source: str, **environment: str) -> str:
        """Runs a program to its end, which must be a successful one."""
        process = self.program(source, **environment)
        printed = process.communicate(timeout=PATIENCE)[0]
        self.assertEqual(process.returncode, 0, printed)
        return printed


class Proxy:
    """Forwards connections to a port. The filters may delay or replace the bytes."""

    def __init__(
        self,
        port: int,
        requests: Optional[Filter] = None,
        responses: Optional[Filter] = None,
    ) -> None:
        self._port = port
        self._filters = (requests or bytes, responses or bytes)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets: list[socket.socket] = []
        self.endpoint = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def close_connections(self) -> None:
        """Both sides of each connection see an orderly end."""
        while self._sockets:
            _shut(self._sockets.pop())

    def close(self) -> None:
        _shut(self._listener)
        self.close_connections()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                node = socket.create_connection(("127.0.0.1", self._port))
                self._sockets += [client, node]
                for ends in zip((client, node), (node, client), self._filters):
                    threading.Thread(target=_forward, args=ends, daemon=True).start()


def _forward(source: socket.socket, target: socket.socket, change: Filter) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(change(data))
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def _shut(link: socket.socket) -> None:
    with contextlib.suppress(OSError):
        link.shutdown(socket.SHUT_RDWR)
    link.close()
