"""Addresses that cannot work are refused before they reach a cluster."""

import json
import unittest

from cluster import REGISTRYD
from ctl_fixture import CtlTest, run

NO_HOSTS = {
    "${POD_IP}": "not expanded",
    "$(POD_IP)": "not expanded",
    "$POD_IP": "not expanded",
    "db-{{index}}.example": "not expanded",
    "%H": "not expanded",
    "<host>": "not expanded",
    "[${POD_IP}]": "not expanded",
    "[fe80::1%${LINK}]": "not expanded",
    "user@db": "only ASCII letters",
    "db..example": "two consecutive dots",
    "a" * 64: "too long",
    "a." * 128: "too long",
    "10.0.0.256": "IPv4",
    "[1::2::3]": "IPv6",
}


class AddressesTest(CtlTest):
    def registryd(self, *words):
        data = f"--data_dir={self.directory}/data"
        return run(REGISTRYD, *words, data, "--node=1", "--cluster_token=t")

    def assert_refused(self, cause, *words):
        result = self.registryd(*words)
        self.assertEqual(result.returncode, 2, words)
        self.assertIn(cause, result.stderr.decode())

    def test_text_that_cannot_be_a_host(self):
        for host, cause in NO_HOSTS.items():
            self.assert_refused(cause, "--check", f"--cluster=1={host}:1/a:2")
            self.assert_refused(cause, "--check", f"--cluster=1=a:1/{host}:2")
        own = f"--cluster={self.new_cluster(1).entries('1')}"
        for key in ("peer_listen", "client_listen", "http_listen"):
            self.assert_refused("not expanded", "--check", own, f"--{key}=$(IP):1")
        for action in ([], ["format"]):
            self.assert_refused("not expanded", *action, own + ",2=${IP}:1/${IP}:2")

    def test_unusual_hosts_stay_valid(self):
        hosts = ["DB-1.example.", "app_db_1", "3f2a9c", "127.1", "[fe80::1%eth0]"]
        own = self.new_cluster(1).entries("1")
        for host in hosts + ["[::ffff:10.0.0.1]", "a" * 63]:
            cluster = f"--cluster={own},2={host}:1/{host}:2,3={host}:3/b:4"
            result = self.registryd("--check", cluster)
            self.assertEqual(result.returncode, 0, result.stderr)

    def test_two_nodes_at_one_peer_address(self):
        cause = "nodes 1 and 3 have the same peer address"
        for a, b in (
            ("db:1", "db:1"),
            ("db.example:1", "DB.Example.:01"),
            ("[fd00::a]:1", "[FD00:0::A]:1"),
            ("localhost:1", "127.0.0.1:1"),
        ):
            cluster = f"--cluster=1={a}/a:2,2=b:1/b:2,3={b}/c:2"
            self.assert_refused(cause, "--check", cluster)
        self.assert_refused(cause, cluster)

    def test_member_add_refuses_bad_and_used_addresses(self):
        cluster = self.found()
        cluster.reserve("2")
        peer = cluster.address("1").partition("/")[0]
        result = self.ctl("member", "add", "2=${POD_IP}:1/${POD_IP}:2", code=2)
        self.assertIn(b"not expanded", result.stderr)
        twin = f"2={peer.upper()}/{cluster.endpoints_of('2')}"
        for words in (["add", twin], ["replace", "7", twin]):
            result = self.ctl("member", *words, code=1)
            self.assertIn(f"n1 has the peer address {peer}", str(result.stderr))
        self.assertEqual(self.nodes(), ["n1"])

    def test_a_node_can_be_replaced_at_its_address(self):
        cluster = self.found(3)
        cluster.endpoints = cluster.endpoints_of("12")
        for old, new in (("3", "3.2"), ("3.2", "4")):
            cluster.end("3")
            entry = f"{new}={cluster.address('3')}"
            self.configure(
                "3", node=new, data_dir=cluster.directory / new, cluster=entry
            )
            cluster.format("3", "--join")
            cluster.start("3")
            for _ in range(2):  # A finished change may be repeated.
                self.ctl("member", "replace", old, entry, "--wait")
            self.assertEqual(self.nodes(), ["n1", "n2", f"n{new}"])
        self.ctl("member", "add", f"4.2={cluster.address('3')}")

    def nodes(self):
        reply = json.loads(self.ctl("member", "--output=json").stdout)
        return [member["node"] for member in reply["members"]]


if __name__ == "__main__":
    unittest.main()
