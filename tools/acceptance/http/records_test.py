"""Records through Python and registryctl. Arguments: registryd and registryctl."""

import asyncio
import json
import subprocess
import sys

import raregistry
import raregistry.aio
from http_case import HttpCase, main
from http_test_cluster import PATIENCE, until

LARGEST = bytes(range(256)) * 256


class RecordsTest(HttpCase):
    def setUp(self):
        self.await_version()
        super().setUp()
        self.address = f"localhost:{self.cluster.http['1']}"
        client = self.enterContext(raregistry.Client(self.address, timeout=PATIENCE))
        self.jobs = client.unique(self.registry)

    def records(self, subcommand, *args, **options):
        return self.cluster.ctl("records", subcommand, self.registry, *args, **options)

    def raw_ctl(self, *args, data=b""):
        command = [sys.argv[2], f"--endpoints={self.cluster.endpoints}", *args]
        return subprocess.run(command, input=data, capture_output=True, check=True)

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
            async with raregistry.aio.Client(self.address, timeout=PATIENCE) as client:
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
            (["put", "k", f"--file={self.cluster.folder}"], 2, "Is a directory"),
            (["delete", "--prefix=a"], 2, "only to `list`"),
        ):
            self.assertIn(cause, self.records(*args, code=code))
        refusal = self.cluster.ctl("records", "list", "firs", code=1)
        self.assertIn("did you mean first", refusal)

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
