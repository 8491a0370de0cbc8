"""A test case whose tests share one cluster, each with a registry of its own.

The first two arguments of the test program are registryd and registryctl.
"""

import http.client
import json
import socket
import sys
import unittest
import uuid
from typing import Any

from cluster import TIMEOUT, Cluster, until


class HttpCase(unittest.TestCase):
    CONFIGURATION = ""
    VERSION = 6
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(sys.argv[1], sys.argv[2], cls.CONFIGURATION)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.ctl("create", "first", "--kind=unique")

    def await_version(self) -> None:
        """Waits until every node has applied cluster version VERSION."""

        def versions() -> set[Any]:
            return {self.cluster.metrics(n).get("cluster_version") for n in "123"}

        until(lambda: versions() == {self.VERSION})

    def setUp(self) -> None:
        self.registry = self.new_registry("unique")
        self.name = f"names/{self.registry}/k"

    def new_registry(self, kind: str) -> str:
        name = uuid.uuid4().hex
        self.ok("PUT", f"registries/{name}?kind={kind}")
        return name

    def new_session(self) -> str:
        name = f"session-{uuid.uuid4().hex}"
        self.ok("PUT", f"sessions/{name}?ttl=10m")
        return name

    def ok(self, *request: str, **options: str) -> Any:
        """The JSON of a response that must have the status 200."""
        status, body = self.cluster.ask(*request, **options)
        self.assertEqual(status, 200, (request[:2], body))
        return body

    def refused(self, status: int, error: str, *request: str, **options: str) -> Any:
        actual, body = self.cluster.ask(*request, **options)
        self.assertEqual((actual, body.get("error")), (status, error), (request, body))
        return body

    def holders(self, name: str = "") -> list[Any]:
        """The registrations of a name; by default, of `self.name`."""
        return list(self.ok("GET", f"{name or self.name}?gone")["registrations"])

    def await_free(self) -> None:
        free = self.ok("GET", f"{self.name}?gone&wait=50s")
        self.assertEqual(free["registrations"], [])

    def start(self, *request: str, **options: str) -> http.client.HTTPConnection:
        """Sends a request, and does not wait for the response."""
        connection = self.cluster.send(*request, **options)
        self.addCleanup(connection.close)
        return connection

    def finish(self, connection: http.client.HTTPConnection) -> tuple[int, Any]:
        with connection.getresponse() as response:
            return response.status, json.load(response)

    def connect(self) -> socket.socket:
        address = ("localhost", self.cluster.http["1"])
        connection = socket.create_connection(address, TIMEOUT)
        self.addCleanup(connection.close)
        return connection


def main() -> None:
    """Runs all tests, or those that the arguments after `--` name."""
    first = sys.argv.index("--") + 1 if "--" in sys.argv else len(sys.argv)
    unittest.main(argv=sys.argv[:1] + sys.argv[first:])
