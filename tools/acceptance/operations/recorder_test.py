"""The flight recorder of a real node stays within the node's memory and disk space.

MEMORY_MIB in the environment selects another memory limit than 256 MiB.
"""

import json
import os
import pathlib
import re
import signal
import ssl
import subprocess
import time
import unittest
from http.client import HTTPConnection, HTTPSConnection
from unittest import mock

from authority import Authority
from cluster import REGISTRYD, Cluster, until

MEMORY_MIB = int(os.environ.get("MEMORY_MIB", "256"))
SANITIZED = re.search(rb"__[at]san_init", pathlib.Path(REGISTRYD).read_bytes())


class RecorderTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(size=1, start=False, ctl_timeout=120)
        self.addCleanup(self.cluster.close)
        self.root = self.cluster.directory
        self.traces = self.root / "n1/traces"

    def start(self, **settings):
        self.cluster.configure("1", format="if_empty", **settings)
        node = self.cluster.start("1")
        self.cluster.ctl("create", "r", "--kind=unique")
        return node

    def restart(self):
        self.cluster.end("1")
        node = self.cluster.start("1")
        self.cluster.ctl("registries")
        return node

    def assert_memory(self, step, field="VmHWM", most=MEMORY_MIB):
        pid = self.cluster.nodes["1"].process.pid
        status = pathlib.Path(f"/proc/{pid}/status").read_text()
        mib = int(re.search(rf"{field}:\s*(\d+)", status)[1]) / 1024
        print(f"{field} after {step}: {mib:.0f} MiB")
        if not SANITIZED:
            self.assertLessEqual(mib, most, step)

    def story(self, path=None):
        command = ["tools/replay", "--story", path or self.traces]
        return subprocess.check_output(command, text=True)

    def fill(self, tls):
        """Writes one record at a time.

        With megabytes in flight, no checkpoint may fit, and a dump is then refused.
        """
        context = ssl.create_default_context(cafile=tls / "ca.crt")
        link = HTTPSConnection("localhost", self.cluster.http["1"], context=context)
        self.addCleanup(link.close)
        for key in range(MEMORY_MIB * 13):
            link.request("PUT", f"/v1/records/r/{key}", b"v" * 30_000)
            if b"no_space" in link.getresponse().read():
                return self.assertGreater(key, MEMORY_MIB * 9)
        self.fail("the node never became full")

    def test_a_full_node_stays_within_its_memory(self):
        tls = Authority(self.root, "ca").issue("node", "IP:127.0.0.1,DNS:localhost")
        self.enterContext(mock.patch.dict(os.environ, RAREGISTRY_TLS=str(tls)))
        node = self.start(
            memory_mib=MEMORY_MIB, peer_tls=tls, client_tls=tls, founding_wait_ms=None
        )
        self.assert_memory("start", "RssAnon", 24)
        self.fill(tls)
        self.assert_memory("fill")
        self.cluster.ctl("debug", "dump")
        self.assert_memory("dump")
        self.cluster.ctl("backup", str(self.root / "backup"))
        self.assert_memory("backup")
        self.assertNotIn("is too small", "".join(node.log))
        self.assertIn("-killed.trace", self.restart().await_log("flight recorder"))
        self.assert_memory("restart")

        files = sorted(self.traces.iterdir())
        self.assertEqual([f.stem.split("-")[-1] for f in files], ["asked", "killed"])
        report = subprocess.check_output(["tools/replay", *files], text=True)
        self.assertEqual(report.count("steps as recorded"), 2, report)

    def test_a_limit_that_is_too_small_is_reported(self):
        warning = self.start(memory_mib=64).await_log("64 MiB is too small")
        self.assertIn("lower recorder_mib", warning)

    def test_a_failed_save_is_not_repeated(self):
        self.start(recorder_mib=1)
        self.traces.write_text("a file in place of the directory")
        self.assertIn("could not save", self.restart().await_log("flight record"))
        self.assertIn("not saving", self.restart().await_log("flight record"))

    def kill_on_a_full_disk(self):
        """Returns the file whose removal frees the disk."""
        full = self.root / "full"
        preload = os.path.abspath("tools/inspect/libslow_sync.so")
        self.enterContext(
            mock.patch.dict(os.environ, LD_PRELOAD=preload, FULL_DISK=str(full))
        )
        self.start(recorder_mib=1)
        full.touch()
        self.assertIn("keeps it in memory", self.restart().await_log("could not save"))
        return full

    def assert_only_the_first_process_was_saved(self):
        (killed,) = self.traces.glob("*-killed.trace")
        self.assertEqual(killed.stat().st_mode & 0o777, 0o600)
        self.assertIn("n1 leads term 1\n", self.story(killed))
        self.cluster.end("1", signal.SIGTERM)
        again = self.cluster.run_registryd("1", "save_recording")
        self.assertNotEqual(again.returncode, 0)

    def test_a_full_disk_delays_one_recording(self):
        full = self.kill_on_a_full_disk()
        # A clean stop ends the five minutes in which no second kill is saved.
        self.cluster.end("1", signal.SIGTERM)
        self.cluster.start("1")
        self.cluster.ctl("create", "again", "--kind=unique")
        node = self.restart()
        self.assertIn("still unsaved", node.await_log("cannot be kept"))
        node.await_log("that recording is lost")
        # These snapshots replace the Raft log at which the recording begins.
        for name in "first", "second", "third":
            self.cluster.ctl("create", name, "--kind=unique")
            self.cluster.ctl("backup", str(self.root / name))
        full.unlink()
        self.cluster.ctl("debug", "fetch", str(self.root / "out"))
        self.assertIn("n1 is killed", self.story(self.root / "out"))
        self.assert_only_the_first_process_was_saved()

    def test_the_next_start_saves_a_delayed_recording(self):
        full = self.kill_on_a_full_disk()
        self.cluster.end("1", signal.SIGTERM)
        full.unlink()
        self.cluster.start("1").await_log("-killed.trace")
        self.assert_only_the_first_process_was_saved()

    def test_a_command_saves_a_delayed_recording(self):
        full = self.kill_on_a_full_disk()
        self.cluster.end("1", signal.SIGTERM)
        full.unlink()
        saved = self.cluster.run_registryd("1", "save_recording")
        self.assertEqual(saved.returncode, 0, saved)
        self.cluster.start("1")
        self.assert_only_the_first_process_was_saved()

    def test_a_command_saves_both_recordings(self):
        full = self.kill_on_a_full_disk()
        self.cluster.ctl("create", "later", "--kind=unique")
        self.cluster.end("1")
        full.unlink()
        saved = self.cluster.run_registryd("1", "save_recording")
        self.assertEqual(saved.returncode, 0, saved)
        self.assertEqual(len(list(self.traces.glob("*-killed.trace"))), 2)

    def test_another_cluster_gets_no_delayed_recording(self):
        full = self.kill_on_a_full_disk()
        self.cluster.end("1", signal.SIGTERM)
        full.unlink()
        # Any node that starts would delete the recording of a missing directory.
        for path in list(self.traces.parent.iterdir()):
            path.rename(self.root / f"old-{path.name}")
        formatted = self.cluster.run_registryd("1", "format", "--cluster_token=other")
        self.assertEqual(formatted.returncode, 0, formatted)
        saved = self.cluster.run_registryd("1", "save_recording")
        self.assertIn("belongs to a different node", saved.stderr)
        self.assertEqual(list(self.traces.glob("*")), [])

    def test_a_failed_start_keeps_the_recording(self):
        self.start(recorder_mib=1)
        self.cluster.end("1")
        failed = self.cluster.run_registryd("1", "--cluster_token=other")
        self.assertNotEqual(failed.returncode, 0)
        line = self.start(recorder_mib=2).await_log("flight record")
        self.assertIn("-killed.trace", line)

    def test_the_story_tells_of_the_kill(self):
        self.start(recorder_mib=1)
        self.restart().await_log("-killed.trace")
        self.cluster.ctl("debug", "dump")
        self.assertRegex(self.story(), "(?s)n1 is killed.*n1 starts again, after")

    def test_a_gap_between_two_recordings_is_not_an_outage(self):
        self.start(recorder_mib=1)
        self.restart().await_log("-killed.trace")
        time.sleep(3)  # longer than the assumed absence
        link = HTTPConnection("localhost", self.cluster.http["1"])
        self.addCleanup(link.close)
        for _ in range(80):  # overwrites the start of the recording
            link.request("PUT", "/v1/records/r/k", b"v" * 20_000)
            link.getresponse().read()
        self.cluster.ctl("debug", "dump")
        self.assertIn("n1 starts again, at a time that was not", self.story())
        for flag, guess in (
            ("faults_out", r"Kill of n1 .* for 3.000s \(assumed\)"),
            ("scenario_out", "down_us=3000000 .* a guess: no recording shows"),
        ):
            command = ["tools/replay", f"--{flag}={self.root}/out", self.traces]
            self.assertRegex(subprocess.check_output(command, text=True), guess)

    def test_a_failing_disk_leaves_a_recording(self):
        failing = self.root / "failing"
        preload = os.path.abspath("tools/inspect/libslow_sync.so")
        with mock.patch.dict(os.environ, LD_PRELOAD=preload, FAILING_SYNC=str(failing)):
            node = self.start(recorder_mib=1)
        failing.touch()
        write = self.cluster.ctl_command("create", "s", "--kind=unique")
        with subprocess.Popen(write) as writer:
            node.process.wait()
            writer.kill()
        self.assertIn("n1 halts: the Raft log could not be written", self.story())

    def test_partial_and_old_recordings_are_deleted(self):
        self.start()
        self.cluster.end("1", signal.SIGTERM)
        self.traces.mkdir()
        kept = self.traces / "2-killed.trace"
        for name in ("1-halted.trace", kept.name, "3-asked.trace", "4.trace.part"):
            (self.traces / name).write_bytes(bytes(1 << 20))
        self.start(recorder_saved_mib=1)
        until(lambda: not list(self.traces.glob("*.part")))
        dump = json.loads(self.cluster.ctl("debug", "dump", "--output=json"))
        new = pathlib.Path(dump["members"][0]["file"])
        self.assertEqual(set(self.traces.iterdir()), {kept, new})

    def test_fetch_names_the_directory_of_record(self):
        self.start(record=self.root / "inputs")
        fetch = self.cluster.run_ctl("debug", "fetch", self.root / "out", code=1)
        self.assertIn(str(self.root / "inputs"), str(fetch.stdout))


if __name__ == "__main__":
    unittest.main()
