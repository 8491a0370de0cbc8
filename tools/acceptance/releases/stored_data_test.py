"""What each release has stored opens whole. testdata/clusters has the samples."""

import json
import pathlib
import shutil
import subprocess
import unittest

import sample
from cluster import Cluster, until

MESSAGE = {"registry": "new", "key": "k", "method": "m", "request": ""}
MESSAGE |= {"sent_us": 1, "due_us": 0, "parked": False}


def names_in(export):
    lines = map(json.loads, export.splitlines())
    fields = "registry", "key", "value"
    return [{f: line[f] for f in fields} for line in lines if "value" in line]


class StoredData:
    """The tests of one release. The nodes get other addresses than they had."""

    release = ""

    def setUp(self):
        self.cluster = Cluster(start=False)
        self.addCleanup(self.cluster.close)
        self.ctl = self.cluster.ctl
        self.files = self.cluster.directory / "sample"
        self.files.mkdir()
        archive = f"testdata/clusters/{self.release}.tar.xz"
        subprocess.run(["tar", "-C", self.files, "-xof", archive], check=True)
        for node in "123":
            self.cluster.configure(node)

    def has(self, feature):
        return sample.has(self.release, feature)

    def install(self, state, nodes):
        for node in nodes:
            shutil.move(self.files / state / f"n{node}", self.cluster.directory)

    def start(self, nodes):
        for node in [self.cluster.launch(node) for node in nodes]:
            node.await_ready()

    def last_point(self, source):
        past = json.loads(self.ctl("past", "range", source, "--output=json"))
        return f"--revision={past['ranges'][0]['last']}"

    def assert_names(self, *more):
        exported = "".join(self.ctl("export", registry) for registry in sample.KINDS)
        self.assertCountEqual(names_in(exported), [*sample.NAMES, *more])

    def assert_everything(self, *more):
        self.assert_names(*more)
        if self.has("accounts"):
            secret = (self.files / "secret").read_text().strip()
            self.ctl("lookup", "workers", "pool", secret=secret)
            denied = self.ctl("lookup", "services", "0", secret=secret, code=1)
            self.assertIn("permission_denied", denied)
        if self.has("records"):
            self.assertIn("second", self.ctl("records", "get", "notes", "ann"))
        if self.has("messages"):
            words = "export", "meters", "--records", "--messages"
            lines = [json.loads(line) for line in self.ctl(*words).splitlines()]
            self.assertEqual([one["record"] for one in lines if "record" in one], ["5"])
            self.assertCountEqual(
                [("timer" in one, one["request"]) for one in lines if "method" in one],
                [(True, "1"), (False, "1"), (False, "2")],
            )

    def test_a_stopped_cluster_rises_to_the_newest_version(self):
        self.install("stopped", "123")
        self.start("123")
        self.assert_everything(sample.LATE)
        self.assertEqual(self.ctl("lookup", "leases", "held", "--output=value"), "c\n")
        # Importing a message needs cluster version 6.
        until(lambda: self.cluster.metrics("1").get("cluster_version") >= 6)
        self.ctl("import", "-", "--create=unique", text=json.dumps(MESSAGE))
        self.assertIn('"method":"m"', self.ctl("export", "new", "--messages"))
        if self.has("plan"):
            self.ctl("past", "apply", str(self.files / "plan"))
            self.assertIn("first", self.ctl("records", "get", "notes", "ann"))
        status = self.cluster.ctl_command("status")  # compares the members' states
        until(lambda: subprocess.run(status, capture_output=True).returncode == 0)

    def test_a_majority_of_a_killed_cluster_serves(self):
        self.install("killed", "23")
        self.start("23")
        self.assert_everything(sample.LATE)
        self.assertEqual(self.ctl("lookup", "leases", "held", "--output=value"), "c\n")
        self.assertIn(sample.LAST, self.ctl("registries"))

    def test_one_disk_is_recovered_and_the_other_nodes_join(self):
        self.install("killed", "1")
        look = self.cluster.run_registryd("1", "recover")
        self.assertEqual((look.returncode, "  rank " in look.stdout), (0, True), look)
        done = self.cluster.run_registryd("1", "recover", "--go", "--now")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.start("1")
        for node in "23":
            self.cluster.format(node, "--incarnation=2")
            self.start(node)
            member = f"{node}.2={self.cluster.address(node)}"
            self.ctl("member", "add", member, "--wait")
        self.cluster.end("1")
        self.assert_everything(sample.LATE)
        self.assertIn(sample.LAST, self.ctl("registries"))

    def test_the_past_is_read_from_a_directory(self):
        source = f"--from={self.files}/killed/n1"
        proven = self.cluster.run_ctl(
            "past", "export", "services", source, self.last_point(source), text=True
        )
        self.assertEqual(json.loads(proven.stdout)["registry"], "services")
        self.assertEqual("time unknown" in proven.stderr, not self.has("plan"))
        newest = "--revision=" + (self.files / "revision").read_text().strip()
        words = "past", "export", sample.LAST, source, newest, "--uncommitted"
        exported = self.ctl(*words)
        self.assertEqual(json.loads(exported)["registry"], sample.LAST)
        if self.has("plan"):
            words = "past", "versions", "notes", "ann", source, "--output=json"
            self.assertRegex(self.ctl(*words), r'"unix_ms":\d.*"second"')
        else:
            refusal = self.ctl("past", "export", "notes", "--ago=1s", source, code=1)
            self.assertIn("has no times", refusal)


class WithExport(StoredData):
    def test_the_export_is_imported(self):
        for node in "123":
            self.cluster.format(node)
        self.start("123")
        self.ctl("import", str(self.files / "export"))
        self.assert_names()


class WithBackup(WithExport):
    def test_the_backup_is_restored(self):
        backup = str(self.files / "backup")
        done = self.cluster.run_registryd("1", "restore", backup, "--now")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.start("1")
        self.assert_everything()

    def test_a_restored_node_serves_again(self):
        self.install("restored", "1")
        self.start("1")
        self.assert_everything()
        self.assertIn(sample.LAST, self.ctl("registries"))

    def test_the_backup_has_the_state_of_the_directories(self):
        backup = f"--from={self.files}/backup"
        words = "past", "backup", str(self.files / "b"), self.last_point(backup)
        sources = backup, f"--from={self.files}/killed/n1"
        digests = [self.ctl(*words, source).split("digest")[1] for source in sources]
        self.assertEqual(*digests)


def load_tests(loader, suite, _):
    for archive in sorted(pathlib.Path("testdata/clusters").glob("*.tar.xz")):
        release = archive.name.removesuffix(".tar.xz")
        tests = WithExport if sample.has(release, "export") else StoredData
        tests = WithBackup if sample.has(release, "backup") else tests
        case = type(release, (tests, unittest.TestCase), {"release": release})
        suite.addTests(loader.loadTestsFromTestCase(case))
    assert suite.countTestCases(), "testdata/clusters has no samples"
    return suite


if __name__ == "__main__":
    unittest.main()
