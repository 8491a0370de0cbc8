"""An absent member holds a cluster at version 1, as after a new cluster's start."""

import json
import shutil
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

import raregistry
from cluster import TIMEOUT, Cluster, until


class HeldVersionTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(more="cluster_version = 1\n")
        self.addCleanup(self.cluster.close)
        self.ctl = self.cluster.ctl
        name = {"registry": "r", "key": "k", "value": "v"}
        self.ctl("import", "-", "--create=unique", text=json.dumps(name))
        self.cluster.end_all()
        for node in "123":
            self.cluster.configure(node)
        for node in "12":
            self.cluster.start(node)
        self.cluster.endpoints = self.cluster.endpoints_of("12")
        self.ctl("lookup", "r", "k")

    def client(self, timeout):
        address = f"localhost:{self.cluster.http['1']}"
        return self.enterContext(raregistry.Client(address, timeout=timeout))

    def test_an_operator_finds_and_removes_the_member(self):
        status = self.cluster.ctl_command("status")
        cause = b"cannot advance beyond 1 because:\n  n3 has not responded"
        until(lambda: cause in subprocess.run(status, capture_output=True).stdout)
        self.ctl("member", "remove", "3", "--wait")
        until(lambda: self.cluster.metrics("1").get("cluster_version") >= 6)

    def test_a_backup_is_taken_and_restored(self):
        backup = str(self.cluster.directory / "backup")
        self.ctl("backup", backup)
        self.cluster.end_all()
        shutil.rmtree(self.cluster.directory / "n1")
        done = self.cluster.run_registryd("1", "restore", backup, "--now")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.cluster.start("1")
        self.assertEqual(json.loads(self.ctl("export").splitlines()[-1])["key"], "k")

    def test_a_client_names_the_version_after_its_timeout(self):
        with self.assertRaisesRegex(raregistry.Unavailable, "cluster version"):
            self.client(timeout=10).unique("r").hold("name")

    def test_a_client_waits_for_the_version(self):
        names = self.client(timeout=TIMEOUT).unique("r")
        with ThreadPoolExecutor() as pool:
            held = pool.submit(names.hold, "name")
            self.cluster.start("3")
            self.assertTrue(held.result())


if __name__ == "__main__":
    unittest.main()
