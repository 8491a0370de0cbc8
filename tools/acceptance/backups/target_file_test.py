"""Exit code 0 of registryctl means that the file it wrote is complete."""

import json
import os
import pathlib
import queue
import resource
import signal
import subprocess
import tempfile
import threading
import unittest

from cluster import TIMEOUT, freeze, until
from ctl_fixture import CtlTest, run
from proxy import Proxy

INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def default_signals():
    for number in INTERRUPTS:
        signal.signal(number, signal.SIG_DFL)


class TargetFileTest(CtlTest):
    def setUp(self):
        super().setUp()
        self.node = self.found().nodes["1"]
        self.out = self.directory / "out"
        self.out.mkdir()
        self.file = self.out / "file"

    def temporaries(self):
        return {name for name in os.listdir(self.out) if name.endswith(".part")}

    def begin(self, *words, prepare=default_signals):
        """Starts a command, which the frozen node keeps from finishing."""
        freeze(self.node.process)
        before = self.temporaries()
        process = self.spawn_ctl(*words, preexec_fn=prepare)
        (name,) = until(lambda: self.temporaries() - before)
        # Until the command has locked the file, another one may remove it.
        inode = f":{(self.out / name).stat().st_ino} "
        until(lambda: inode in pathlib.Path("/proc/locks").read_text())
        return process

    def resume(self):
        self.node.process.send_signal(signal.SIGCONT)

    def test_overlapping_backups_do_not_share_a_file(self):
        self.fill(3)
        first, second, third = (self.begin("backup", self.file) for _ in range(3))
        self.assertEqual(len(self.temporaries()), 3)
        second.terminate()
        self.assertEqual(second.wait(TIMEOUT), 128 + signal.SIGTERM)
        self.resume()
        self.assertEqual([first.wait(TIMEOUT), third.wait(TIMEOUT)], [0, 0])
        self.assertEqual(os.listdir(self.out), ["file"])
        self.assert_restores(self.file.read_bytes())

    def test_a_signal_leaves_the_previous_file_and_nothing_else(self):
        self.file.write_text("previous")
        backup = ("backup", self.file)
        secret = ("account", "secret", "a", f"--out={self.file}")
        for words in (backup, secret):
            for number in INTERRUPTS:
                process = self.begin(*words)
                process.send_signal(number)
                self.assertEqual(process.wait(TIMEOUT), 128 + number)
                self.assertEqual(os.listdir(self.out), ["file"])
                self.assertEqual(self.file.read_text(), "previous")

    def test_a_signal_does_not_lose_the_secret_of_a_change_that_was_sent(self):
        hashes = self.ctl("account", "secret", "--offline", "--output=json").stdout
        admin = json.loads(hashes)
        cluster = self.cluster
        cluster.end("1")
        self.configure("1", admin_secret_sha256=admin["admin_secret_sha256"])
        cluster.start("1")
        env = os.environ | {"RAREGISTRY_SECRET": admin["secret"]}
        until(lambda: run(*cluster.ctl_command("account"), env=env).returncode == 0)
        unsignaled = queue.Queue()
        signaled = threading.Event()

        def signal_at_the_change(data):
            if b"marker" in data and not signaled.is_set():
                signaled.set()
                unsignaled.get().terminate()
            return data

        proxy = Proxy(cluster.clients["1"], requests=signal_at_the_change)
        self.addCleanup(proxy.close)
        cluster.endpoints = proxy.endpoint
        words = ("account", "create", "marker", "--allow=read:*")
        process = self.spawn_ctl(*words, f"--out={self.file}", env=env)
        unsignaled.put(process)
        self.assertEqual(process.wait(TIMEOUT), 0)
        self.assertTrue(signaled.is_set())
        cluster.endpoints = cluster.endpoints_of("1")
        self.ctl("registries", env={"RAREGISTRY_SECRET_FILE": str(self.file)})

    def test_nohup_keeps_a_backup_running(self):
        process = self.begin(
            "backup",
            self.file,
            prepare=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN),
        )
        process.send_signal(signal.SIGHUP)
        self.resume()
        self.assertEqual(process.wait(TIMEOUT), 0)

    def test_the_next_command_removes_what_sigkill_left(self):
        process = self.begin("backup", self.out / "monday")
        process.kill()
        process.wait()
        self.resume()
        (self.out / "download.part").touch()
        self.ctl("backup", self.out / "tuesday")
        self.assertEqual(sorted(os.listdir(self.out)), ["download.part", "tuesday"])

    def test_a_failed_write_leaves_the_previous_file(self):
        self.file.write_text("previous")
        result = self.ctl(
            "backup",
            self.file,
            code=2,
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (50, 50)),
        )
        self.assertIn(b"File too large", result.stderr)
        self.assertEqual(os.listdir(self.out), ["file"])
        self.assertEqual(self.file.read_text(), "previous")

    def test_the_summary_has_the_size_of_the_file(self):
        file = self.out / ("n" * 255)
        summary = json.loads(self.ctl("backup", file, "--output=json").stdout)
        self.assertEqual(summary["bytes"], file.stat().st_size)
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)

    def test_a_dangling_link_stays_a_link(self):
        link, file = self.out / "link", self.out / "behind"
        link.symlink_to(file.name)
        self.ctl("backup", link)
        self.assertTrue(link.is_symlink())
        self.assert_restores(file.read_bytes())

    def test_every_name_of_standard_output_gets_only_the_backup(self):
        # The link stands in for /dev/stdout, which a faulty program could replace.
        link = self.out / "stdout"
        link.symlink_to("/proc/self/fd/1")
        backups = []
        for name in ("-", link, "/dev/fd/1", "/proc/self/fd/1"):
            result = self.ctl("backup", name)
            self.assertEqual(b"revision" in result.stderr, name != "-")
            backups.append(result.stdout)
            with tempfile.TemporaryFile() as file:
                self.ctl("backup", name, stdout=file, stderr=subprocess.STDOUT)
                file.seek(0)
                backups.append(file.read())
        self.assert_restores(*backups)

    def test_a_fifo_and_another_descriptor_are_written_in_place(self):
        os.mkfifo(self.file)
        reader = self.spawn("cat", self.file)
        with self.file.open("wb") as fifo:
            self.ctl("backup", self.file, stdout=fifo)
        with tempfile.TemporaryFile() as file:
            self.ctl("backup", f"/dev/fd/{file.fileno()}", pass_fds=[file.fileno()])
            self.assert_restores(reader.communicate()[0], file.read())

    def test_a_backup_is_not_appended(self):
        self.file.write_text("previous")
        for name in ("-", "/dev/fd/1"):
            with self.file.open("ab") as file:
                result = self.ctl("backup", name, stdout=file, code=2)
            self.assertIn(b"file is not empty", result.stderr)
            self.assertEqual(self.file.read_text(), "previous")

    def test_a_secret_on_standard_output_stands_alone(self):
        for name in ("-", "/dev/fd/1"):
            result = self.ctl("account", "secret", "--offline", f"--out={name}")
            self.assertEqual(len(result.stdout.splitlines()), 1)
            self.assertIn(b"admin_secret_sha256 = ", result.stderr)


if __name__ == "__main__":
    unittest.main()
