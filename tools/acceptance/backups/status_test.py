"""`registryctl status` notices endpoints that belong to different clusters."""

import json
import unittest

from ctl_fixture import REGISTRYD, CtlTest


class StatusTest(CtlTest):
    def different_clusters(self, code):
        result = self.ctl("status", "--output=json", code=code)
        return json.loads(result.stdout)["different_clusters"]

    def test_three_restores_of_one_backup(self):
        self.found(REGISTRYD)
        backup = self.folder / "backup"
        self.ctl("backup", backup)
        # No node is configured with the others, so none can detect them.
        members = [self.member(node) for node in "123"]
        for member in members:
            self.succeed(REGISTRYD, "restore", backup, "--now", *member.flags())
            self.start(member, member.flags())
            self.endpoints = [member]
            self.ctl("registries")
        self.endpoints = members
        table = self.ctl("status", code=1).stdout.decode()
        for other in members[1:]:
            pair = f"{members[0].client} and {other.client}"
            self.assertIn(f"{pair} are members of different clusters", table)
        self.assertIs(self.different_clusters(code=1), True)

    def test_two_clusters_with_the_same_node_numbers(self):
        first = self.found(REGISTRYD)
        for token in ("t", "another"):
            self.endpoints = first + self.found(REGISTRYD, token=token)
            self.assertIs(self.different_clusters(code=1), True)

    def test_one_cluster_and_a_node_that_has_not_joined_yet(self):
        members = self.found(REGISTRYD, REGISTRYD)
        joining = self.member("3")
        self.succeed(REGISTRYD, "format", "--join", *joining.flags())
        self.start(joining, joining.flags())
        self.endpoints = members + members + [joining]
        self.assertIs(self.different_clusters(code=0), False)


if __name__ == "__main__":
    unittest.main()
