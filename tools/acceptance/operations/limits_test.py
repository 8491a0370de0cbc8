"""The bounds of a node's memory, its connections and the log for a slow follower.

Arguments: the paths of registryd and registryctl.
"""

import pathlib
import re
import resource
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest

import skip
from authority import Authority
from cluster import Cluster, until
from ports import free_ports
from proxy import Proxy

REGISTRYD, REGISTRYCTL = sys.argv[1:3]
VALUE_BYTES = 60_000
LENGTH = slice(0, 4)  # in the header of a frame
# A busy machine must not cause an election, which would restart the transfer.
SLOW_ELECTIONS = "election_ms = 1000\n"


class HeldLink(Proxy):
    """Forwards 1 MB to its target, and the rest after `release`."""

    def __init__(self, port, target):
        self.holding = threading.Event()
        self.release = threading.Event()
        super().__init__(target, listen=("127.0.0.1", port))

    def close(self):
        self.release.set()
        super().close()

    def chunks(self, source):
        """Yields whole frames, because a node gives up on a frame that stalls."""
        copied = 0
        with source.makefile("rb") as stream:
            while header := stream.read(16):
                frame = header + stream.read(int.from_bytes(header[LENGTH], "little"))
                copied += len(frame)
                if copied > 1_000_000:
                    self.holding.set()
                    self.release.wait()
                yield frame


class LimitsTest(unittest.TestCase):
    def start(self, settings):
        self.cluster = Cluster(REGISTRYD, REGISTRYCTL, settings)
        self.addCleanup(self.cluster.close)
        self.leader = self.cluster.roles()[0]
        self.writes = 0

    def write(self, method, key):
        self.writes += 1
        path = f"names/r/{key}?session=limits-test"
        if method == "PUT":
            path += "&ttl=600s&create=unique"
        value = str(self.writes).ljust(VALUE_BYTES, "v")
        status, body = self.cluster.ask(method, path, value, node=self.leader)
        self.assertEqual(status, 200, body)

    def test_rewriting_one_name_stays_within_the_memory_limit(self):
        limit_mib = 96
        self.start(f"memory_mib = {limit_mib}\n")
        self.write("PUT", "one")
        # Each change has the old and the new value: 114 MiB in all.
        for _ in range(1000):
            self.write("POST", "one")
        for node in self.cluster.nodes.values():
            proc = pathlib.Path(f"/proc/{node.process.pid}")
            if re.search(rb"__[at]san_init", (proc / "exe").read_bytes()):
                skip.because("a sanitizer multiplies the memory")
            peak_kib = re.search(r"VmHWM:\s*(\d+)", (proc / "status").read_text())[1]
            self.assertLess(int(peak_kib) / 1024, limit_mib)

    def counter(self, node, name):
        self.cluster.endpoints = f"127.0.0.1:{self.cluster.clients[node]}"
        # The exit code is 1 while a voter is behind.
        command = self.cluster.ctl_command("status", "--output=json")
        status = subprocess.run(command, capture_output=True, text=True).stdout
        return int(re.search(f'"{name}":(\\d+)', status)[1])

    def catch_up_slowly(self, settings):
        """Writes 12 MB while a snapshot is sent; returns the receiving node."""
        settings += "snapshot_mib = 1\n"
        self.start(settings)
        cluster = self.cluster
        slow = cluster.roles()[-1]
        cluster.end(slow)
        for key in range(100):
            self.write("PUT", key)
        [port] = free_ports(1)
        cluster.configure(slow, f"{settings}peer_listen = 127.0.0.1:{port}\n")
        cluster.start(slow)
        link = HeldLink(cluster.peers[slow], port)
        self.addCleanup(link.close)
        until(link.holding.is_set)
        for _ in range(100):
            self.write("POST", 0)
        snapshots = self.counter(self.leader, "snapshots_taken")
        for _ in range(100):
            self.write("POST", 0)
        # The leader judges the backlog when it completes a snapshot. The second of
        # these snapshots includes at least the first 6 MB.
        until(lambda: self.counter(self.leader, "snapshots_taken") >= snapshots + 2)
        link.release.set()
        # Metrics are up to a second old. Those with this revision are new enough.
        self.write("POST", 0)
        revision = cluster.get("/v1/names/r?count", self.leader)["revision"]
        for node in slow, self.leader:
            until(lambda: cluster.metrics(node).get("applied_index", 0) >= revision)
        return slow

    def test_a_slow_follower_needs_only_one_snapshot(self):
        slow = self.catch_up_slowly(SLOW_ELECTIONS + "memory_mib = 84\n")
        self.assertEqual(self.counter(slow, "snapshots_installed"), 1)
        metrics = self.cluster.metrics(self.leader)
        self.assertEqual(metrics["catch_ups_abandoned_total"], 0)


class ConnectionsTest(unittest.TestCase):
    # The hello of a client that states no role, as before release 1.5.
    HELLO = bytes.fromhex("09000000 af96d80f 0100 0000 00000000 0d52415247 1001 1803")

    def start(self, settings):
        self.cluster = Cluster(REGISTRYD, REGISTRYCTL, settings, size=1)
        self.addCleanup(self.cluster.close)

    def is_accepted(self):
        host, port = self.cluster.endpoints.rsplit(":", 1)
        connection = self.enterContext(socket.create_connection((host, int(port))))
        connection.sendall(self.HELLO)
        return bool(connection.recv(1))

    def test_a_node_accepts_12000_connections(self):
        _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        skip.require(hard >= 13_000, "a limit of 13,000 file descriptors")
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.start("memory_mib = 4096\n")
        self.assertTrue(all(self.is_accepted() for _ in range(12_000)))

    def test_more_tls_connections_than_fit_are_reported(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        tls = Authority(directory, "ca").issue("node")
        self.start(f"memory_mib = 32\nrecorder_mib = 0\nclient_tls = {tls}\n")
        context = ssl.create_default_context(cafile=tls / "ca.crt")
        for _ in range(130):
            link = socket.create_connection(("127.0.0.1", self.cluster.clients["1"]))
            link = context.wrap_socket(link, server_hostname="127.0.0.1")
            self.enterContext(link).sendall(self.HELLO)
        line = self.cluster.nodes["1"].await_log("TLS connections are open")
        self.assertIn("32 MiB leaves room for only 128", line)

    def test_a_full_node_names_its_limit_and_admits_operators(self):
        self.start("max_connections = 5\n")
        self.assertLessEqual(len(list(iter(self.is_accepted, False))), 5)
        self.cluster.ctl("create", "locks", "--kind=unique")
        self.cluster.ctl("status")
        refusal = self.cluster.ctl("--timeout=500ms", "watch", "locks", code=3)
        self.assertIn("max_connections is 5", refusal)
        line = self.cluster.nodes["1"].await_log("refusing new connections")
        self.assertIn("max_connections is 5", line)
        self.assertNotIn("ulimit", line)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
