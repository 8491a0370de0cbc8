"""Every client notices that an address leads to another cluster than before."""

import contextlib
import http.client
import shutil
import subprocess
import unittest

import raregistry
from cluster import TIMEOUT, Cluster, until
from ports import free_ports

FOUNDING = "Raregistry-Founding"


class ClustersTest(unittest.TestCase):
    def cluster(self, value: str, token: str = "t") -> Cluster:
        """Starts a node in which the name r/k has `value`."""
        cluster = Cluster(size=1, settings={"cluster_token": token})
        self.addCleanup(cluster.close)
        self.fill(cluster, value)
        return cluster

    def fill(self, cluster: Cluster, value: str) -> None:
        cluster.ctl("create", "r", "--kind=unique")
        cluster.ctl("register", "r", "k", value, "--ttl=1h")

    def client(self, *clusters: Cluster, **options: float) -> raregistry.Client:
        addresses = ",".join(f"localhost:{one.http['1']}" for one in clusters)
        return self.enterContext(raregistry.Client(addresses, **options))

    def start(self, cluster: Cluster, *words: str) -> subprocess.Popen[str]:
        """Starts registryctl, and waits for its first line."""
        process = subprocess.Popen(
            cluster.ctl_command(*words),
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
        self.enterContext(process)
        self.addCleanup(process.kill)
        assert process.stdout is not None and process.stdout.readline()
        return process

    def assert_fails(self, process: subprocess.Popen[str], cause: str) -> None:
        self.assertIn(cause, process.communicate(timeout=TIMEOUT)[1])
        self.assertNotEqual(process.returncode, 0)

    def lookup(self, port: int, headers: dict[str, str]) -> tuple[int, str, str]:
        """Returns the status, the founding ID and the body."""
        link = http.client.HTTPConnection("localhost", port, TIMEOUT)
        with contextlib.closing(link):
            link.request("GET", "/v1/names/r/k?output=value", headers=headers)
            response = link.getresponse()
            body = response.read().decode().strip()
            return response.status, response.headers[FOUNDING], body

    def test_a_node_relays_only_to_its_own_cluster(self) -> None:
        own = self.cluster("own")
        own.reserve("2", "3")
        own.clients["2"] = self.cluster("foreign", token="other").clients["1"]
        own.clients["3"] = self.cluster("same token").clients["1"]
        founding = self.lookup(own.http["1"], {})[1]
        own.end("1")
        own.configure("1", cluster=own.entries("123"), joiners="2,3")
        own.launch("1")
        # The node knows its IDs while it is still reading its log.
        link = http.client.HTTPConnection("localhost", own.http["1"], TIMEOUT)
        self.addCleanup(link.close)
        while link.sock is None and own.nodes["1"].process.poll() is None:
            with contextlib.suppress(ConnectionRefusedError):
                link.connect()
        link.request("GET", "/livez")
        self.assertEqual(link.getresponse().headers[FOUNDING], founding)
        # Each secret gets its own client, which begins at a random address.
        for number in range(12):
            headers = {"Authorization": f"Bearer rr_{number:048}"}
            self.assertEqual(self.lookup(own.http["1"], headers)[2], "own")

    def test_an_empty_node_relays_only_to_the_expected_cluster(self) -> None:
        own = self.cluster("own")
        founding = self.lookup(own.http["1"], {})[1]
        own.reserve("2")
        (own.peers["1"],) = free_ports(1)  # so that only the front end reaches n1
        own.configure("2", cluster=own.entries("12"))
        own.format("2", "--join")
        own.start("2")
        port = own.http["2"]
        other = {FOUNDING: f"{int(founding, 16) ^ 1:x}"}
        self.assertEqual(self.lookup(port, other)[:2], (503, "0" * 16))
        expected = {FOUNDING: founding}
        self.assertEqual(self.lookup(port, expected), (200, founding, "own"))

        # The node joins a recreated cluster, while the old cluster still runs.
        new = self.cluster("new")
        new.ctl("member", "add", own.entries("2"))
        with contextlib.suppress(ConnectionError):  # The change ends open requests.
            until(lambda: self.lookup(port, expected)[0] == 412)
        self.assertEqual(self.lookup(port, expected)[0], 412)
        self.assertEqual(self.lookup(port, {})[2], "new")

    def test_python_skips_the_address_of_another_cluster(self) -> None:
        own = self.cluster("own")
        others = self.cluster("foreign", token="other"), self.cluster("same token")
        for other in others:
            other.end("1")
        names = self.client(own, *others, timeout=1, lease=600).unique("r")

        def value() -> object:
            with contextlib.suppress(raregistry.Unavailable):
                return names.lookup("k").value
            return None

        self.assertEqual(until(value), "own")
        for other in others:
            other.start("1")
        own.end("1")
        self.assertRaises(raregistry.Unavailable, names.lookup, "k")
        own.start("1")
        self.assertEqual(until(value), "own")

    def test_names_and_revisions_end_with_their_cluster(self) -> None:
        cluster = self.cluster("old")
        names = self.client(cluster, timeout=TIMEOUT).unique("r")
        changes = names.watch("k")
        self.assertEqual(next(changes).registration.value, "old")
        after = self.start(cluster, "watch", "r", "--after=0")
        holder = self.start(cluster, "register", "r", "a", "v", "--hold", "--ttl=10m")
        script = "echo begun; exec sleep 600"
        locker = self.start(cluster, "lock", "b", "--ttl=10m", "--", "sh", "-c", script)
        # With this lease, only the closed connection can cause a renewal in time.
        lock = self.client(cluster, timeout=TIMEOUT, lease=600).unique("r").lock("job")
        self.assertTrue(lock)

        cluster.end("1")
        shutil.rmtree(cluster.directory / "n1")
        cluster.format("1")
        cluster.start("1")
        until(lambda: not lock)
        self.assert_fails(after, "the cluster was recreated")
        self.assert_fails(holder, "session_expired")
        self.assert_fails(locker, "was lost")
        self.fill(cluster, "new")
        while next(changes).registration.value != "new":
            pass
        self.assertTrue(names.lock("job"))


if __name__ == "__main__":
    unittest.main()
