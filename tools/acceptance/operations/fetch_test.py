"""`registryctl debug fetch` on real clusters."""

import json
import os
import pathlib
import signal
import socket
import struct
import subprocess
import time
import unittest
from unittest import mock

from cluster import TIMEOUT, freeze, until
from machines import Machines

OLD = "20200101-000000-halted"


def frame(kind, payload):
    length, rest = struct.pack("<I", len(payload)), struct.pack("<HHI", kind, 0, 0)
    crc = 0xFFFFFFFF
    for byte in length + rest + payload:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return length + struct.pack("<I", crc ^ 0xFFFFFFFF) + rest + payload


def field(number, data):
    return bytes([number << 3 | 2, len(data)]) + data


def open_request(recording):
    return b"\x08\x01" + field(2, recording.encode())


class FetchTest(Machines):
    def run_ctl(self, *words, code=0):
        command = self.first_node_ctl(*words)
        run = subprocess.run(command, capture_output=True, text=True, umask=0)
        self.assertEqual(run.returncode, code, run.stdout + run.stderr)
        self.stderr = run.stderr
        return run.stdout

    def fetch(self, *flags, into="out", code=0):
        """Checks each downloaded file, and returns the rows of the result."""
        words = ["debug", "fetch", self.root / into, "--output=json", *flags]
        rows = json.loads(self.run_ctl(*words, code=code)).get("recordings", [])
        for row in (row for row in rows if not row["error"]):
            file = pathlib.Path(row["file"])
            source = self.root / row["node"] / "traces" / f"{row['id']}.trace"
            self.assertEqual(file, self.root / into / f"{row['node']}-{source.name}")
            self.assertEqual(file.read_bytes(), source.read_bytes())
            self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        self.assertEqual(list((self.root / into).glob("*.part")), [])
        return rows

    def replay(self, directory, *flags):
        command = ["tools/raregistry-replay", *flags, self.root / directory]
        return subprocess.check_output(command, text=True)

    def start_alone(self, content, **settings):
        """Starts one node that has the saved recording OLD."""
        self.configure(size=1, rejoin="manual", format="if_empty", **settings)
        self.start("1")
        self.await_voters("n1")
        traces = self.root / "n1/traces"
        traces.mkdir(exist_ok=True)
        (traces / f"{OLD}.trace").write_bytes(content)
        return traces

    def connect(self):
        """Returns a function that sends a FetchRequest and returns the response."""
        address = ("127.0.0.1", self.cluster.clients["1"])
        link = self.enterContext(socket.create_connection(address, TIMEOUT))
        stream = self.enterContext(link.makefile("rb"))

        def exchange(kind, payload):
            link.sendall(frame(kind, payload))
            return stream.read(int.from_bytes(stream.read(16)[:4], "little"))

        exchange(1, b"\x0dRARG\x10\x01\x18\x03")
        return lambda fetch: exchange(3, b"\x08\x01" + field(5, field(2, fetch)))

    def test_an_incident(self):
        self.configure(recorder_mib=4)
        self.create_cluster()
        self.ctl("register", "r", "job", "v", "--ttl=1s")
        self.ctl("wait", "r", "job", "--gone")
        first = self.fetch()
        self.assertEqual([row["node"] for row in first], ["n1", "n2", "n3"])
        self.assertIn("lease", self.replay("out", "--break=key=r/job gone", "--why"))

        self.kill("3")
        self.start("3")
        self.await_output("3", "-killed.trace")
        killed = self.fetch("--saved", "--match=killed", into="killed")
        self.assertEqual([row["node"] for row in killed], ["n3"])
        self.assertIn("steps as recorded", self.replay("killed"))
        (self.root / f"n3/traces/{OLD}.trace").write_bytes(b"too old to be fetched")
        both = [row["id"] for row in self.fetch(into="both") if row["node"] == "n3"]
        self.assertEqual(both[1:], [killed[0]["id"]])
        story = self.replay("both", "--story")
        self.assertRegex(story, "(?s)n3 is killed.*n3 starts again")
        self.assertNotIn("no majority", story)

        self.kill("3")
        freeze(self.running["2"].process)
        until(lambda: self.request("1", "GET", "/readyz") is None)
        alone, frozen, stopped = self.fetch(into="alone", code=1)
        self.assertEqual(alone["error"], "")
        self.assertGreater(alone["id"], first[0]["id"])
        self.assertIn("no response", frozen["error"])
        self.assertIn("no response", stopped["error"])
        self.assertIn("steps as recorded", self.replay("alone"))

    def test_a_node_without_a_new_recording_sends_its_killed_one(self):
        traces = self.start_alone(b"", recorder_mib=0)
        killed = time.strftime("%Y%m%d-%H%M%S-killed", time.gmtime())
        (traces / f"{killed}.trace").write_bytes(b"recent")
        failed, fetched = self.fetch(code=1)
        self.assertIn("no flight recorder", failed["error"])
        self.assertEqual((fetched["id"], fetched["error"]), (killed, ""))

    def test_only_recordings_are_sent(self):
        traces = self.start_alone(os.urandom(1_500_001))
        (traces / "link.trace").symlink_to(self.root / "shared.conf")
        os.mkfifo(traces / "pipe.trace")
        rows = self.fetch("--saved", code=1)
        failed = {row["id"]: bool(row["error"]) for row in rows}
        self.assertEqual(failed, {OLD: False, "link": True, "pipe": True})
        self.assertEqual(self.fetch("--saved", "--match=none", code=1), [])
        self.assertIn("no flight recorder", self.fetch(code=1)[0]["error"])
        for invalid in (f"../traces/{OLD}", "a\nb", "a" * 65):
            self.assertEqual(self.connect()(open_request(invalid)), b"")
        for words in ([], [self.root / "shared.conf"], [self.root, "--match=x"]):
            self.run_ctl("debug", "fetch", *words, code=2)

    def test_a_capture_is_saved_later(self):
        traces = self.start_alone(b"", recorder_mib=1)
        self.ctl("create", "before", "--kind=unique")
        self.assertIn(b"-asked", self.connect()(open_request("live")))
        self.assertNotIn(b"-asked", self.connect()(open_request("live")))
        self.ctl("create", "after", "--kind=unique")
        self.assertEqual(list(traces.glob("*-asked.trace")), [])
        # The first client never returns, which must not block another fetch.
        self.fetch()
        saved, later = sorted(traces.glob("*-asked.trace"))
        self.assertIn(b"after", later.read_bytes())
        self.assertIn(b"before", saved.read_bytes())
        self.assertNotIn(b"after", saved.read_bytes())

    def test_a_wait_and_an_outage_are_explained(self):
        self.start_alone(b"", recorder_mib=1)
        until(lambda: self.fetch() and self.stderr.count("waiting for n1") == 1)
        self.kill("1")
        self.run_ctl("debug", "dump", code=3)
        self.assertIn(f"at 127.0.0.1:{self.cluster.clients['1']}", self.stderr)

    def test_a_frozen_endpoint_delays_no_other_member(self):
        self.configure(recorder_mib=1)
        self.create_cluster()
        freeze(self.running["2"].process)
        self.cluster.endpoints = self.cluster.endpoints_of("21")
        out = self.root / "out"
        command = self.cluster.ctl_command("debug", "fetch", out, "--timeout=600s")
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as fetch:
            try:
                until(lambda: len(list(out.glob("n[13]-*.trace"))) == 2)
            finally:
                self.running["2"].process.send_signal(signal.SIGCONT)
        self.assertEqual(fetch.returncode, 0)
        self.assertIn("3 recordings overlap", self.replay("out"))

    def test_permission_and_audit(self):
        secret = self.root / "secret"
        line = self.run_ctl("account", "secret", "--offline", f"--out={secret}")
        digest = line.split("admin_secret_sha256 = ")[1].split()[0]
        self.start_alone(b"recorded" * 50_000, admin_secret_sha256=digest)
        send = self.connect()
        send(open_request(OLD))
        until(lambda: b"recorded" * 2 in send(b""))
        unaudited = field(2, OLD.encode())
        self.assertIn(b"no recording is open", self.connect()(unaudited))

        with mock.patch.dict(os.environ, RAREGISTRY_SECRET_FILE=str(secret)):
            self.ctl("account", "allow", "anonymous", "--allow=admin:*")
            self.fetch("--saved")
        self.assertIn("permission_denied", self.fetch("--saved", code=1)[0]["error"])
        self.assertIn(b"needs cluster", send(b""))
        self.await_output("1", "result=permission_denied")
        self.assertRegex(self.output("1"), f"account=admin .* action=fetch of={OLD}")
        self.assertEqual(self.output("1").count(f"action=fetch of={OLD}"), 2)


if __name__ == "__main__":
    unittest.main(buffer=True)
