"""Records through Python and registryctl. Arguments: registryd and registryctl."""

import asyncio
import json
import os
import subprocess
import sys

import raregistry
import raregistry.aio
from http_case import HttpCase, main
from cluster import TIMEOUT, until

LARGEST = bytes(range(256)) * 256


class RecordsTest(HttpCase):
    def setUp(self):
        self.await_version()
        super().setUp()
        self.address = f"localhost:{self.cluster.http['1']}"
        client = self.enterContext(raregistry.Client(self.address, timeout=TIMEOUT))
        self.jobs = client.unique(self.registry)

    def records(self, subcommand, *args, **options):
        return self.cluster.ctl("records", subcommand, self.registry, *args, **options)

    def raw_ctl(self, *args, data=b"", code=0, env=None):
        command = self.command(*args)
        result = subprocess.run(command, input=data, capture_output=True, env=env)
        self.assertEqual(result.returncode, code, result)
        return result

    def command(self, *args):
        return [sys.argv[2], f"--endpoints={self.cluster.endpoints}", *args]

    def import_lines(self, lines, *args, code=0):
        data = json.dumps([{"registry": self.registry} | line for line in lines])
        return self.raw_ctl("import", "-", *args, data=data.encode(), code=code)

    def activate(self, key):
        session = self.new_session()
        hosts = f"names/{self.registry}.hosts/host?create=duplicate"
        self.ok("PUT", f"{hosts}&session={session}", "0123456789abcdef")
        self.ok("PUT", f"names/{self.registry}/{key}?session={session}", "actor")

    def test_a_checkpoint_outlives_its_lock_and_a_replaced_holder_cannot_write(self):
        with self.jobs.locked("k") as first:
            self.assertEqual(self.jobs.load("k"), raregistry.Record("k", b"", 0))
            first.save("step 1")
            self.assertRaises(raregistry.AlreadyRegistered, self.jobs.save, "k", "x")
        self.assertRaises(raregistry.Lost, first.save, "late")
        with self.jobs.locked("k") as second:
            self.assertEqual(self.jobs.load("k").value, b"step 1")
            self.jobs.save("k", "forced", force=True)
            self.assertRaises(raregistry.Lost, second.save, "late")
        self.assertEqual(self.jobs.load("k").value, b"forced")
        until(lambda: self.cluster.metrics("2")["records"] > 0)

    def test_concurrent_saves_in_one_session(self):
        async def work(jobs, key):
            async with jobs.locked(key) as held:
                for step in range(5):
                    await held.save(f"{key}{step}")

        async def run():
            async with raregistry.aio.Client(self.address, timeout=TIMEOUT) as client:
                jobs = client.unique(self.registry)
                await asyncio.gather(*(work(jobs, key) for key in "abc"))
                await jobs.save("b", b"")
                self.assertEqual((await jobs.load("b")).value, b"")
                return [record.value for record in await jobs.records()]

        self.assertEqual(asyncio.run(run()), [b"a4", b"c4"])

    def test_binary_records_on_several_pages(self):
        keys = [f"a//\udcff &{n:02}" for n in range(20)]
        for key in keys + ["b"]:
            self.jobs.save(key, LARGEST)
        self.assertIsNotNone(self.ok("GET", f"records/{self.registry}")["next"])
        found = [(one.key, one.value == LARGEST) for one in self.jobs.records("a")]
        self.assertEqual(found, [(key, True) for key in keys])
        listed = json.loads(self.records("list", "--prefix=a", "--output=json"))
        self.assertEqual(len(listed["records"]), len(keys))
        table = self.records("list", "--prefix=b", "--keys-only")
        self.assertRegex(table, r"^KEY +MODIFIED\nb +\d+\n$")

    def test_registryctl_copies_exact_bytes(self):
        self.raw_ctl("records", "put", self.registry, "k", "--file=-", data=LARGEST)
        got = self.raw_ctl("records", "get", self.registry, "k", "--output=value")
        self.assertEqual(got.stdout, LARGEST)

    def test_registryctl_needs_force_for_a_held_name(self):
        self.ok("PUT", f"{self.name}?session={self.new_session()}")
        self.assertIn("--force", self.records("put", "k", "v", code=1))
        refusal = self.records("put", "k", "v" * 70_000, "--force", code=1)
        self.assertIn("at most 65536 bytes", refusal)
        self.assertIn("released the name", self.records("put", "k", "v", "--force"))
        record = json.loads(self.records("get", "k", "--output=json"))
        self.assertEqual(record["value"], "v")

    def test_registryctl_names_the_mistake(self):
        for args, code, cause in (
            (["lst"], 2, "did you mean list"),
            (["get"], 2, "KEY is missing"),
            (["get", "k"], 1, "the record does not exist"),
            (["put", "k", ""], 2, "records delete"),
            (["put", "k", f"--file={self.cluster.directory}"], 2, "Is a directory"),
            (["get", "--prefix=a"], 2, "only to `list` and `delete`"),
            (["delete"], 2, "KEY is missing"),
            (["delete", "--prefix="], 2, "pass --all"),
            (["delete", "k", "--all"], 2, "unexpected argument"),
        ):
            self.assertIn(cause, self.records(*args, code=code))
        refusal = self.cluster.ctl("records", "list", "firs", code=1)
        self.assertIn("did you mean first", refusal)

    def test_records_survive_export_deletion_and_import(self):
        self.jobs.save("\udcff\0", LARGEST)
        lines = [{"key": f"k{n}", "record": "actor"} for n in range(1100)]
        self.import_lines([{"key": "k0", "value": "actor"}] + lines)
        export = ("export", self.registry, "--records")
        exported = self.raw_ctl(*export).stdout
        self.assertEqual(len(exported.splitlines()), 1103)
        result = self.records("delete", "--prefix=k", code=1)
        self.assertIn("kept 1 record whose name is held", result)
        self.assertIn("deleted 2 records", self.records("delete", "--all", "--force"))
        self.cluster.ctl("drop", self.registry)

        data = exported.decode().replace("\n", "\r\n").encode("utf-16")
        for expected in ((1101, 0), (0, 1102)):
            result = self.raw_ctl("import", "-", "--output=json", data=data)
            counts = json.loads(result.stdout)
            self.assertEqual((counts["saved"], counts["already_there"]), expected)
        self.assertEqual(self.raw_ctl(*export).stdout, exported)
        self.assertEqual(self.jobs.load("\udcff\0").value, LARGEST)

    def test_import_needs_force_to_replace_a_state_and_never_breaks_a_lock(self):
        self.jobs.save("idle", "old")
        self.activate("active")
        lines = [{"key": key, "record": "new"} for key in ("active", "idle", "lock")]
        with self.jobs.locked("lock"):
            self.assertIn(b"--force", self.import_lines(lines, code=1).stderr)
            self.assertEqual(self.records("list", "--output=value"), "old\n")
            self.import_lines(lines, "--force", code=1)
            self.assertEqual(self.records("list", "--output=value"), "new\nnew\n")

    def test_import_saves_nothing_from_a_malformed_file(self):
        for wrong, cause in (
            ({"record": ""}, b"must not be empty"),
            ({"record": 1}, b"must be a string"),
            ({"record": "v", "value": "v"}, b"a field other than"),
            ({"record": "w"}, b"different values"),
        ):
            lines = [{"key": "k", "record": "v"}, {"key": "k"} | wrong]
            self.assertIn(cause, self.import_lines(lines, code=2).stderr)
        self.records("get", "k", code=1)

    def test_activations_and_host_entries_are_neither_exported_nor_imported(self):
        self.activate("k")
        for name in (self.registry, f"{self.registry}.hosts"):
            self.assertNotIn('"key"', self.cluster.ctl("export", name, "--leased"))
        lines = [
            {"registry": "old", "kind": "unique"},
            {"registry": "old", "key": "k", "value": "actor"},
            {"registry": "old.hosts", "kind": "duplicate"},
            {"registry": "old.hosts", "key": "host", "value": "0123456789abcdef"},
        ]
        self.assertIn(b"registered 0, skipped 2", self.import_lines(lines).stdout)

    def test_a_command_writes_with_the_token_of_its_lock_until_it_is_lost(self):
        put = ("records", "put", "locks", "a job")
        inner = self.command("lock", "inner", "--", *self.command(*put, "step 1"))
        self.raw_ctl("lock", "a job", "--", *inner)
        variable = "RAREGISTRY_LOCK_SESSIONS"
        lost = self.raw_ctl("lock", "a job", "--", "printenv", variable).stdout.decode()
        refusal = self.raw_ctl(*put, "late", code=1, env=os.environ | {variable: lost})
        self.assertIn(b"has lost its lock", refusal.stderr)
        self.assertNotIn(b"--force", refusal.stderr)
        self.assertEqual(self.ok("GET", "records/locks/a%20job")["value"], "step 1")

    def test_a_lock_that_lost_a_session_while_waiting_can_write(self):
        def waiting():
            return self.ok("GET", "queue/locks/busy")["waiting"]

        self.ok("PUT", f"names/locks/busy?create=unique&session={self.new_session()}")
        delete = self.command("records", "delete", "locks", "busy")
        waiter = subprocess.Popen(self.command("lock", "busy", "--", *delete))
        self.addCleanup(waiter.kill)
        until(waiting)
        self.cluster.ctl("end-session", str(waiting()[0]["session"]))
        self.cluster.ctl("unregister", "locks", "busy", "--force")
        self.assertEqual(waiter.wait(TIMEOUT), 0)

    def test_export_has_a_name_once_although_it_changes_hands(self):
        keys, session = [f"k{n}" for n in range(10, 30)], self.new_session()
        paths = [f"names/{self.registry}/{key}?session={session}" for key in keys]
        for path in paths:
            self.ok("PUT", path, "v" * 60_000)
        command = self.command("export", self.registry, "--leased")
        with subprocess.Popen(command, stdout=subprocess.PIPE) as export:
            # The rest of the first page does not fit into the pipe.
            output = export.stdout.read(1000)
            for path in paths:
                self.ok("DELETE", path)
                self.ok("PUT", path, "new")
            output += export.stdout.read()
        names = [json.loads(line) for line in output.splitlines()[1:]]
        self.assertEqual([name["key"] for name in names], keys)
        self.assertEqual(names[-1]["value"], "new")

    def test_drop_and_export_mention_records(self):
        self.records("put", "k", "v")
        self.assertIn("records list", self.cluster.ctl("drop", self.registry, code=1))
        refusal = self.refused(409, "conflict", "DELETE", f"registries/{self.registry}")
        self.assertIn("contains records", refusal["title"])
        self.assertIn(b"contains records", self.raw_ctl("export", self.registry).stderr)
        self.records("delete", "k")
        self.assertNotIn(b"records", self.raw_ctl("export", self.registry).stderr)
        self.cluster.ctl("drop", self.registry)


if __name__ == "__main__":
    main()
