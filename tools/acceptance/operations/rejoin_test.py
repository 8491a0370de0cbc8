"""Nodes without data join or rejoin a real cluster by themselves."""

import re
import shutil
import signal
import subprocess
import unittest

from authority import Authority
from cluster import until
from machines import Machines

SAMPLES = "testdata/enrollment"


class BothHosts:
    """Tests that apply to `registryd` and to `raregistry::Member`."""

    def test_each_node_loses_its_disk_under_load(self):
        self.create_cluster()
        voters = ["n1", "n2", "n3"]
        with self.load():
            for node in "123":
                count = len(self.acknowledged)
                until(lambda: len(self.acknowledged) > count + 10)
                self.lose_disks(node)
                self.start(node)
                voters[int(node) - 1] += ".2"
                self.await_voters(*voters)
        self.assert_writes_survive("3")

    def test_growing_to_five_needs_only_member_add(self):
        self.create_cluster()
        self.configure(5, joiners="4,5", rejoin="manual")
        self.kill("1")  # An initial member accepts the longer list.
        self.start("1", "4")
        self.ctl("member", "add", self.cluster.entries("4"), "--wait")
        self.ctl("member", "add", self.cluster.entries("5"))
        self.start("5")
        self.await_voters("n1", "n2", "n3", "n4.2", "n5.2")
        self.assert_writes_survive("5")
        self.assertIn("n4.2", self.cluster.transfer("4"))
        self.ctl("member", "remove", "5")
        self.await_voters("n1", "n2", "n3", "n4.2")


class MemberTest(BothHosts, Machines):
    embedded = True


class RegistrydTest(BothHosts, Machines):
    def test_two_lost_disks_need_a_recovery(self):
        self.create_cluster()
        commit = max(self.status(node)["commit"] for node in self.running)
        until(lambda: self.status("1")["applied"] >= commit)
        self.lose_disks("2", "3")
        self.start("2", "3")
        for node in "23":
            self.await_output(node, "`registryd recover`")
            self.assertEqual(self.status(node)["term"], 0)
        self.assertTrue(self.has_voters("1", "n1", "n2", "n3"))

        self.kill("1", "2", "3")
        self.registryd("1", "recover", "--go", "--now")
        self.start("1", "2", "3")
        for node in "23":
            self.ctl("member", "add", self.cluster.entries(node), "--wait")
        self.await_voters(self.status("1")["node"], "n2.2", "n3.2")
        self.assert_writes_survive("3")

    def test_a_removed_number_stays_out_until_it_is_added(self):
        self.create_cluster()
        self.ctl("member", "remove", "3")
        self.await_voters("n1", "n2")
        self.lose_disks("3")
        self.start("3")
        self.await_output("3", "this node's number is not a member")
        self.assertTrue(self.has_voters("1", "n1", "n2"))
        self.ctl("member", "add", self.cluster.entries("3"), "--wait")
        self.await_voters("n1", "n2", "n3.2")

    def test_a_directory_that_was_formatted_blank_rejoins(self):
        self.configure(rejoin="manual", format="if_empty")
        self.create_cluster()
        self.lose_disks("3")
        self.start("3")
        self.await_output("3", "has a different disk on record")
        self.kill("3")
        self.configure(format="if_empty")
        self.start("3")
        self.await_voters("n1", "n2", "n3.2")
        self.assert_writes_survive("3")

    def test_an_obsolete_disk_is_told_so_and_can_be_set_aside(self):
        self.create_cluster()
        self.kill("3")
        (self.root / "n3").rename(self.root / "old")
        self.start("3")
        self.await_voters("n1", "n2", "n3.2")
        self.lose_disks("3")
        (self.root / "old").rename(self.root / "n3")
        self.start("3")
        self.await_output("3", "this data directory is obsolete")
        self.kill("3")
        subprocess.run(
            re.search("mkdir .*", self.output("3"))[0], shell=True, check=True
        )
        self.start("3")
        self.await_voters("n1", "n2", "n3.3")

    def test_a_mistyped_token_can_be_corrected(self):
        self.start("1", cluster_token="typo")
        self.await_output("1", "ready node=n1.0")
        self.kill("1")
        self.create_cluster()

    def test_no_cluster_is_created_once_every_node_is_a_joiner(self):
        self.create_cluster()
        self.configure(joiners="1,2,3")
        self.kill("1")
        self.start("1")
        self.await_voters("n1", "n2", "n3")
        self.lose_disks("1", "2", "3")
        self.start("1", "2", "3")
        self.await_output("1", "No new cluster will start")

    def test_the_manual_replacement_still_works(self):
        self.create_cluster()
        self.lose_disks("3")
        self.registryd("3", "format", "--incarnation=2")
        self.start("3")
        entry = f"3.2={self.cluster.address('3')}"
        self.ctl("member", "replace", "3", entry, "--wait")
        self.await_voters("n1", "n2", "n3.2")

    def test_only_the_right_certificate_rejoins(self):
        authority = Authority(self.root, "ca")
        names = "IP:127.0.0.1,URI:spiffe://test/node"
        right = authority.issue("right", names)
        other_name = authority.issue("other_name", "IP:127.0.0.1,URI:spiffe://test/app")
        other_ca = Authority(self.root, "ca2").issue("other_ca", names)
        with open(other_ca / "ca.crt", "a") as trusted:
            trusted.write(authority.pem)
        self.create_cluster(peer_tls=right, peer_tls_name="spiffe://test/node")
        self.lose_disks("3")
        for wrong in (other_ca, other_name):
            self.start("3", peer_tls=wrong)
            self.await_output("3", "or TLS settings: n1 and n2")
            self.assertTrue(self.has_voters("1", "n1", "n2", "n3"))
            self.kill("3")
        self.start("3", peer_tls=right)
        self.await_voters("n1", "n2", "n3.2")

    def test_traces_with_an_enrollment_replay(self):
        traces = self.root / "traces"
        traces.mkdir()
        self.create_cluster(record=traces)
        self.lose_disks("3")
        self.start("3", record=traces)
        self.await_voters("n1", "n2", "n3.2")
        ready = re.findall(r"^ready node=(\S+)", self.output("3"), re.M)
        self.assertEqual(ready, ["n3.0", "n3.2"])
        self.assertIn("enroll: ", self.output("1") + self.output("2"))
        for node in self.running.values():
            node.end(signal.SIGTERM)
            self.assertEqual(node.process.returncode, 0)
        story = subprocess.check_output(["tools/replay", "--story", traces], text=True)
        self.assertIn("n3.2", story)

    def test_refused_settings(self):
        suffixed = f"{self.cluster.entries('1')},2.2={self.cluster.address('2')}"
        for message, settings in (
            ("`rejoin = auto` cannot be combined", {"absent": 3}),
            ("`joiners` cannot be", {"rejoin": "manual", "joiners": 2, "absent": 3}),
            ("lists the other nodes too", {"size": 1}),
            ("write 2 instead of 2.2", {"cluster": suffixed}),
            ("n4, which is not in the `cluster`", {"joiners": 4}),
            ("manual", {"rejoin": "yes"}),
            ("rejoin_after_ms", {"rejoin_after_ms": -1}),
        ):
            with self.subTest(settings):
                self.configure(**settings)
                self.assertIn(message, self.registryd("1", "--check", code=2))
                self.assertIn(message, self.registryd("1", code=2))
                self.assertFalse((self.root / "n1").exists())

    def test_format_never_leaves_the_format_to_the_operator(self):
        self.configure(format="never")
        self.assertIn("is not formatted", self.registryd("1", code=3))
        self.registryd("1", "format")
        self.start("1")
        self.await_output("1", "ready node=n1.0")

    def test_the_sample_of_an_interrupted_enrollment_opens(self):
        directory = self.root / "n3"
        (directory / "wal").mkdir(parents=True)
        for name in ("identity", "disk", "identity.next", "disk.next"):
            shutil.copyfile(f"{SAMPLES}/{name}", directory / name)
        self.start("3")
        self.await_output("3", "ready node=n3.2")
        self.assertEqual(list(directory.glob("*.next")), [])

    def test_the_sample_of_a_membership_with_an_assignment_opens(self):
        self.configure(2)  # The warning names the members that are not listed.
        printed = self.registryd("1", "restore", f"{SAMPLES}/assigned.backup", "--now")
        self.assertIn("3.2", printed)


if __name__ == "__main__":
    unittest.main(buffer=True)
