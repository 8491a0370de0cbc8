"""`format`, `restore` and `recover`: flags, users, fresh mounts and pipes."""

import concurrent.futures
import os
import resource
import shutil
import signal
import subprocess
import unittest

import skip
from cluster import REGISTRYCTL, until
from disk_fixture import LISTEN, NAMES, REGISTRYD, DiskCase, contents, run, started

SERVICE = 65534
AS_SERVICE = {"user": SERVICE, "group": SERVICE, "extra_groups": []}

# The commands that obey each action flag; "" is the node itself.
OBEYED = {
    "--incarnation=2": {"format"},
    "--join": {"format"},
    "--go": {"recover"},
    "--now": {"recover", "restore"},
    "--empty": {"restore"},
    "--print-effective-config": {""},
    "--check": {"", "format", "recover", "restore"},
    "--version": {"", "format", "recover", "restore", "save_recording"},
    "--help": {"", "format", "recover", "restore", "save_recording"},
}


def in_parallel(function, cases):
    """`restore` and `recover --go` each sleep until the next full second."""
    with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
        list(pool.map(function, cases))


class FlagsTest(DiskCase):
    def test_the_table_has_every_action_flag(self):
        flags = self.expect(0, [REGISTRYD, "--help"]).split("  --config=FILE  ")[1]
        lines = [line for line in flags.splitlines() if line.startswith("  --")]
        names = [line.split()[0].split("=")[0] for line in lines]
        self.assertEqual(names, [flag.split("=")[0] for flag in OBEYED])

    def test_a_flag_that_is_not_obeyed_is_refused(self):
        for flag, commands in OBEYED.items():
            for command in OBEYED["--help"] - commands:
                with self.subTest(command=command, flag=flag):
                    words = command.split() + ["backup"] * (command == "restore")
                    output = self.expect(
                        2, self.registryd(self.directory, *words, flag)
                    )
                    self.assertIn(flag.split("=")[0] + " can only be used with", output)
                    self.assertEqual(contents(self.directory), {})

    def test_check_never_writes(self):
        old = self.restored(self.directory / "old")
        new = self.directory / "above" / "new"
        before = contents(self.directory)
        for code, data, words, says in (
            (0, new, ["--format=if_empty"], "is valid"),
            (0, new, ["--print-effective-config"], "node = 1"),
            (2, new, ["--print-effective-config", "--node=9"], "9"),
            (0, new, ["format", "--join", "--heartbeat_ms=40"], "not formatted yet"),
            (3, old, ["format"], "already formatted"),
            (0, new, ["restore", str(self.backup)], f"{NAMES} names"),
            (0, old, ["restore", str(self.backup), "--now"], "can be restored"),
            (0, new, ["restore", "--empty"], "is valid"),
            (0, old, ["recover"], "rank"),
            (0, old, ["recover", "--go"], "recovered into a new cluster"),
            (3, new, ["recover", "--go", "--now"], "No such file"),
        ):
            with self.subTest(words=words):
                command = self.registryd(data, "--check")
                if "--node=9" in words:
                    command.remove("--node=1")
                self.assertIn(says, self.expect(code, command + words))
                self.assertEqual(contents(self.directory), before)

    def test_check_verifies_a_backup_next_to_its_running_cluster(self):
        check = [REGISTRYD, "restore", "--check"]
        config = f"--config={self.cluster.directory}/n1.conf"
        self.expect(0, check + [str(self.backup), config])
        self.expect(0, check + [str(self.backup)])
        self.expect(2, check + [str(self.backup), "--node=1"])
        self.expect(3, check + [str(self.directory / "missing")])
        good = self.backup.read_bytes()
        flipped = good[:99_999] + bytes([good[99_999] ^ 1]) + good[100_000:]
        for bad in (b"", good[:30], good[:99_999], good[:-1], good + b"\n", flipped):
            (self.directory / "bad").write_bytes(bad)
            self.assertIn("damaged", self.expect(3, check + [f"{self.directory}/bad"]))
            piped = subprocess.run(check + ["-"], input=bad, capture_output=True)
            self.assertEqual(piped.returncode, 3)


class DirectoryTest(DiskCase):
    def test_restore_reads_pipes(self):
        def restore(case):
            data = self.directory / f"n{case[0]}"
            words = self.registryd(data, "--now")
            environment = os.environ | {"B": str(self.backup), "F": f"{data}.fifo"}
            self.expect(0, ["bash", "-c", case[1], "bash"] + words, env=environment)
            self.assertEqual(self.inspect(data)[0], NAMES)

        scripts = (
            'cat "$B" | "$@" restore -',
            'cat "$B" | "$@" restore /dev/stdin',
            '"$@" restore /dev/stdin <"$B"',
            '"$@" restore <(cat "$B")',
            'mkfifo "$F"; cat "$B" >"$F" & "$@" restore "$F"',
        )
        in_parallel(restore, list(enumerate(scripts)))

    def test_lost_output_is_distinguished_from_a_failed_command(self):
        for name, words in (
            ("a", ["format"]),
            ("b", ["restore", str(self.backup), "--now"]),
            ("b", ["recover", "--go", "--now"]),
        ):
            data = self.directory / name
            full = ["sh", "-c", '"$@" >/dev/full', "sh"] + self.registryd(data, *words)
            self.assertNotIn("is complete", self.expect(1, full + ["--check"]))
            self.assertIn(f"{data} is complete", self.expect(1, full))
            self.inspect(data)

    def test_a_file_size_limit_is_a_failed_write(self):
        def limit():
            resource.setrlimit(resource.RLIMIT_FSIZE, (50_000, 50_000))

        restore = self.registryd(self.directory, "restore", str(self.backup), "--now")
        self.assertIn("too large", self.expect(1, restore, preexec_fn=limit))
        self.assertEqual(contents(self.directory), {})

    def test_format_and_its_check_refuse_what_is_no_directory(self):
        (self.directory / "file").touch()
        (self.directory / "link").symlink_to("missing")
        for name in ("file", "link", "file/below", "link/below"):
            words = self.registryd(self.directory / name, "format")
            self.assertIn("not a directory", self.expect(3, words + ["--check"]))
            self.expect(3, words)
        (self.directory / "missing").mkdir()
        self.expect(0, self.registryd(self.directory / "link", "format", "--check"))

    def test_restore_ignores_sighup(self):
        words = self.registryd(self.directory, "restore", "-", "--now")
        with started(words, stdin=subprocess.PIPE) as restore:
            # The write returns once the command reads, and it waits for the end.
            restore.stdin.buffer.write(self.backup.read_bytes())
            restore.send_signal(signal.SIGHUP)
            restore.communicate()
        self.assertEqual(restore.returncode, 0)

    def test_a_fresh_mount_is_empty(self):
        (self.directory / "lost+found").mkdir()
        (self.directory / "lost+found" / "#12").write_text("kept")
        self.assertEqual(self.inspect(self.restored(self.directory))[0], NAMES)
        self.assertEqual(contents(self.directory)["lost+found/#12"], b"kept")

    def test_restore_deletes_nothing_that_it_did_not_write(self):
        data = self.restored(self.directory / "data")

        def refused():
            before = contents(data)
            restore = self.registryd(data, "restore", "--empty", "--now")
            self.assertIn("is not empty", self.expect(3, restore))
            self.assertEqual(contents(data), before)

        refused()
        (data / "restore.unfinished").touch()
        refused()
        (data / "identity").unlink()
        (data / "notes").touch()
        refused()
        (data / "notes").unlink()
        (data / "restore.unfinished").unlink()
        refused()  # This is a data directory that has lost its identity file.

    def test_no_empty_cluster_replaces_a_restore_that_is_not_finished(self):
        serve = self.registryd(self.directory, "--format=if_empty", *LISTEN)
        with started(self.registryd(self.directory, "restore", "--empty")) as waiting:
            self.assertIn("waiting", waiting.stderr.readline())
            waiting.send_signal(signal.SIGSTOP)
            self.expect(3, serve)
            self.expect(
                3, self.registryd(self.directory, "restore", "--empty", "--now")
            )
        self.restored(self.directory)
        (self.directory / "identity").rename(self.directory / "restore.unfinished")
        for words in (["format"], ["format", "--check"]):
            output = self.expect(3, self.registryd(self.directory, *words))
            self.assertIn("repeat `registryd restore`", output)
        self.assertIn("repeat `registryd restore`", self.expect(3, serve))
        self.assertEqual(self.inspect(self.restored(self.directory))[0], NAMES)


class UsersTest(DiskCase):
    """The directories belong to a service's user, as with the Debian package."""

    def setUp(self):
        super().setUp()
        self.directory.chmod(0o755)
        self.program = shutil.copy(REGISTRYD, self.directory)
        try:
            result = run([self.program, "--help"], **AS_SERVICE)
        except OSError as error:
            # CI does not have to run as root, so it allows this skip.
            skip.because(f"needs root, to run a program as another user: {error}")
        # Root keeps conda-forge's libraries in its private home directory.
        loads = "error while loading shared libraries" not in result.stderr
        skip.require(loads, "libraries that another user can read")

    def mount(self, name):
        data = self.directory / name
        data.mkdir(0o750)
        (data / "lost+found").mkdir(0o700)
        os.chown(data, SERVICE, SERVICE)
        return data

    def assert_the_service_can_use(self, data):
        for path in [data, *data.rglob("*")]:
            if path.name != "lost+found":
                owner = (path.stat().st_uid, path.stat().st_gid)
                self.assertEqual(owner, (SERVICE, SERVICE), path)
        with self.serving(data, **AS_SERVICE):
            pass

    def run_and_kill(self, data, **user):
        serve = self.registryd(data, *LISTEN, "--format=if_empty")
        with started(serve, **user) as node:
            address = node.stdout.readline().split(" client=")[1].split()[0]
            # A node that is ready may not have recorded anything yet.
            dump = [REGISTRYCTL, f"--endpoints={address}", "debug", "dump"]
            until(lambda: run(dump).returncode == 0)
            node.kill()

    def test_a_node_that_root_has_run_leaves_its_files_to_the_service(self):
        data = self.mount("run-once-as-root")
        self.run_and_kill(data)
        # The node saves the recording in the background, and a stop waits for that.
        with self.serving(data):
            pass
        self.assertTrue(list(data.glob("traces/*-killed.trace")))
        self.assert_the_service_can_use(data)

    def test_root_saves_the_recording_of_the_killed_service(self):
        data = self.mount("killed")
        self.run_and_kill(data, **AS_SERVICE)
        output = self.expect(0, self.registryd(data, "save_recording"))
        self.assertIn("-killed.trace", output)
        self.assert_the_service_can_use(data)

    def test_each_command_as_root_and_as_the_service(self):
        self.assertEqual(self.backup.stat().st_mode & 0o777, 0o600)

        def create_and_recover(case):
            command, user, below = case
            data = self.mount(f"{command}-{bool(user)}-{bool(below)}") / below
            # The service cannot open root's backup, or root's pipe by its name.
            source = "/dev/stdin" if user else str(self.backup)
            words = [command] + [source, "--now"] * (command == "restore")
            with subprocess.Popen(["cat", self.backup], stdout=subprocess.PIPE) as cat:
                self.expect(0, self.registryd(data, *words), stdin=cat.stdout, **user)
            self.assert_the_service_can_use(data)
            if command == "restore":
                self.expect(0, self.registryd(data, "recover", "--go", "--now"), **user)
                self.assert_the_service_can_use(data)
                self.assertEqual(self.inspect(data)[0], NAMES)

        cases = [
            (command, user, below)
            for command in ("format", "restore")
            for user in ({}, AS_SERVICE)
            for below in ("", "new/n1")
        ]
        in_parallel(create_and_recover, cases)

    def test_a_directory_that_cannot_be_written_is_reported_before_the_wait(self):
        restore = self.registryd(self.directory / "roots", "restore", "--empty")
        (self.directory / "roots").mkdir(0o755)
        output = self.expect(1, restore, **AS_SERVICE)
        self.assertIn("Permission denied", output)
        self.assertNotIn("waiting", output)

    def test_root_in_a_directory_that_the_service_writes_through_its_group(self):
        restore = ["restore", "--empty", "--now"]
        for name, below, commands in (
            ("a", "", [["format"]]),
            ("b", "n1", [restore, ["recover", "--go", "--now"]]),
        ):
            mount = self.mount(name)
            os.chown(mount, 0, SERVICE)
            mount.chmod(0o2770)
            for words in commands:
                output = self.expect(0, self.registryd(mount / below, *words))
                self.assertIn(f"group {SERVICE} can only read", output)
                self.expect(0, ["sh", "-c", output.split("run `")[1].split("`")[0]])
            with self.serving(mount / below, **AS_SERVICE):
                pass
        output = self.expect(0, self.registryd(self.mount("own"), "format"))
        self.assertNotIn("warning", output)

    def test_an_owner_who_cannot_reach_the_directory(self):
        data = self.mount("data")
        self.directory.chmod(0o700)
        restore = self.registryd(data, "restore", "--empty")
        self.assertIn("who cannot open it", self.expect(1, restore))
        self.assertIn("owned by root", self.expect(0, self.registryd(data, "format")))


if __name__ == "__main__":
    unittest.main()
