"""What an operator sees when a node's disk corrupts the Raft log, fails or hangs."""

import json
import os
import signal
import unittest
from unittest import mock

import skip
from cluster import Cluster


class DiskFaultsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster(size=1, start=False)
        self.addCleanup(self.cluster.close)
        self.cluster.configure("1")
        self.cluster.format("1")
        self.env = {"LD_PRELOAD": os.path.abspath("tools/inspect/libslow_sync.so")}
        for fault in ("SLOW_SYNC", "FAILING_SYNC"):
            self.env[fault] = str(self.cluster.directory / fault)
        with mock.patch.dict(os.environ, self.env):
            self.node = self.cluster.start("1")
        name = json.dumps({"registry": "r", "key": "kept", "value": 1})
        self.cluster.ctl("import", "-", "--create=unique", text=name)
        self.cluster.ctl("create", "later", "--kind=unique")

    def corrupt_last_entry(self, bits: int) -> None:
        segment = max(self.cluster.directory.glob("n1/wal/*.wal"))
        data = bytearray(segment.read_bytes())
        record = data.rindex(b"WREC")
        while data[record + 72] == 0:  # the number of entries
            record = data.rindex(b"WREC", 0, record)
        data[record + 80] ^= bits
        segment.write_bytes(data)

    def expect_name_after_start(self, program: str = "") -> None:
        self.node = self.cluster.start("1", program)
        self.assertIn("kept", self.cluster.ctl("keys", "r"))

    def expect_refusal_and_recover(self, reason: str) -> None:
        refused = self.cluster.run_registryd("1")
        self.assertEqual(refused.returncode, 3)
        self.assertIn(reason, refused.stderr)
        self.assertIn("registryd recover --data_dir=", refused.stderr)
        report = self.cluster.run_registryd("1", "recover").stdout
        self.assertRegex(report, r"drops +\d+ bytes after log index \d+")
        self.assertEqual(self.cluster.run_registryd("1").returncode, 3)
        recovered = self.cluster.run_registryd("1", "recover", "--go", "--now")
        self.assertEqual(recovered.returncode, 0, recovered.stderr)
        self.expect_name_after_start()

    def test_one_bit_is_refused_after_a_kill(self) -> None:
        self.cluster.end("1")
        self.corrupt_last_entry(0x10)
        self.expect_refusal_and_recover("one bit has flipped")

    def test_more_bits_are_refused_after_a_clean_stop(self) -> None:
        self.cluster.end("1", signal.SIGTERM)
        self.corrupt_last_entry(0xFF)
        self.expect_refusal_and_recover("already synced")

    def test_more_bits_are_logged_after_a_kill(self) -> None:
        self.cluster.end("1")
        self.corrupt_last_entry(0xFF)
        self.expect_name_after_start()
        self.assertRegex(self.node.await_log("truncating"), r"by \d+ bytes")

    def test_the_last_release_starts_after_a_clean_stop(self) -> None:
        self.cluster.end("1", signal.SIGTERM)
        self.expect_name_after_start(skip.release())

    def test_an_io_error_at_startup_is_not_called_corruption(self) -> None:
        self.cluster.end("1")
        (self.cluster.directory / "FAILING_SYNC").touch()
        with mock.patch.dict(os.environ, self.env):
            failed = self.cluster.run_registryd("1")
        self.assertEqual(failed.returncode, 4)
        self.assertIn("start the node again when the disk works", failed.stderr)
        self.assertNotIn("aside", failed.stderr)
        self.expect_name_after_start()

    def expect_clean_stop(self, fault: str, warning: str) -> None:
        (self.cluster.directory / fault).touch()
        self.cluster.end("1", signal.SIGTERM)
        self.assertEqual(self.node.process.returncode, 0)
        self.node.await_log(warning)
        self.expect_name_after_start()

    def test_a_hung_disk_does_not_block_a_stop(self) -> None:
        self.expect_clean_stop("SLOW_SYNC", "did not respond in time")

    def test_a_failing_disk_does_not_fail_a_stop(self) -> None:
        self.expect_clean_stop("FAILING_SYNC", "a disk operation failed: fdatasync")


if __name__ == "__main__":
    unittest.main()
