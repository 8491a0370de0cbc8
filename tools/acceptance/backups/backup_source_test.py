"""A backup uses a node that can take it, or ends with the reason."""

import os
import unittest

from cluster import TIMEOUT, freeze
from ctl_fixture import CtlTest
from proxy import Proxy


class BackupSourceTest(CtlTest):
    def test_a_frozen_node_is_passed_over_or_named(self):
        cluster = self.found(3)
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
            cluster = self.found()
            self.fill(50)
            # The full pipe holds the backup after its first piece.
            backup = self.spawn_ctl("backup", "-", "--timeout=3s")
            self.assertTrue(os.read(backup.stdout.fileno(), 1))
            stop(cluster.nodes["1"].process)
            errors = backup.communicate(timeout=TIMEOUT)[1].decode()
            self.assertEqual(backup.returncode, 3, errors)
            self.assertIn(f"{cluster.endpoints} stopped sending the backup", errors)

    def test_a_node_that_hangs_during_its_snapshot_is_given_up(self):
        cluster = self.found()
        self.ctl("create", "marker", "--kind=unique")
        cluster.endpoints = self.hanging_proxy()
        result = self.ctl("backup", "-", "--timeout=3s", code=3)
        self.assertIn(b"waiting for snapshot data", result.stderr)
        cluster.endpoints = f"{self.hanging_proxy()},{cluster.endpoints_of('1')}"
        self.assert_restores(self.ctl("backup", "-", "--timeout=3s").stdout)

    def test_a_node_that_dies_during_its_snapshot_is_given_up(self):
        cluster = self.found()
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
