"""`registryctl status` notices endpoints that belong to different clusters."""

import json
import unittest

from ctl_fixture import CtlTest


class StatusTest(CtlTest):
    def different_clusters(self, code):
        result = self.ctl("status", "--output=json", code=code)
        return json.loads(result.stdout)["different_clusters"]

    def test_three_restores_of_one_backup(self):
        self.found()
        backup = self.directory / "backup"
        self.ctl("backup", backup)
        # No node is configured with the others, so none can detect them.
        cluster = self.new_cluster(3)
        for node in "123":
            self.configure(node, cluster=cluster.entries(node))
            restore = cluster.run_registryd(node, "restore", backup, "--now")
            self.assertEqual(restore.returncode, 0, restore.stderr)
            cluster.start(node)
            cluster.endpoints = cluster.endpoints_of(node)
            self.ctl("registries")
        cluster.endpoints = cluster.endpoints_of("123")
        table = self.ctl("status", code=1).stdout.decode()
        for other in "23":
            pair = f"{cluster.endpoints_of('1')} and {cluster.endpoints_of(other)}"
            self.assertIn(f"{pair} are members of different clusters", table)
        self.assertIs(self.different_clusters(code=1), True)

    def test_two_clusters_with_the_same_node_numbers(self):
        first = self.found()
        for token in ("t", "another"):
            second = self.found(cluster_token=token)
            second.endpoints = f"{first.endpoints},{second.endpoints}"
            self.assertIs(self.different_clusters(code=1), True)

    def test_one_cluster_and_a_node_that_has_not_joined_yet(self):
        cluster = self.found(2)
        cluster.reserve("3")
        self.configure("3", cluster=cluster.entries("3"))
        cluster.format("3", "--join")
        cluster.start("3")
        cluster.endpoints = cluster.endpoints_of("12123")
        self.assertIs(self.different_clusters(code=0), False)


if __name__ == "__main__":
    unittest.main()
