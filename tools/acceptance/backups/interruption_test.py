"""Interrupts every command that writes a file or a data directory, at each step.

The result must be complete or absent, the exit code must say which, and the command
must work when it is repeated. After SIGKILL, which leaves the program no choice of
exit code, temporary files may remain. `registryctl export` is not in the table because
it writes only to standard output.
"""

import concurrent.futures
import itertools
import os
import re
import shutil
import signal
import subprocess
import unittest
import unittest.mock

from disk_fixture import (
    LISTEN,
    NAMES,
    REGISTRYCTL,
    REGISTRYD,
    DiskCase,
    contents,
    run,
    started,
)

LIBRARY = os.path.abspath("tools/acceptance/backups/libinterrupt_at_step.so")
DISK_FULL = 0  # In place of a signal: the step fails.


def interrupting(step, number):
    return os.environ | {
        "LD_PRELOAD": LIBRARY,
        "INTERRUPT_STEP": str(step),
        "INTERRUPT_SIGNAL": str(int(number)),
        "ASAN_OPTIONS": "verify_asan_link_order=0",
    }


def steps_in(stderr):
    return re.findall(r"step (\w+)\n", stderr)


class Command:
    """A row of the table. Each run has an instance, and a directory of its own."""

    repeated_when_complete = 0  # The exit code of that repetition.
    survives_a_full_disk = False
    temporary = (".tmp", ".part", ".unfinished")
    killed = False

    def __init__(self, case, directory):
        self.case = case
        self.directory = directory
        self.file = directory / "result"
        self.prepare()

    def prepare(self):
        pass

    def words(self):
        raise NotImplementedError

    def is_complete(self):
        """False if the result is absent. The test fails if it is partial."""
        raise NotImplementedError

    def repeat(self, complete):
        self.case.expect(self.repeated_when_complete if complete else 0, self.words())

    def leftovers(self):
        names = contents(self.directory)
        return [name for name in names if name.endswith(self.temporary)]

    def registryctl(self, *words):
        endpoints = f"--endpoints={self.case.cluster.endpoints}"
        return [REGISTRYCTL, endpoints, "--timeout=30s", *words]


class Format(Command):
    repeated_when_complete = 3
    survives_a_full_disk = True
    names = 0

    def prepare(self):
        (self.directory / "lost+found").mkdir()

    def words(self):
        return self.case.registryd(self.directory, "format")

    def is_complete(self):
        if not (self.directory / "identity").exists():
            return False
        self.case.assertEqual(self.case.inspect(self.directory)[0], self.names)
        return True


class Restore(Format):
    names = NAMES

    def words(self):
        backup = str(self.case.backup)
        return self.case.registryd(self.directory, "restore", backup, "--now")


class Recover(Command):
    def prepare(self):
        shutil.copytree(self.case.survivor, self.directory, dirs_exist_ok=True)

    def words(self):
        return self.case.registryd(self.directory, "recover", "--go", "--now")

    def is_complete(self):
        copies = list(self.directory.glob("before-recovery-*"))
        if copies:
            self.case.assertEqual(contents(min(copies)), contents(self.case.survivor))
        names, index = self.case.inspect(self.directory)
        self.case.assertEqual(names, NAMES)
        return index > self.case.survivor_index


class SaveRecording(Command):
    temporary = (".part",)  # The killed node may have left others.

    def prepare(self):
        self.case.expect(0, self.case.registryd(self.directory, "format"))
        with self.case.serving(self.directory) as node:
            while "leads term" not in (line := node.stderr.readline()):
                self.case.assertTrue(line)
            node.kill()

    def words(self):
        return self.case.registryd(self.directory, "save_recording")

    def is_complete(self):
        sizes = {file.stat().st_size for file in self.directory.glob("traces/*.trace")}
        # Every copy of one recording has the same size.
        self.case.assertLessEqual(len(sizes), 1)
        self.case.assertNotIn(0, sizes)
        return bool(sizes)

    def repeat(self, complete):
        done = run(self.words())
        if not (complete and "is already in" in done.stderr):
            self.case.assertEqual(done.returncode, 0, done.stderr)


class Backup(Command):
    def prepare(self):
        self.file.write_bytes(b"the previous backup")

    def words(self):
        return self.registryctl("backup", str(self.file))

    def is_complete(self):
        if self.file.read_bytes() == b"the previous backup":
            return False
        output = self.case.expect(0, [REGISTRYD, "restore", str(self.file), "--check"])
        self.case.assertIn(f"{NAMES} names", output)
        return True


class OfflineSecret(Command):
    repeated_when_complete = 2

    def words(self):
        return [REGISTRYCTL, "account", "secret", "--offline", f"--out={self.file}"]

    def is_complete(self):
        if self.file.exists():
            self.case.assertRegex(self.file.read_text(), r"\A\S{32,}\n\Z")
        return self.file.exists()


class CreateAccount(Command):
    verb = ("create", "--allow=read:*")

    def account(self, *words):
        return self.registryctl("account", words[0], self.directory.name, *words[1:])

    def as_admin(self, words):
        return ["env", f"RAREGISTRY_SECRET={self.case.admin}"] + words

    def words(self):
        return self.as_admin(self.account(*self.verb, f"--out={self.file}"))

    def is_complete(self):
        if self.file.exists():
            lookup = self.registryctl("lookup", "s", "k0")
            environment = os.environ | {"RAREGISTRY_SECRET_FILE": str(self.file)}
            self.case.expect(0, lookup, env=environment)
        return self.file.exists()

    def repeat(self, complete):
        # SIGKILL can fall between the change in the cluster and the rename of the
        # file. The account then exists, and gets its file from `account secret`.
        if run(self.words()).returncode != 0:
            self.case.assertTrue(complete or self.killed)
            renew = self.account("secret", f"--out={self.file}")
            self.case.expect(0, self.as_admin(renew))


class RenewSecret(CreateAccount):
    verb = ("secret",)

    def prepare(self):
        self.case.expect(0, self.as_admin(self.account(*CreateAccount.verb)))

    repeat = Command.repeat


COMMANDS = (
    Format,
    Restore,
    Recover,
    SaveRecording,
    Backup,
    OfflineSecret,
    CreateAccount,
    RenewSecret,
)


class InterruptionTest(DiskCase):
    runs = itertools.count()

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.admin = cls.cluster.administrator("recorder_mib = 1\n")

    def new_directory(self):
        directory = self.directory / f"run{next(self.runs)}"
        directory.mkdir()
        return directory

    def at_each_step(self, what, steps, numbers, attempt):
        """Runs in parallel, because `restore` and `recover` sleep up to a second."""
        self.assertGreater(len(steps), 2)
        # With this variable registryd does not restart itself, which saves CPU time.
        quick = unittest.mock.patch.dict(os.environ, GLIBC_TUNABLES="")
        with quick, concurrent.futures.ThreadPoolExecutor(32) as pool:
            futures = {
                (step, name, number): pool.submit(attempt, step, number)
                for step, name in enumerate(steps, 1)
                for number in [(signal.SIGTERM, signal.SIGINT)[step % 2], *numbers]
            }
        for (step, name, number), future in futures.items():
            with self.subTest(what, step=step, call=name, signal=number):
                future.result()

    def interrupt(self, row, step, number):
        command = row(self, self.new_directory())
        command.killed = number == signal.SIGKILL
        before = contents(command.directory) if row is not SaveRecording else None
        done = run(command.words(), env=interrupting(step, number))
        complete = command.is_complete()
        # The number of sends varies, so a run may end before its step.
        if not command.killed or len(steps_in(done.stderr)) < step:
            self.assertEqual(done.returncode == 0, complete, done.stderr)
            self.assertEqual(command.leftovers(), [])
            if not complete and number != DISK_FULL:
                # A shell reports death by the signal as 128 + N as well.
                self.assertIn(done.returncode, (128 + number, -number), done.stderr)
            if not complete and before is not None:
                self.assertEqual(contents(command.directory), before)
        if not complete or command.killed:
            command.repeat(complete)
            self.assertTrue(command.is_complete())
        self.assertEqual(command.leftovers(), [])
        shutil.rmtree(command.directory)

    def test_every_command_at_every_step(self):
        self.survivor = self.restored(self.directory / "survivor")
        self.survivor_index = self.inspect(self.survivor)[1]
        for row in COMMANDS:
            undisturbed = row(self, self.new_directory())
            output = self.expect(0, undisturbed.words(), env=interrupting(0, 0))
            self.assertTrue(undisturbed.is_complete())
            self.at_each_step(
                row.__name__,
                steps_in(output),
                [signal.SIGKILL] + [DISK_FULL] * row.survives_a_full_disk,
                lambda step, number: self.interrupt(row, step, number),
            )

    def test_a_recording_is_durable_before_it_gets_its_name(self):
        command = SaveRecording(self, self.new_directory())
        steps = steps_in(self.expect(0, command.words(), env=interrupting(0, 0)))
        self.assertIn("pwrite fdatasync fsync renameat fsync", " ".join(steps))

    def test_a_node_that_formats_its_own_directory(self):
        """Its exit code is 0 for every stop, so only the next start can tell."""

        def attempt(step, number):
            data = self.new_directory()
            words = self.registryd(data, "--format=if_empty", *LISTEN)
            code = -number if number == signal.SIGKILL else 0
            self.expect(code, words, env=interrupting(step, number))
            with self.serving(data, "--format=if_empty"):
                pass
            shutil.rmtree(data)

        words = self.registryd(self.new_directory(), "format")
        steps = steps_in(self.expect(0, words, env=interrupting(0, 0)))
        self.at_each_step("if_empty", steps, [signal.SIGKILL], attempt)

    def test_a_dump(self):
        """The nodes write the files, so the command must not claim a missing one."""
        words = [REGISTRYCTL, f"--endpoints={self.cluster.endpoints}", "debug", "dump"]

        def assert_complete(output):
            files = re.findall(r"/\S+\.trace", output)
            self.assertEqual(len(files), 3, output)
            self.assertTrue(all(os.path.getsize(file) for file in files))

        for step, number in itertools.product(
            (4, 7, 10), (signal.SIGTERM, signal.SIGKILL)
        ):
            done = run(words, env=interrupting(step, number))
            if done.returncode == 0:
                assert_complete(done.stdout)
            else:
                self.assertIn(done.returncode, (128 + number, -number), done.stderr)
        assert_complete(self.expect(0, words))

    def assert_stops(self, child, data, before):
        child.terminate()
        self.assertEqual(child.wait(), 128 + signal.SIGTERM)
        self.assertEqual(contents(data), before)

    def test_the_wait_for_leases(self):
        for data, words in (
            (self.new_directory(), ["restore", str(self.backup)]),
            (self.restored(self.new_directory()), ["recover", "--go"]),
        ):
            before = contents(data)
            with self.subTest(words[0]), started(self.registryd(data, *words)) as child:
                self.assertIn("waiting", child.stderr.readline())
                self.assert_stops(child, data, before)

    def test_the_wait_for_a_backup_from_a_pipe(self):
        words = self.registryd(self.directory, "restore", "-", "--now")
        with started(words, stdin=subprocess.PIPE) as child:
            # This is more than the pipe holds, so the command has begun to read.
            child.stdin.buffer.write(self.backup.read_bytes()[:-1])
            child.stdin.flush()
            self.assert_stops(child, self.directory, {})

    def test_the_wait_for_the_configuration(self):
        data, config = self.new_directory(), self.directory / "config"
        os.mkfifo(config)
        commands = ("format", "restore --empty", "recover", "save_recording", "--check")
        for words in commands:
            command = self.registryd(data, *words.split(), f"--config={config}")
            with self.subTest(words), started(command) as child, open(config, "w"):
                self.assert_stops(child, data, {})


if __name__ == "__main__":
    unittest.main()
