"""What the tests of the Python package share. The README lists their environment."""

import os
import subprocess
import sys
import unittest
from typing import Any
from unittest import mock

import raregistry
from cluster import TIMEOUT, Cluster
from proxy import Filter, Proxy

PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(raregistry.__file__)))
# A test with this decorator can end a session by closing a proxy's connections.
EARLY_RELEASE = mock.patch.dict(os.environ, RAREGISTRY_NAME_RELEASE="early")


def start_cluster(more: str = "") -> Cluster:
    return Cluster(os.environ["REGISTRYD"], os.environ["REGISTRYCTL"], more)


def endpoints_of(cluster: Cluster, first: str = "1") -> str:
    nodes = sorted(cluster.http, key=lambda node: node != first)
    return ",".join(f"127.0.0.1:{cluster.http[node]}" for node in nodes)


class ClusterTest(unittest.TestCase):
    """The tests of a class share one cluster, and each has its own registry."""

    cluster: Cluster
    endpoints: str
    python = sys.executable  # for `program` and `output`

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = start_cluster()
        cls.addClassCleanup(cls.cluster.close)
        cls.endpoints = endpoints_of(cls.cluster)

    @property
    def registry(self) -> str:
        return self.id().rpartition(".")[2]

    def client(self, endpoints: str = "", **options: Any) -> raregistry.Client:
        options = {"timeout": TIMEOUT, "lease": 10 * TIMEOUT, **options}
        client = raregistry.Client(endpoints or self.endpoints, **options)
        self.addCleanup(client.close)
        return client

    def names(self, endpoints: str = "", **options: Any) -> raregistry.Registry:
        """This test's registry, through a new client."""
        return self.client(endpoints, **options).unique(self.registry)

    def proxy(self, requests: Filter = bytes, responses: Filter = bytes) -> Proxy:
        proxy = Proxy(self.cluster.http["1"], requests, responses)
        self.addCleanup(proxy.close)
        return proxy

    def queue(self, key: str) -> Any:
        return self.cluster.get(f"/v1/queue/{self.registry}/{key}")["waiting"]

    def await_free(self, key: str) -> None:
        path = f"/v1/names/{self.registry}/{key}?gone&wait={TIMEOUT}s"
        self.assertEqual(self.cluster.get(path)["registrations"], [])

    def program(self, source: str, **environment: str) -> "subprocess.Popen[str]":
        """Starts Python. The program finds this test's registry in `sys.argv[1]`."""
        usual = {"PYTHONPATH": PACKAGE, "RAREGISTRY_HTTP": self.endpoints}
        process = subprocess.Popen(
            [self.python, "-B", "-u", "-c", source, self.registry],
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
        printed = process.communicate(timeout=TIMEOUT)[0]
        self.assertEqual(process.returncode, 0, printed)
        return printed
