"""Several machines are restored or recovered: only one of them may serve."""

import json
import shlex
import shutil
import socket
import subprocess
import sys
import unittest

from authority import Authority
from cluster import TIMEOUT, Cluster

REGISTRYD, REGISTRYCTL = sys.argv[1:3]


class RestoredTwiceTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(REGISTRYD, REGISTRYCTL)
        self.addCleanup(self.cluster.close)
        self.registryd = self.cluster.run_registryd
        self.write("kept")
        self.backup = str(self.cluster.directory / "backup")
        self.cluster.ctl("backup", self.backup)
        self.cluster.end_all()

    def write(self, key):
        line = json.dumps({"registry": "s", "key": key, "value": 1})
        self.cluster.ctl("import", "-", "--create=unique", text=line + "\n")

    def restore(self, nodes, source=None):
        for node in nodes:
            shutil.rmtree(self.cluster.directory / f"n{node}")
            done = self.registryd(node, "restore", source or self.backup, "--now")
            self.assertEqual(done.returncode, 0, done.stderr)

    def assert_yields(self, node, to):
        done = self.registryd(node)
        self.assertEqual((done.returncode, done.stdout), (3, ""), done.stderr)
        self.assertRegex(done.stderr, f"registryd: {to} at .* already runs a cluster")
        return done.stderr

    def commands(self, message):
        return [line for line in message.splitlines() if line[:4] == " " * 4]

    def join(self, node, message):
        """Runs the commands that the node has printed."""
        move, form, add = self.commands(message)
        data = self.cluster.directory / f"n{node}"
        (data / "lost+found").mkdir()
        directory, identity = data.stat().st_ino, (data / "identity").read_bytes()
        subprocess.run(move, shell=True, check=True)
        # The directory may be a mount point, and its owner must stay.
        self.assertEqual(data.stat().st_ino, directory)
        left = {path.name for path in data.iterdir()}
        self.assertEqual(left, {"lost+found", "set-aside"})
        self.assertEqual((data / "set-aside" / "identity").read_bytes(), identity)
        self.format_and_add(node, form, add)

    def format_and_add(self, node, form, add):
        form, add = shlex.split(form), shlex.split(add)
        subprocess.run([REGISTRYD, *form[1:]], check=True, capture_output=True)
        self.cluster.start(node)
        subprocess.run([REGISTRYCTL, *add[1:], "--wait", "--timeout=60s"], check=True)

    def test_one_of_three_simultaneous_starts_serves(self):
        self.restore("123", "--empty")
        nodes = [self.cluster.launch(node).process for node in "123"]
        ready = [node.stdout.readline().startswith("ready ") for node in nodes]
        self.assertEqual(ready.count(True), 1)
        for node, serves in zip(nodes, ready):
            if not serves:
                self.assertEqual(node.wait(TIMEOUT), 3)
        self.write("only")

    def test_a_node_that_has_served_wins_and_the_others_join_it(self):
        # Node 2 is neither the lowest number nor the latest restore.
        self.restore("231")
        self.cluster.start("2")
        self.cluster.nodes["2"].await_log("did not respond")
        self.cluster.ctl("lookup", "s", "kept")
        self.join("3", self.assert_yields("3", to="n2"))

        # A node that has only joined speaks for the restored cluster too.
        self.cluster.end("2")
        self.assert_yields("1", to=r"n3\.2")
        self.cluster.start("2")
        self.cluster.ctl("lookup", "s", "kept")
        self.cluster.end_all()
        self.assertEqual(self.registryd("1").returncode, 3)

        # A deliberate second restore replaces that cluster.
        self.restore("2")
        self.cluster.start("2")
        self.assertEqual(self.registryd("3").returncode, 3)
        self.cluster.ctl("lookup", "s", "kept")

    def test_a_node_that_is_killed_during_its_check_checks_again(self):
        self.restore("13")
        with socket.create_server(("127.0.0.1", self.cluster.peers["2"])) as silent:
            silent.settimeout(TIMEOUT)
            self.cluster.launch("1")
            with silent.accept()[0]:
                self.cluster.end("1")
        self.cluster.start("3")
        self.assert_yields("1", to="n3")

    def test_recover_on_two_machines_with_tls_between_nodes(self):
        directory = Authority(self.cluster.directory, "ca").issue("node")
        for node in "123":
            self.cluster.configure(node, f"peer_tls = {directory}\n")
        recovered = [
            node
            for node in "123"
            if self.registryd(node, "recover", "--go", "--now").returncode == 0
        ]
        self.cluster.start(recovered[-1])
        self.assert_yields(recovered[0], to=f"n{recovered[-1]}")

    def test_a_repeated_recovery_still_yields(self):
        self.restore("12")
        again = self.registryd("2", "recover", "--go", "--now")
        self.assertEqual(again.returncode, 0, again.stderr)
        self.cluster.start("1")
        self.assert_yields("2", to="n1")

    def test_a_running_node_of_the_replaced_cluster_is_reported(self):
        self.restore("1")
        self.cluster.start("1")
        self.cluster.ctl("backup", self.backup)
        self.cluster.end("1")
        self.restore("2")
        self.cluster.start("1")
        self.cluster.launch("2").await_log("is still running the old cluster")

    def start_and_remove_node_2(self):
        """The log and the backups name the members once they have changed."""
        for node in "123":
            self.cluster.start(node)
        self.cluster.ctl("member", "remove", "2", "--wait")
        self.write("later")

    def test_recover_asks_the_members_that_only_the_disk_knows(self):
        self.start_and_remove_node_2()
        for node in "32":
            self.cluster.end(node)
        alone = f"--cluster={self.cluster.entries('3')}"
        recover = ["recover", "--go", "--now"]
        for check in (["--check"], []):
            done = self.registryd("3", *recover, alone, *check)
            self.assertEqual(done.returncode, 3, done.stdout)
            self.assertIn("n1 at", done.stderr)
        moved = f"{alone},1={self.cluster.address('2')}"
        done = self.registryd("3", *recover, moved, "--check")
        self.assertEqual((done.returncode, done.stderr), (0, ""))

        self.cluster.end("1")
        done = self.registryd("3", *recover, alone)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("the disk lists members that are missing", done.stderr)
        self.assertIn(f"`cluster` setting: {self.cluster.entries('1')}.", done.stderr)
        self.assertIn(f"member add 1.2={self.cluster.address('1')}", done.stdout)

    def test_restore_names_the_members_that_only_the_backup_knows(self):
        self.start_and_remove_node_2()
        self.cluster.ctl("backup", self.backup)
        self.cluster.end_all()
        shutil.rmtree(self.cluster.directory / "n1")
        listed = f"--cluster={self.cluster.entries('1')}"
        with socket.create_server(("127.0.0.1", self.cluster.peers["3"])) as third:
            done = self.registryd("1", "restore", self.backup, "--now", listed)
            third.setblocking(False)
            self.assertRaises(BlockingIOError, third.accept)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("the backup lists members that are missing", done.stderr)
        self.assertIn(f"`cluster` setting: {self.cluster.entries('3')}.", done.stderr)
        self.cluster.start("1")
        shutil.rmtree(self.cluster.directory / "n3")
        form, add = self.commands(done.stdout)
        self.format_and_add("3", form.replace("/n1 ", "/n3 "), add)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
