"""An HTTP request has the identity of its caller, and no other.

Arguments: registryd, registryctl, make_certificates, call_by_name, and the
registryd of release 1.2.0.
"""

import contextlib
import http.client
import json
import os
import resource
import signal
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest
from unittest import mock

from cluster import TIMEOUT, Cluster, freeze, until

REGISTRYD, REGISTRYCTL, MAKE_CERTIFICATES, CALL_BY_NAME = sys.argv[1:5]
READS_FAILED = 'requests_total{surface="binary",result="unavailable"}'


def status_with_unknown_host(cluster, secret):
    link = http.client.HTTPConnection("localhost", cluster.http["1"], TIMEOUT)
    with contextlib.closing(link):
        headers = {"Host": "other.example", "Authorization": f"Bearer {secret}"}
        link.request("GET", "/v1/registries", headers=headers)
        return link.getresponse().status


def statuses(links):
    """The different statuses of the responses. Closes the connections."""
    found = set()
    for link in links:
        with contextlib.closing(link):
            found.add(link.getresponse().status)
    return found


class ClosedClusterCase(unittest.TestCase):
    """The tests of a class share a cluster in which `anonymous` has no permissions."""

    @classmethod
    def start(cls, configuration=""):
        cls.cluster = Cluster(REGISTRYD, REGISTRYCTL, configuration)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.ctl("create", "s", "--kind=unique")
        cls.admin = cls.cluster.administrator(configuration)
        cls.cluster.ctl(
            "account", "allow", "anonymous", "--allow=none", secret=cls.admin
        )

    def status(self, *request, **options):
        return self.cluster.ask(*request, **options)[0]

    def as_admin(self, *request, **options):
        status, body = self.cluster.ask(*request, secret=self.admin, **options)
        self.assertEqual(status, 200, body)
        return body

    def new_account(self, name, allow, node="1"):
        return self.as_admin("PUT", f"accounts/{name}?allow={allow}", node=node)[
            "secret"
        ]


class NodeCertificateTest(ClosedClusterCase):
    @classmethod
    def setUpClass(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        subprocess.run([MAKE_CERTIFICATES, directory], check=True)
        cls.certificate = {"RAREGISTRY_TLS": f"{directory}/member"}
        cls.start(f"client_tls = {directory}/member\n")

    def setUp(self):
        self.as_admin("PUT", "accounts/ops?allow=cluster&certificate=localhost")

    def test_the_certificate_identifies_a_program_but_no_http_caller(self):
        with mock.patch.dict(os.environ, self.certificate):
            self.assertIn("ops", self.cluster.ctl("account"))
        for node in "123":
            self.assertEqual(self.status("GET", "names/s", node=node), 401)
            self.assertEqual(
                self.status("PUT", "accounts/me?allow=cluster", node=node), 401
            )


class RequiredCertificatesTest(unittest.TestCase):
    def test_anonymous_requests_work_where_certificates_are_required(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run([MAKE_CERTIFICATES, directory], check=True)
        self.enterContext(
            mock.patch.dict(os.environ, {"RAREGISTRY_TLS": f"{directory}/program"})
        )
        tls = ssl.create_default_context(cafile=f"{directory}/program/ca.crt")
        tls.load_cert_chain(
            f"{directory}/program/tls.crt", f"{directory}/program/tls.key"
        )
        made = subprocess.check_output(
            [REGISTRYCTL, "account", "secret", "--offline", "--output=json"]
        )
        cluster = Cluster(
            REGISTRYD,
            REGISTRYCTL,
            f"client_tls = {directory}/member\nclient_certificates = required\n"
            f"admin_secret_sha256 = {json.loads(made)['admin_secret_sha256']}\n",
        )
        self.addCleanup(cluster.close)
        cluster.ctl("create", "s", "--kind=unique")
        for node in cluster.nodes:
            link = http.client.HTTPSConnection(
                "localhost", cluster.http[node], timeout=TIMEOUT, context=tls
            )
            link.request("PUT", f"/v1/names/s/{node}?session=some-session&ttl=5m")
            self.assertEqual(statuses([link]), {200})


class OpenClusterTest(unittest.TestCase):
    def test_a_secret_is_ignored_and_does_not_allow_an_unknown_host(self):
        cluster = Cluster(REGISTRYD, REGISTRYCTL)
        self.addCleanup(cluster.close)
        cluster.ctl("create", "s", "--kind=unique")
        self.assertEqual(cluster.ask("GET", "registries", secret="x")[0], 200)
        self.assertEqual(status_with_unknown_host(cluster, "x"), 421)


class ManyAccountsTest(ClosedClusterCase):
    def test_all_accounts_wait_for_a_change_at_once(self):
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.start()
        links = [
            self.cluster.send("PUT", f"accounts/a{n}?allow=read:s", secret=self.admin)
            for n in range(1022)  # and admin and anonymous
        ]
        secrets = []
        for link in links:
            with contextlib.closing(link):
                secrets.append(json.load(link.getresponse())["secret"])
        waiting = [
            self.cluster.send("GET", "names/s/k?wait=50s", secret=secret)
            for secret in secrets
        ]
        self.assertEqual(self.status("GET", "names/s/k", secret=secrets[-1]), 404)
        self.as_admin("PUT", "names/s/k?session=some-session&ttl=5m")
        self.assertEqual(statuses(waiting), {200})


class SecretsTest(ClosedClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.start()

    def test_only_the_secret_of_an_account_allows_an_unknown_host(self):
        self.assertEqual(status_with_unknown_host(self.cluster, self.admin), 200)
        self.assertEqual(status_with_unknown_host(self.cluster, "x"), 421)

    def test_wrong_secrets_displace_no_account(self):
        for length in (40, 2000):
            links = [
                self.cluster.send("GET", "names/s", secret=str(n).ljust(length, "x"))
                for n in range(100)
            ]
            self.as_admin("GET", "names/s")
            self.assertEqual(statuses(links), {401})

    def test_a_node_that_lags_accepts_a_new_secret(self):
        leader, follower, _ = self.cluster.roles()
        process = self.cluster.nodes[follower].process
        for n in range(3):
            freeze(process)
            try:
                secret = self.new_account(f"new{n}", "read:s", node=leader)
                link = self.cluster.send("GET", "names/s", node=follower, secret=secret)
            finally:
                process.send_signal(signal.SIGCONT)
            self.assertEqual(statuses([link]), {200})


class CallsTest(ClosedClusterCase):
    CALL = ("POST", "calls/counters/visits", "one more")

    @classmethod
    def setUpClass(cls):
        cls.start()
        # An operator's shell may have the secret of an administrator.
        with mock.patch.dict(os.environ, {"RAREGISTRY_SECRET": cls.admin}):
            cls.cluster.end("1")
            cls.cluster.start("1", REGISTRYD)
            environment = os.environ | {"RAREGISTRY_ENDPOINTS": cls.cluster.endpoints}
        cls.server = cls.enterClassContext(
            subprocess.Popen([CALL_BY_NAME, "serve"], env=environment)
        )
        cls.addClassCleanup(cls.server.kill)

    def setUp(self):
        until(lambda: self.call(self.admin) == {200})

    def call(self, secret):
        return statuses([self.cluster.send(*self.CALL, secret=secret)])

    def test_a_call_never_uses_the_secret_of_the_node(self):
        self.assertEqual(self.call(""), {401})

    def test_a_refusal_names_the_missing_permission(self):
        self.assertEqual(self.call("wrong"), {401})
        for name, allow, missing in (
            ("outsider", "read:s", "read"),
            ("reader", "read:counters", "call"),
        ):
            secret = self.new_account(name, allow)
            status, body = self.cluster.ask(*self.CALL, secret=secret)
            self.assertEqual(status, 403)
            self.assertIn(f"needs {missing}:counters:visits", body["detail"])
        for secret in ("", "wrong"):
            output = self.cluster.ctl(
                "call", "counters", "visits", "x", secret=secret, code=1
            )
            self.assertIn("permission_denied", output)

    def test_a_remembered_address_does_not_outlast_the_permission(self):
        secret = self.new_account("demoted", "call:counters")
        self.assertEqual(self.call(secret), {200})
        self.as_admin("PUT", "accounts/demoted?allow=read:counters")
        until(lambda: self.call(secret) == {403})
        self.as_admin("PUT", "accounts/demoted?allow=call:counters", node="2")
        self.assertEqual(self.call(secret), {200})

    def test_other_callers_do_not_abort_a_call(self):
        secrets = [self.new_account(f"c{n}", "call:counters") for n in range(20)]
        freeze(self.server)
        try:
            calls = [self.cluster.send(*self.CALL, secret=one) for one in secrets]
            wrong = [self.cluster.send(*self.CALL, secret=f"x{n}") for n in range(20)]
            refusals = statuses(wrong)
        finally:
            self.server.send_signal(signal.SIGCONT)
        self.assertEqual((statuses(calls), refusals), ({200}, {401}))


class PermissionsTest(ClosedClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.start()

    def test_a_renewal_with_a_secret_passes_the_session_to_the_account(self):
        self.as_admin("PUT", "accounts/anonymous?allow=cluster")
        self.addCleanup(self.as_admin, "PUT", "accounts/anonymous?allow=none")
        secret = self.new_account("heir", "write:s")
        put = ("PUT", "names/s/k?session=some-session&ttl=5m", "v")
        self.assertEqual(self.status(*put), 200)
        self.assertEqual(self.status(*put, secret=secret), 200)
        self.assertEqual(self.status(*put), 403)
        self.as_admin("DELETE", "accounts/heir")
        self.assertEqual(self.status("GET", "names/s/k"), 404)

    def test_a_put_cannot_change_the_certificates_of_an_account(self):
        def account():
            listed = self.as_admin("GET", "accounts")["accounts"]
            return next(one for one in listed if "old" in str(one))

        self.as_admin("PUT", "accounts/x?allow=read:s&certificate=old,too")
        before = account()
        put = ("PUT", "accounts/x?allow=write:s&certificate=new")
        self.assertEqual(self.status(*put, secret=self.admin), 409)
        self.assertEqual(account(), before)
        self.as_admin("PUT", "accounts/x?allow=write:s&certificate=too,old")
        self.assertIn("write:s", str(account()))

    def test_401_asks_for_a_secret_and_403_for_a_permission(self):
        secret = self.new_account("plain", "write:*")
        for request in (("GET", "accounts"), ("PUT", "accounts/y?allow=none")):
            self.assertEqual(self.status(*request), 401)
            self.assertEqual(self.status(*request, secret=secret), 403)

    def test_keys_need_only_the_permission_for_their_prefix(self):
        secret = self.new_account("partial", "read:s:a/")
        keys = [f"a/{n:02}" for n in range(40)]
        for key in keys + ["b/1"]:  # the values fill several pages
            path = f"names/s/{key}?session=keys-session&ttl=5m"
            self.as_admin("PUT", path, "v" * 65_000)
        status, body = self.cluster.ask("GET", "keys/s?prefix=a/", secret=secret)
        self.assertEqual((status, body.get("keys")), (200, keys))
        self.assertEqual(self.status("GET", "keys/s?prefix=a", secret=secret), 403)

    def test_a_colon_in_a_permission_is_encoded_twice(self):
        secret = self.new_account("colon", "write:a%253Ab")
        put = ("PUT", "registries/a:b?kind=unique")
        self.assertEqual(self.status(*put, secret=secret), 200)

    def test_registryctl_names_the_missing_permission(self):
        secret = self.new_account("viewer", "read:*")
        output = self.cluster.ctl("export", secret=secret, code=1)
        self.assertIn("--leased", output)
        self.cluster.ctl("export", "--leased", secret=secret)
        self.assertIn("permission_denied", self.cluster.ctl("debug", "dump", code=1))
        dump = subprocess.run(
            [REGISTRYCTL, f"--endpoints={self.cluster.endpoints}", "debug", "dump"],
            env={"RAREGISTRY_SECRET": secret},
            capture_output=True,
            text=True,
            check=False,
        )
        self.assertIn("needs cluster", dump.stdout)

    def test_a_new_secret_keeps_the_access_to_its_file(self):
        file = self.cluster.directory / "kept.secret"
        file.write_text(self.new_account("kept", "read:s"))
        file.chmod(0o640)
        with contextlib.suppress(OSError):  # only root may give a file away
            os.chown(file, 65534, 65534)
        old, text = file.stat(), file.read_text()
        self.cluster.ctl(
            "account", "secret", "kept", f"--out={file}", secret=self.admin
        )
        self.assertNotEqual(file.read_text().strip(), text)
        for field in ("st_uid", "st_gid", "st_mode"):
            self.assertEqual(getattr(file.stat(), field), getattr(old, field))

    def test_create_does_not_overwrite_a_secret(self):
        file = self.cluster.directory / "first.secret"

        def create(name, code):
            words = ("account", "create", name, "--allow=read:s", f"--out={file}")
            return self.cluster.ctl(*words, secret=self.admin, code=code)

        create("first", 0)
        secret = file.read_text()
        self.assertIn("conflict", create("first", 1))
        self.assertIn("may hold a secret", create("second", 2))
        self.assertEqual(file.read_text(), secret)
        self.assertNotIn("second", str(self.as_admin("GET", "accounts")))

    def test_a_secret_that_every_user_can_read_causes_a_warning(self):
        for mode, warns in ((0o644, True), (0o640, False)):
            file = self.cluster.directory / f"{mode}.secret"
            file.touch()
            file.chmod(mode)
            for words in (["create", "--allow=read:s"], ["secret"]):
                run = subprocess.run(
                    [REGISTRYCTL, f"--endpoints={self.cluster.endpoints}", "account"]
                    + [*words, f"mode{mode}", f"--out={file}", "--timeout=30s"],
                    env={"RAREGISTRY_SECRET": self.admin},
                    capture_output=True,
                    text=True,
                    check=True,
                )
                self.assertEqual("every user can read" in run.stderr, warns)

    def test_a_secret_in_place_of_an_account_name_is_not_sent(self):
        secret = self.new_account("mistaken", "read:s")
        for words in (["remove"], ["secret"], ["create", "--allow=none"], []):
            output = self.cluster.ctl(
                "account", *words, secret, secret=self.admin, code=2
            )
            self.assertNotIn(secret, output)
        for method, query in (("DELETE", ""), ("POST", ""), ("PUT", "?allow=none")):
            status, body = self.cluster.ask(
                method, f"accounts/{secret}{query}", secret=self.admin
            )
            self.assertEqual(status, 400)
            self.assertNotIn(secret, str(body))

    def test_an_offline_secret_is_neither_overwritten_nor_printed(self):
        file = self.cluster.directory / "offline.secret"
        make = ("account", "secret", "--offline", f"--out={file}", "--output=json")
        printed = json.loads(self.cluster.ctl(*make))
        self.assertEqual(list(printed), ["admin_secret_sha256"])
        secret = file.read_text()
        self.assertIn("exists", self.cluster.ctl(*make, code=2))
        self.assertEqual(file.read_text(), secret)

    def test_a_secret_in_place_of_a_file_name_is_not_printed(self):
        run = subprocess.run(
            [REGISTRYCTL, f"--endpoints={self.cluster.endpoints}", "registries"],
            env={"RAREGISTRY_SECRET_FILE": self.admin},
            capture_output=True,
            text=True,
            check=False,
        )
        self.assertIn("RAREGISTRY_SECRET_FILE", run.stderr)
        self.assertNotIn(self.admin, run.stdout + run.stderr)


class QuotasTest(ClosedClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.start("sessions_per_account = 2\nrequests_per_second = 3\n")

    def test_an_account_at_its_quota_renews_and_releases_at_any_node(self):
        secret = self.new_account("full", "write:s")
        put = ("PUT", "names/s/full?session=full-session&ttl=5m")
        for node in "123":
            self.assertEqual(self.status(*put, node=node, secret=secret), 200)
            other = ("PUT", "sessions/other-session?ttl=5m")
            self.assertEqual(self.status(*other, node=node, secret=secret), 507)
        end = ("DELETE", "sessions/full-session")
        self.assertEqual(self.cluster.ask(*end, node="3", secret=secret)[0], 200)
        self.assertEqual(self.status("GET", "names/s/full", secret=self.admin), 404)

    def test_a_repeated_put_succeeds_beyond_the_rate(self):
        secret = self.new_account("busy", "write:s")
        leader, follower, _ = self.cluster.roles()
        put = ("PUT", "names/s/busy?session=busy-session&ttl=5m&create=unique", "v")
        self.assertEqual(self.status(*put, node=follower, secret=secret), 200)
        done = threading.Event()

        def flood():
            while not done.is_set():
                self.cluster.ask("GET", "names/s/busy", node=leader, secret=secret)

        def refused():
            return sum(self.cluster.metrics(node)[READS_FAILED] for node in "123")

        before = refused()
        threads = [threading.Thread(target=flood) for _ in range(40)]
        for thread in threads:
            thread.start()
            self.addCleanup(thread.join)
        self.addCleanup(done.set)
        until(lambda: refused() > before)
        # The node knows the session from the second time on.
        for _ in range(3):
            self.assertEqual(self.status(*put, node=leader, secret=secret), 200)


class ReadOnlyAnonymousTest(ClosedClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.start()

    def setUp(self):
        self.as_admin("PUT", "accounts/anonymous?allow=read:*")

    def test_a_refused_hold_writes_nothing(self):
        def revision():
            return self.cluster.ask("GET", "registries")[1]["revision"]

        before = revision()
        for _ in range(30):
            self.assertEqual(self.status("PUT", "names/s/k?hold"), 401)
        # The node opens one session, and the leader logs its own entries.
        self.assertLess(revision() - before, 15)

    def test_sessions_are_bounded(self):
        links = [
            self.cluster.send("PUT", f"sessions/intruder-{n}?ttl=1h")
            for n in range(300)
        ]
        self.assertEqual(statuses(links), {200, 401})
        listed = self.cluster.ctl("sessions", secret=self.admin)
        self.assertLessEqual(listed.count("3600000ms"), 256)
        self.assertEqual(self.status("GET", "names/s"), 200)
        self.cluster.ctl("registries")
        self.as_admin("PUT", "accounts/anonymous?allow=write:s")
        self.assertEqual(self.status("PUT", "sessions/of-a-writer?ttl=1h"), 200)


class RemovedNodeTest(ClosedClusterCase):
    def test_a_removed_node_serves_no_stale_read(self):
        self.start()
        secret = self.new_account("gone", "read:s")
        leader, removed, _ = self.cluster.roles()
        read = ("GET", "names/s?at_least=1")
        self.assertEqual(self.status(*read, node=removed, secret=secret), 200)
        self.cluster.ctl("member", "remove", removed, "--wait", secret=self.admin)
        self.as_admin("DELETE", "accounts/gone", node=leader)
        until(lambda: self.status(*read, node=removed, secret=secret) in (401, 503))


class DataDirectoryTest(unittest.TestCase):
    def test_new_directories_are_closed_and_existing_ones_keep_their_mode(self):
        self.addCleanup(os.umask, os.umask(0o022))
        cluster = Cluster(REGISTRYD, REGISTRYCTL)
        self.addCleanup(cluster.close)
        cluster.ctl("create", "s", "--kind=unique")
        cluster.ctl("debug", "dump")
        for node in "123":
            cluster.end(node)
        config = f"--config={cluster.directory}/n1.conf"
        subprocess.check_output([REGISTRYD, "recover", config, "--go", "--now"])
        directories = [one for one in cluster.directory.rglob("*") if one.is_dir()]
        self.assertIn("traces", str(directories))
        self.assertIn("before-recovery", str(directories))
        for directory in directories:
            self.assertEqual(directory.stat().st_mode & 0o777, 0o750, directory)
        existing = cluster.directory / "existing"
        existing.mkdir()
        subprocess.check_output([REGISTRYD, "format", config, f"--data_dir={existing}"])
        self.assertEqual(existing.stat().st_mode & 0o777, 0o755)


class RestoreTest(unittest.TestCase):
    def test_restore_prints_the_accounts_and_warns_of_an_open_cluster(self):
        cluster = Cluster(REGISTRYD, REGISTRYCTL)
        self.addCleanup(cluster.close)
        cluster.ctl("create", "s", "--kind=unique")
        cluster.ctl("backup", f"{cluster.directory}/open")
        admin = cluster.administrator()
        cluster.ctl("account", "allow", "anonymous", "--allow=read:s", secret=admin)
        cluster.ctl("backup", f"{cluster.directory}/closed", secret=admin)
        for node in "123":
            cluster.end(node)

        def restore(name):
            return subprocess.check_output(
                [REGISTRYD, "restore", f"{cluster.directory}/{name}", "--now"]
                + [f"--config={cluster.directory}/n1.conf"]
                + [f"--data_dir={cluster.directory}/{name}.data"],
                text=True,
            )

        self.assertIn("clients have all permissions", restore("open"))
        output = restore("closed")
        self.assertIn("  admin: cluster\n  anonymous: read:s\n", output)
        self.assertNotIn("clients have all permissions", output)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[5:])
