"""What /readyz, `registryctl health` and /metrics report about unhealthy nodes."""

import contextlib
import http.client
import json
import os
import signal
import subprocess
import sys
import threading
import unittest

from cluster import TIMEOUT, Cluster, freeze, until
from ports import free_ports
from proxy import Proxy

REGISTRYD, REGISTRYCTL = map(os.path.abspath, sys.argv[1:3])
NAMES = 3000


class SlowLink(Proxy):
    """Forwards about 800 kB/s until `fast` is set."""

    def __init__(self, port, target):
        self.fast = threading.Event()
        self.forwarded = 0
        super().__init__(target, listen=("127.0.0.1", port))

    def chunks(self, source):
        while data := source.recv(16384):
            yield data
            self.forwarded += len(data)
            self.fast.wait(len(data) / 800e3)


class HealthTest(unittest.TestCase):
    def start(self, more=""):
        self.cluster = Cluster(REGISTRYD, REGISTRYCTL, more)
        self.addCleanup(self.cluster.close)
        until(lambda: all(self.readiness(node) == "ok\n" for node in "123"))

    def readiness(self, node):
        link = http.client.HTTPConnection(
            "localhost", self.cluster.http[node], TIMEOUT
        )
        with contextlib.closing(link):
            link.request("GET", "/readyz")
            response = link.getresponse()
            body = response.read().decode()
        self.assertEqual(response.status, 200 if body == "ok\n" else 503)
        return body

    def health(self, node, timeout):
        endpoint = f"--endpoints=127.0.0.1:{self.cluster.clients[node]}"
        command = [REGISTRYCTL, endpoint, f"--timeout={timeout}", "health"]
        return subprocess.run(command, check=False, capture_output=True).returncode

    def names_at(self, node):
        return self.cluster.get("/v1/status", node)["registrations"]

    def register_names(self, size=1000):
        lines = (
            json.dumps({"registry": "s", "key": f"k{i}", "value": "v" * size})
            for i in range(NAMES)
        )
        self.cluster.ctl("import", "-", "--create=unique", text="\n".join(lines))

    def write_until_log_is_released(self):
        """Snapshots can lag, and a node needs one only once the log is gone."""
        self.register_names(5000)
        statuses = (self.cluster.get("/v1/status", node) for node in "12")
        return all(status["counters"]["log_releases"] for status in statuses)

    def check_return_over_slow_link(self, more, size):
        self.start(more)
        cluster = self.cluster
        cluster.end("3")
        self.register_names(size)
        if more:
            until(self.write_until_log_is_released)
        (port,) = free_ports(1)
        link = SlowLink(cluster.peers["3"], port)
        self.addCleanup(link.close)
        cluster.configure("3", f"{more}peer_listen = 127.0.0.1:{port}\n")
        cluster.start("3")

        def ready():
            is_ready = self.readiness("3") == "ok\n"
            if is_ready:
                self.assertEqual(self.names_at("3"), NAMES)
            return is_ready

        until(lambda: ready() or link.forwarded > 500_000)
        if self.health("3", "1500ms") == 0:
            self.assertGreater(link.forwarded, NAMES * size)
        link.fast.set()
        until(ready)
        self.assertEqual(self.health("3", "30s"), 0)

    def test_a_node_is_ready_only_after_it_has_received_the_log(self):
        self.check_return_over_slow_link("", size=1000)

    def test_a_node_is_ready_only_after_it_has_received_a_snapshot(self):
        self.check_return_over_slow_link("snapshot_mib = 1\n", size=5000)
        counters = self.cluster.get("/v1/status", "3")["counters"]
        self.assertGreater(counters["snapshots_installed"], 0)

    def join(self, node, *flags):
        """Adds a node, and returns its standings when it is first ready."""
        cluster = self.cluster
        cluster.reserve(node)
        member = cluster.entries([node])
        cluster.configure(node, cluster=member, founding_wait_ms=None)
        cluster.format(node, "--join")
        cluster.start(node)
        self.assertNotEqual(self.readiness(node), "ok\n")
        cluster.ctl("member", "add", member, *flags)
        until(lambda: self.readiness(node) == "ok\n")
        status = cluster.get("/v1/status", node)
        self.assertEqual(status["registrations"], NAMES)
        (own,) = (one for one in status["members"] if one["node"] == status["node"])
        return own["before"], own["after"]

    def test_a_new_node_is_ready_when_it_has_its_final_standing(self):
        self.start()
        self.register_names()
        self.assertEqual(self.join("4"), ("voter", "voter"))
        self.assertEqual(self.join("5", "--learner"), ("learner", "learner"))

    def test_a_removed_node_is_not_healthy(self):
        self.start()
        self.cluster.ctl("member", "remove", "3", "--wait")
        until(lambda: "not_a_member" in self.readiness("3"))
        self.assertEqual(self.health("3", "5s"), 1)

    def test_a_hung_voter_lowers_the_quorum_margin(self):
        self.start()
        cluster = self.cluster

        def margins(nodes, leader_only=False):
            reports = [cluster.metrics(node) for node in nodes]
            return [
                (report["quorum_margin"], report["voters_missing"])
                for report in reports
                if report["leader"] or not leader_only
            ]

        until(lambda: margins("123") == [(1, 0)] * 3)
        leader, follower, hung = cluster.roles()
        freeze(cluster.nodes[hung].process)
        until(lambda: margins([leader, follower], leader_only=True) == [(0, 1)])
        cluster.endpoints = cluster.endpoints_of([leader, follower])
        status = cluster.ctl_command("status")
        until(lambda: subprocess.run(status, capture_output=True).returncode == 1)
        output = cluster.run_ctl("status", code=1).stdout.decode()
        self.assertIn(f"n{hung}: the leader cannot reach this voter", output)
        freeze(cluster.nodes[leader].process)
        until(lambda: margins([follower]) == [(-1, 2)])
        self.assertEqual(cluster.metrics(follower)["stuck"], 0)
        alone = f"--endpoints={cluster.endpoints_of([follower])}"
        command = [REGISTRYCTL, alone, "--timeout=1s", "status"]
        result = subprocess.run(command, capture_output=True, text=True)
        self.assertIn(f"n{follower}: this voter knows no leader", result.stdout)
        self.assertEqual(result.returncode, 1)

        for node in (hung, leader):
            cluster.nodes[node].process.send_signal(signal.SIGCONT)
        until(lambda: margins("123") == [(1, 0)] * 3)
        until(lambda: all(self.readiness(node) == "ok\n" for node in "123"))
        until(lambda: subprocess.run(status, capture_output=True).returncode == 0)


class SpacesTest(unittest.TestCase):
    def test_stray_spaces_are_accepted_with_a_warning(self):
        token = {"cluster_token": "a\u00a0b"}
        cluster = Cluster(REGISTRYD, REGISTRYCTL, size=1, settings=token, start=False)
        self.addCleanup(cluster.close)
        cluster.configure("1")
        for command in ("--check", "format"):
            self.assertIn("no-break", cluster.run_registryd("1", command).stderr)
        cluster.start("1").await_log("no-break")
        for name in (" a", "b\u00a0"):
            result = cluster.run_ctl("create", name, "--kind=unique")
            self.assertIn(b"ends with a space", result.stderr)


class PortsTest(unittest.TestCase):
    def test_a_node_serves_at_its_listed_port_beside_a_fixed_one(self):
        """The container image sets `client_listen`, whatever `cluster` says."""
        (fixed,) = free_ports(1)
        settings = f"client_listen = 127.0.0.1:{fixed}\nalso_listen = 127.0.0.1\n"
        cluster = Cluster(REGISTRYD, REGISTRYCTL, settings, size=1)
        self.addCleanup(cluster.close)
        cluster.ctl("create", "r", "--kind=unique")
        self.assertEqual(cluster.ask("GET", "registries")[0], 200)
        cluster.endpoints = f"127.0.0.1:{fixed}"
        cluster.ctl("health", "--member")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
