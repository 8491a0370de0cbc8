"""A backup uses a node that can take it, or ends with the reason."""

import os
import select
import signal
import socket
import threading
import types
import unittest

import skip
from ctl_fixture import REGISTRYD, CtlTest
from cluster import PATIENCE

RELEASE_1_0 = "testdata/released/bc9533e/registryd"
RELEASE_1_1 = "testdata/released/fc3cf09/registryd"
RELEASE_1_2 = "testdata/released/7cd5b43/registryd"


class BackupSourceTest(CtlTest):
    def test_old_releases_are_passed_over_or_named(self):
        members = self.found(skip.release(RELEASE_1_0), RELEASE_1_1, REGISTRYD)
        self.assert_restores(self.ctl("backup", "-").stdout)
        self.endpoints = members[:2]
        errors = self.ctl("backup", self.folder / "b", code=3).stderr.decode()
        for old in self.endpoints:
            self.assertIn(f"{old.client} runs a release before 1.2", errors)
        self.assertFalse((self.folder / "b").exists())

    def test_release_1_2_takes_a_backup_during_an_upgrade(self):
        self.found(skip.release(RELEASE_1_1), RELEASE_1_2)
        self.assert_restores(self.ctl("backup", "-").stdout)

    def test_a_frozen_node_is_passed_over_or_named(self):
        frozen = self.found(REGISTRYD, REGISTRYD, REGISTRYD)[0]
        frozen.process.send_signal(signal.SIGSTOP)
        self.assert_restores(self.ctl("backup", "-", "--timeout=1h").stdout)
        self.endpoints = [frozen]
        result = self.ctl("backup", "-", "--timeout=200ms", code=3)
        self.assertIn(frozen.client, result.stderr.decode())

    def test_a_node_that_stops_during_the_transfer_ends_the_backup(self):
        for how in (signal.SIGSTOP, signal.SIGKILL):
            (node,) = self.found(REGISTRYD)
            self.fill(50)
            # The full pipe holds the backup after its first piece.
            backup = self.spawn_ctl("backup", "-", "--timeout=3s")
            self.assertTrue(os.read(backup.stdout.fileno(), 1))
            node.process.send_signal(how)
            errors = backup.communicate(timeout=PATIENCE)[1].decode()
            self.assertEqual(backup.returncode, 3, errors)
            self.assertIn(f"{node.client} stopped sending the backup", errors)

    def test_a_node_that_hangs_during_its_snapshot_is_given_up(self):
        (node,) = self.found(REGISTRYD)
        self.ctl("create", "marker", "--kind=unique")
        self.endpoints = [self.hanging_proxy(node)]
        result = self.ctl("backup", "-", "--timeout=3s", code=3)
        self.assertIn(b"waiting for snapshot data", result.stderr)
        self.endpoints = [self.hanging_proxy(node), node]
        self.assert_restores(self.ctl("backup", "-", "--timeout=3s").stdout)

    def test_a_node_that_dies_during_its_snapshot_is_given_up(self):
        (node,) = self.found(REGISTRYD)
        self.fill(1)
        # The node halts when it cannot create the file of its snapshot.
        (node.data / "snapshots/local.tmp").mkdir(parents=True)
        result = self.ctl("backup", "-", "--timeout=3s", code=3)
        self.assertIn(b"waiting for snapshot data", result.stderr)

    def hanging_proxy(self, node):
        """Forwards until `node` has sent its status and its list of registries."""
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)

        def forward():
            host, port = node.client.split(":")
            client = listener.accept()[0]
            self.addCleanup(client.close)
            responses = b""
            with socket.create_connection((host, port)) as server:
                while b"bulk_jobs" not in responses or b"marker" not in responses:
                    source = select.select([client, server], [], [])[0][0]
                    if not (data := source.recv(1 << 16)):
                        return
                    (server if source is client else client).sendall(data)
                    responses += data if source is server else b""

        threading.Thread(target=forward, daemon=True).start()
        return types.SimpleNamespace(client=f"127.0.0.1:{listener.getsockname()[1]}")


if __name__ == "__main__":
    unittest.main()
