"""The archive of past states yields to a full disk, and survives a downgrade."""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import unittest

import skip
from cluster import Cluster, freeze, until


class ArchiveTest(unittest.TestCase):
    def setUp(self) -> None:
        settings = {"snapshot_mib": 1, "recorder_mib": 0}
        self.cluster = Cluster(size=1, start=False, settings=settings)
        self.addCleanup(self.cluster.close)
        self.data = self.cluster.directory / "n1"
        self.data.mkdir()
        self.mount("size=1g")
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.data], check=True)
        self.cluster.configure("1")
        self.cluster.format("1")
        self.cluster.start("1")
        self.cluster.ctl("create", "a", "--kind=unique")
        self.assertFalse((self.data / "past").exists())
        self.cluster.ctl("records", "put", "a", "k", "v")
        self.write(40)
        until(lambda: self.cluster.metrics("1").get("past_bytes", 0) > 30 << 20)

    def mount(self, options: str) -> None:
        argv = ["mount", "-t", "tmpfs", "-o", options, "small", str(self.data)]
        subprocess.run(argv, check=True)

    def write(self, mib: int) -> None:
        for _ in range(18 * mib):
            body = os.urandom(30_000).hex()
            status, response = self.cluster.ask("PUT", "metadata/a/m", body)
            self.assertEqual(status, 200, response)

    def archived(self) -> set[pathlib.Path]:
        return set(self.data.glob("wal/*.old"))

    def fill_disk(self) -> None:
        self.mount("remount,size=128m")
        with open(self.data / "other", "wb", 0) as file, contextlib.suppress(OSError):
            while True:
                file.write(bytes(1 << 20))

    def assert_yields(self, archived: set[pathlib.Path]) -> None:
        self.write(20)
        self.assertFalse(archived & self.archived())
        self.assertTrue((self.data / "past/limit-space").exists())
        self.assert_reports("free disk space")

    def assert_reports(self, cause: str) -> None:
        node = self.cluster.nodes["1"]
        self.assertIn(cause, node.await_log("past states reach back only"))
        until(lambda: "past_cut" in str(self.top()["notices"]))
        self.assertEqual(sum("past states reach" in line for line in node.log), 1)

    def top(self) -> dict[str, object]:
        argv = self.cluster.ctl_command("top", "--output=json")
        result = subprocess.run(argv, check=False, stdout=subprocess.PIPE)
        return dict(json.loads(result.stdout))

    def test_an_explicit_limit_holds_and_is_only_a_notice(self) -> None:
        self.assertNotIn("past_cut", str(self.top()))
        self.cluster.end("1")
        self.cluster.configure("1", past_mib=20)
        self.cluster.start("1")
        self.write(20)
        until(lambda: 0 < self.cluster.metrics("1")["past_bytes"] <= 20 << 20)
        self.assert_reports("within 20 MiB; set a higher past_mib")
        self.assertNotIn("past", str(self.top()["warnings"]))
        self.cluster.ctl("status")

    def test_another_program_fills_the_disk(self) -> None:
        archived = self.archived()
        # A running node could delete its archive early, and lose that space too.
        node = self.cluster.nodes["1"].process
        freeze(node)
        self.fill_disk()
        node.send_signal(signal.SIGCONT)
        self.assert_yields(archived)

    def test_the_disk_is_full_at_the_start(self) -> None:
        self.cluster.end("1")
        archived = self.archived()
        self.fill_disk()
        self.cluster.start("1")
        self.assert_yields(archived)

    def test_downgrade_upgrade_and_disable(self) -> None:
        archived = self.archived()
        for program in (skip.release(), ""):
            self.cluster.end("1", signal.SIGTERM)
            self.cluster.start("1", program)
            self.write(5)
        until(lambda: self.archived() > archived)
        self.cluster.end("1")
        self.cluster.configure("1", past_hours=0)
        self.cluster.start("1")
        until(lambda: os.listdir(self.data / "past") == ["limit-disabled"])
        self.assertFalse(list(self.data.glob("*/*.old")))


if __name__ == "__main__":
    if "ARCHIVE_TEST_MOUNTS" not in os.environ:
        with skip.for_whole_file():
            command = [*skip.namespaces("--mount"), sys.executable, *sys.argv]
            os.execve(command[0], command, os.environ | {"ARCHIVE_TEST_MOUNTS": "1"})
    unittest.main()
