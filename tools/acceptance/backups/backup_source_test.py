"""A backup uses a node that can take it, or ends with the reason."""

import os
import unittest

import skip
from cluster import REGISTRYD, TIMEOUT, freeze
from ctl_fixture import CtlTest
from proxy import Proxy

RELEASE_1_0 = "testdata/released/bc9533e/registryd"
RELEASE_1_1 = "testdata/released/fc3cf09/registryd"
RELEASE_1_2 = "testdata/released/7cd5b43/registryd"


class BackupSourceTest(CtlTest):
    def test_old_releases_are_passed_over_or_named(self):
        cluster = self.found(skip.release(RELEASE_1_0), RELEASE_1_1, REGISTRYD)
        self.assert_restores(self.ctl("backup", "-").stdout)
        cluster.endpoints = cluster.endpoints_of("12")
        errors = self.ctl("backup", self.directory / "b", code=3).stderr.decode()
        for old in cluster.endpoints.split(","):
            self.assertIn(f"{old} runs a release before 1.2", errors)
        self.assertFalse((self.directory / "b").exists())

    def test_release_1_2_takes_a_backup_during_an_upgrade(self):
        self.found(skip.release(RELEASE_1_1), RELEASE_1_2)
        self.assert_restores(self.ctl("backup", "-").stdout)

    def test_a_frozen_node_is_passed_over_or_named(self):
        cluster = self.found(REGISTRYD, REGISTRYD, REGISTRYD)
        freeze(cluster.nodes["1"].process)
        self.assert_restores(self.ctl("backup", "-", "--timeout=1h").stdout)
        cluster.endpoints = cluster.endpoints_of("1")
        result = self.ctl("backup", "-", "--timeout=200ms", code=3)
        self.assertIn(cluster.endpoints, result.stderr.decode())

    def test_a_node_that_stops_during_the_transfer_ends_the_backup(self):
        def kill(process):
            process.kill()
            process.wait()

        for stop in (freeze, kill):
            cluster = self.found(REGISTRYD)
            self.fill(50)
            # The full pipe holds the backup after its first piece.
            backup = self.spawn_ctl("backup", "-", "--timeout=3s")
            self.assertTrue(os.read(backup.stdout.fileno(), 1))
            stop(cluster.nodes["1"].process)
            errors = backup.communicate(timeout=TIMEOUT)[1].decode()
            self.assertEqual(backup.returncode, 3, errors)
            self.assertIn(f"{cluster.endpoints} stopped sending the backup", errors)

    def test_a_node_that_hangs_during_its_snapshot_is_given_up(self):
        cluster = self.found(REGISTRYD)
        self.ctl("create", "marker", "--kind=unique")
        cluster.endpoints = self.hanging_proxy()
        result = self.ctl("backup", "-", "--timeout=3s", code=3)
        self.assertIn(b"waiting for snapshot data", result.stderr)
        cluster.endpoints = f"{self.hanging_proxy()},{cluster.endpoints_of('1')}"
        self.assert_restores(self.ctl("backup", "-", "--timeout=3s").stdout)

    def test_a_node_that_dies_during_its_snapshot_is_given_up(self):
        cluster = self.found(REGISTRYD)
        self.fill(1)
        # The node halts when it cannot create the file of its snapshot.
        (cluster.directory / "n1/snapshots/local.tmp").mkdir(parents=True)
        result = self.ctl("backup", "-", "--timeout=3s", code=3)
        self.assertIn(b"waiting for snapshot data", result.stderr)

    def hanging_proxy(self):
        """Forwards until node 1 has sent its status and its list of registries."""
        responses = bytearray()

        def forward(data):
            return b"" if b"bulk_jobs" in responses and b"marker" in responses else data

        def record(data):
            data = forward(data)
            responses.extend(data)
            return data

        proxy = Proxy(self.cluster.clients["1"], forward, record)
        self.addCleanup(proxy.close)
        return proxy.endpoint


if __name__ == "__main__":
    unittest.main()
