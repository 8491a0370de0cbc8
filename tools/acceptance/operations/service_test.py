"""Tests a node as a systemd service: notifications, signals and the journal.

Arguments: registryd, the alert rules and make_certificates.
"""

import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.request

from cluster import TIMEOUT, Node, config_text, until

REGISTRYD, ALERTS, MAKE_CERTIFICATES = map(os.path.abspath, sys.argv[1:4])


class ServiceTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.config = self.directory / "registryd.conf"
        self.write()
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(self.manager.close)
        self.manager.bind(str(self.directory / "notify"))
        self.manager.settimeout(60)

    def write(self, **more):
        keys = {
            "data_dir": self.directory / "data",
            "format": "if_empty",
            "node": "auto",
            "cluster_token": "t",
            "cluster": "1=127.0.0.1:0/127.0.0.1:0,2=192.0.2.1:1/192.0.2.1:2",
            "http_listen": "127.0.0.1:0",
        } | more
        self.config.write_text(config_text(keys))

    def start(self, **env):
        node = Node(REGISTRYD, self.config, env=env)
        self.addCleanup(node.end)
        return node

    def await_notification(self, state):
        until(lambda: state in self.manager.recv(1000).decode())

    def test_life(self):
        node = self.start(
            NOTIFY_SOCKET=str(self.directory / "notify"), WATCHDOG_USEC="9"
        )
        # The node reports readiness although its cluster has no majority.
        self.await_notification("READY=1")
        self.await_notification("WATCHDOG=1")
        self.assertIn("node=n1", node.process.stdout.readline())
        self.write(log_format="json", http_names="new.example.com", election_ms="999")
        record = json.loads(node.reload())
        self.assertEqual((record["level"], record["node"]), ("info", "n1"))
        self.assertRegex(record["time"], r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$")
        self.assertIn("restart required to apply: election_ms", record["message"])
        self.await_notification("restart required to apply: election_ms")
        self.write(election_ms="1")
        self.assertIn("reload failed", node.reload())
        self.await_notification("STATUS=running; the last reload failed")
        node.process.terminate()
        self.await_notification("STOPPING=1")
        self.assertEqual(node.process.wait(), 0)

    def test_journal_notes_time_and_level_itself(self):
        with open(self.directory / "journal", "wb") as journal:
            file = os.fstat(journal.fileno())
            env = {"JOURNAL_STREAM": f"{file.st_dev}:{file.st_ino}"}
            node = Node(REGISTRYD, self.config, env=env, stderr=journal)
            node.process.stdout.readline()
            node.end(signal.SIGTERM)
        lines = (self.directory / "journal").read_text().splitlines()
        self.assertIn("<6>stopping on SIGTERM", lines)

    def test_check(self):
        def check():
            words = [REGISTRYD, "--check", f"--config={self.config}"]
            run = subprocess.run(words, capture_output=True, text=True, check=False)
            return run.returncode, run.stdout + run.stderr

        self.assertEqual(check(), (0, "the configuration is valid for node n1\n"))
        self.assertFalse((self.directory / "data").exists())
        self.write(cluster="1=192.0.2.1:1/192.0.2.1:2")
        code, text = check()
        self.assertEqual(code, 2)
        self.assertIn("no node in the `cluster` setting matches this machine", text)
        self.write(cluster="1=127.0.0.1:1/127.0.0.1:2,2=127.0.0.1:3/127.0.0.1:4")
        self.assertIn("more than one node", check()[1])

    def test_the_manager_retries_only_a_missing_address(self):
        def exit_code(*flags, **env):
            words = [REGISTRYD, f"--config={self.config}", *flags]
            return subprocess.call(words, env=env, timeout=TIMEOUT)

        managed = {"NOTIFY_SOCKET": str(self.directory / "notify")}
        self.write(cluster="1=192.0.2.1:1/192.0.2.1:2")
        self.assertEqual(exit_code(**managed), 1)
        self.assertEqual(exit_code(), 2)
        self.assertEqual(exit_code("--check", **managed), 2)
        self.write(cluster="1=127.0.0.1:1/127.0.0.1:2,2=127.0.0.1:3/127.0.0.1:4")
        self.assertEqual(exit_code(**managed), 2)
        self.write(nonsense="1")
        self.assertEqual(exit_code(**managed), 2)

    def test_alerts_name_what_there_is(self):
        subprocess.run([MAKE_CERTIFICATES, self.directory], check=True)
        member = self.directory / "member"
        self.write(cluster="1=127.0.0.1:0/127.0.0.1:0", node="1", client_tls=member)
        node = self.start()
        ready = node.process.stdout.readline()
        port = re.search(r" http=127.0.0.1:(\d+)", ready).group(1)
        url = f"http://127.0.0.1:{port}/metrics"

        def complete_metrics():
            with urllib.request.urlopen(url, timeout=TIMEOUT) as response:
                text = response.read().decode()
            return "raregistry_leader_changes_total" in text and text

        text = until(complete_metrics)
        wanted = set(re.findall(r"raregistry_\w+", pathlib.Path(ALERTS).read_text()))
        self.assertGreater(len(wanted), 8)
        # These exist only for a type that has messages.
        per_type = "messages_failing messages_parked message_longest_wait_seconds"
        per_type += " messages_sent_in_future"
        missing = {name for name in wanted if name not in text}
        self.assertEqual(missing, {f"raregistry_{name}" for name in per_type.split()})


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
