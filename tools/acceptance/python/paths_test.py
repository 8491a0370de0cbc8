"""Neither a wrong address nor a restarting proxy gives a name a second holder."""

import os
import socket
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import raregistry
from cluster import TIMEOUT, Cluster, until
from reverse_proxy import ReverseProxy
from support import ClusterTest, endpoints_of

HAPROXY = """
listen raregistry
    bind :7280
    mode tcp
    option tcplog
    server n1 10.0.0.1:7280
"""
HOLDER = """
import sys, raregistry
print(bool(raregistry.Client(lease=600).unique(sys.argv[1]).hold("web")))
sys.stdin.read()
"""


class PathsTest(ClusterTest):
    wrong: str  # the address of another cluster with the same token

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        other = Cluster(os.environ["REGISTRYD"], os.environ["REGISTRYCTL"], size=1)
        cls.addClassCleanup(other.close)
        other.ctl("create", "other", "--kind=unique")
        cls.wrong = endpoints_of(other)
        for cluster in (cls.cluster, other):
            for node in cluster.nodes:
                until(lambda: cluster.metrics(node).get("has_leader"))

    def silent_address(self) -> str:
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)
        return f"127.0.0.1:{listener.getsockname()[1]}"

    def test_a_wrong_first_address_does_not_grant_a_held_lock(self) -> None:
        self.assertTrue(self.names().lock("job"))
        with self.assertLogs("raregistry") as logs:
            names = self.names(f"{self.wrong},{self.wrong},{self.endpoints}")
            self.assertFalse(names.lock("job", timeout=0))
            until(lambda: logs.output)
        (warning,) = logs.output
        self.assertIn(f"{self.wrong} belongs to another", warning)

    def test_a_tie_names_both_clusters(self) -> None:
        right = self.endpoints.partition(",")[0]
        names = self.names(f"{self.wrong},{right}", timeout=1)
        both = f"founding ID .* at {self.wrong} and founding ID .* at {right};"
        self.assertRaisesRegex(raregistry.Unavailable, both, names.lock, "job")

    def test_a_silent_address_gets_no_request_for_a_name(self) -> None:
        """Such a request would be overdue only after a quarter of the timeout."""
        endpoints = f"{self.silent_address()},{self.endpoints.partition(',')[0]}"
        held = self.names(endpoints, timeout=10 * TIMEOUT).begin_hold("web")
        self.assertTrue(held.wait_held(TIMEOUT))

    def assert_outlives(self, endpoint: str, restart: Callable[[], None]) -> None:
        held = self.names(endpoint).hold("web", "before")
        token, rivals = held.token, self.names()
        with ThreadPoolExecutor(2) as threads:
            lost = threads.submit(held.wait_lost, TIMEOUT)
            rival = threads.submit(rivals.lock, "web", timeout=TIMEOUT)
            until(lambda: self.queue("web"))
            restart()
            held.update("after")
            found = rivals.lookup("web")
            self.assertEqual((found.token, found.value), (token, "after"))
            self.assertFalse(lost.done() or rival.done())
            held.release()
            self.assertTrue(rival.result())

    def test_a_hold_outlives_the_connections_of_a_relay(self) -> None:
        proxy = self.proxy()
        self.assert_outlives(proxy.endpoint, proxy.close_connections)

    def test_a_hold_outlives_a_restart_of_haproxy(self) -> None:
        proxy = ReverseProxy("haproxy", HAPROXY, [self.cluster.http["1"]])
        self.addCleanup(proxy.close)

        def restart() -> None:
            proxy.stop()
            proxy.start()

        self.assert_outlives(proxy.address(), restart)

    def test_a_normal_exit_releases_the_name_through_a_relay(self) -> None:
        holder = self.program(HOLDER, RAREGISTRY_HTTP=self.proxy().endpoint)
        self.assertEqual(holder.communicate(timeout=TIMEOUT)[0], "True\n")
        self.await_free("web")

    def test_a_kill_releases_the_name_on_a_direct_path_or_on_request(self) -> None:
        relay = self.proxy().endpoint
        for more in ({}, dict(RAREGISTRY_HTTP=relay, RAREGISTRY_NAME_RELEASE="early")):
            holder = self.program(HOLDER, **more)
            assert holder.stdout is not None
            self.assertEqual(holder.stdout.readline(), "True\n")
            holder.kill()
            self.await_free("web")


if __name__ == "__main__":
    unittest.main()
