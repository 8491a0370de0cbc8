"""Who may do what, in a cluster of real processes."""

import http.client
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from cluster import PATIENCE, Node, free_ports

REGISTRYD, REGISTRYCTL = sys.argv[1:3]
PYTHON = os.path.dirname(os.path.dirname(os.path.abspath(sys.argv[3])))
sys.argv[1:] = sys.argv[4:]


class AccountsTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        self.ports = free_ports(9)
        self.nodes = []
        self.addCleanup(lambda: [node.end() for node in self.nodes])
        for n in range(3):
            self.configure(n, "")
            config = self.folder / f"n{n}.conf"
            subprocess.run(
                [REGISTRYD, "format", f"--config={config}"],
                check=True,
                stdout=subprocess.DEVNULL,
            )
            self.nodes.append(Node(REGISTRYD, config))
        for node in self.nodes:
            self.assertIn("ready", node.process.stdout.readline())

    def configure(self, n, more):
        cluster = ",".join(
            f"{i + 1}=127.0.0.1:{self.ports[i]}/127.0.0.1:{self.ports[i + 3]}"
            for i in range(3)
        )
        (self.folder / f"n{n}.conf").write_text(
            f"data_dir = {self.folder}/n{n}\nnode = {n + 1}\ncluster_token = t\n"
            "founding_wait_ms = 0\n"
            f"cluster = {cluster}\nhttp_listen = 127.0.0.1:{self.ports[n + 6]}\n{more}"
        )

    def environment(self, secret):
        return os.environ | ({"RAREGISTRY_SECRET": secret} if secret else {})

    def ctl(self, *words, secret=None, code=0):
        endpoints = ",".join(f"127.0.0.1:{port}" for port in self.ports[3:6])
        run = subprocess.run(
            [REGISTRYCTL, f"--endpoints={endpoints}", *words],
            capture_output=True,
            text=True,
            check=False,
            env=self.environment(secret),
        )
        self.assertEqual(run.returncode, code, run.stdout + run.stderr)
        return run.stdout if code == 0 else run.stderr

    def ask(self, method, path, secret=None, body=None):
        """Status and answer."""
        connection = http.client.HTTPConnection(
            "127.0.0.1", self.ports[6], timeout=PATIENCE
        )
        headers = {"Authorization": f"Bearer {secret}"} if secret else {}
        connection.request(method, path, body, headers)
        answer = connection.getresponse()
        text = answer.read()
        connection.close()
        return answer.status, json.loads(text)

    def administrator(self):
        """The secret of `admin`, whose hash all members take by a reload."""
        made = json.loads(self.ctl("account", "secret", "--offline", "--output=json"))
        for n, node in enumerate(self.nodes):
            self.configure(n, f"admin_secret_sha256 = {made['admin_secret_sha256']}\n")
            self.assertNotIn("restart", node.reload())
        # Until the leader has written it.
        while True:
            status, _ = self.ask("GET", "/v1/accounts", made["secret"])
            if status == 200:
                return made["secret"]

    def test_closing_a_cluster_that_runs(self):
        self.ctl("create", "services", "--kind=unique")
        # Nobody makes an account without a secret, whatever `anonymous` may do.
        said = self.ctl("account", "create", "me", "--allow=cluster", code=1)
        self.assertIn("account secret --offline", said)
        old = subprocess.Popen(
            [REGISTRYCTL, f"--endpoints=127.0.0.1:{self.ports[3]}", "register"]
            + ["services", "old", "1", "--hold"],
            stdout=subprocess.PIPE,
            text=True,
        )
        self.assertIn("registered old", old.stdout.readline())
        admin = self.administrator()
        orders = self.ctl(
            *("account", "create", "orders", "--output=value"),
            *("--allow=write:services:web/", "--allow=read:services"),
            secret=admin,
        ).strip()
        self.ctl("account", "allow", "anonymous", "--allow=none", secret=admin)

        said = self.ctl("lookup", "services", "old", code=1)
        self.assertIn("not authenticated: needs read:services:old", said)
        # What a program holds that has no secret yet stays its own.
        self.assertIn('"1"', self.ctl("lookup", "services", "old", secret=orders))
        self.ctl("register", "services", "web/1", "x", "--ttl=30s", secret=orders)
        said = self.ctl(
            "register", "services", "db", "x", "--ttl=30s", secret=orders, code=1
        )
        self.assertIn("has write:services:web/,read:services", said)
        said = self.ctl(
            "unregister", "services", "web/1", "--force", secret=orders, code=1
        )
        self.assertIn("needs admin:services:web/1", said)
        old.terminate()
        old.wait()
        old.stdout.close()

        self.ctl("account", "remove", "orders", secret=admin)
        status, told = self.ask("GET", "/v1/names/services/web/1", admin)
        self.assertEqual((status, told["error"]), (404, "not_found"))
        said = self.ctl("lookup", "services", "web/1", secret=orders, code=1)
        self.assertIn("no account has this secret", said)

        said = self.ctl("account", "remove", "admin", secret=admin, code=1)
        self.assertIn("nobody able to manage accounts", said)
        self.no_secret_is_left(admin, orders)

    def no_secret_is_left(self, *secrets):
        """Neither in the log nor in a file of a member."""
        for node in self.nodes:
            node.process.terminate()
            node.process.wait()
        text = ""
        for node in self.nodes:
            node.reader.join()
            while not node.lines.empty():
                text += node.lines.get()
        self.assertIn("action=account-create of=orders result=ok", text)
        self.assertIn("audit account=anonymous", text)
        files = [path for path in self.folder.rglob("*") if path.is_file()]
        self.assertGreater(len(files), 6)
        for secret in secrets:
            self.assertNotIn(secret, text)
            for path in files:
                self.assertNotIn(secret.encode(), path.read_bytes(), path)

    def test_secrets_are_replaced(self):
        admin = self.administrator()
        first = self.ctl(
            "account", "create", "a", "--allow=read:*", "--output=value", secret=admin
        ).strip()
        second = self.ctl("account", "secret", "a", "--output=value", secret=admin)
        for secret in (first, second.strip()):
            self.ctl("registries", secret=secret)
        third = self.ctl("account", "secret", "a", "--output=value", secret=admin)
        self.ctl("registries", secret=first, code=1)
        self.ctl("registries", secret=third.strip())

        # A lost administrator comes back by the configuration; its first secret does
        # not, once it was replaced.
        again = self.administrator()
        third = self.ctl("account", "secret", "admin", "--output=value", secret=again)
        self.ctl("account", secret=admin, code=1)
        self.ctl("account", secret=again)
        for node in self.nodes:
            node.reload()
        self.ctl("account", secret=admin, code=1)
        self.ctl("account", secret=third.strip())

    def test_programs_follow_their_secret(self):
        admin = self.administrator()
        self.ctl("create", "services", "--kind=unique")
        file = self.folder / "a.secret"
        rights = "--allow=write:services"
        self.ctl("account", "create", "a", rights, f"--out={file}", secret=admin)
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        self.ctl("account", "allow", "anonymous", "--allow=none", secret=admin)
        watch = subprocess.Popen(
            [REGISTRYCTL, f"--endpoints=127.0.0.1:{self.ports[3]}"]
            + ["watch", "services", "--output=json"],
            env=os.environ | {"RAREGISTRY_SECRET_FILE": str(file)},
            stdout=subprocess.PIPE,
            text=True,
        )
        watch.stdout.readline()
        for n in range(3):
            self.ctl("account", "secret", "a", f"--out={file}", secret=admin)
            secret = file.read_text().strip()
            key = f"k{n}"
            self.ctl("register", "services", key, "x", "--ttl=30s", secret=secret)
            while key not in watch.stdout.readline():
                self.assertIsNone(watch.poll())
        watch.terminate()
        watch.wait()
        watch.stdout.close()

        said = self.ctl("lock", "job", "--", "echo", "done", secret=secret, code=125)
        self.assertIn("needs write:locks", said)
        self.ctl("account", "allow", "a", "--allow=write:locks", secret=admin)
        said = self.ctl("lock", "job", "--", "echo", "done", secret=secret)
        self.assertEqual(said, "done\n")
        said = self.ctl("status", code=3)
        self.assertIn("RAREGISTRY_SECRET", said)

    def test_a_lock_that_is_lost_with_its_secret_names_that_cause(self):
        admin = self.administrator()
        create = ("account", "create", "a", "--allow=write:locks", "--output=value")
        secret = self.ctl(*create, secret=admin).strip()
        lock = subprocess.Popen(
            [REGISTRYCTL, f"--endpoints=127.0.0.1:{self.ports[3]}", "lock", "job"]
            + ["--ttl=3s", "--", "sh", "-c", "echo held; exec sleep 600"],
            env=self.environment(secret),
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        self.addCleanup(lock.kill)
        self.assertEqual(lock.stdout.readline(), "held\n")
        for _ in range(2):
            self.ctl("account", "secret", "a", secret=admin)
        _, said = lock.communicate()
        self.assertEqual(lock.returncode, 123)
        self.assertRegex(said, "was lost .*secret")

    def test_slips(self):
        said = self.ctl("account", "allow", "a", code=2)
        self.assertIn("--allow=none", said)
        said = self.ctl("account", "create", "a", "--allow=write:s:a/*", code=2)
        self.assertIn("without a *", said)
        said = self.ctl("account", "secret", code=2)
        self.assertIn("--offline", said)
        status, told = self.ask("PUT", "/v1/accounts/a", None, "read:*")
        self.assertEqual(status, 400)
        self.assertIn("?allow=", told["title"])

    def test_over_http(self):
        admin = self.administrator()
        status, web = self.ask("PUT", "/v1/accounts/web?allow=write:services", admin)
        self.assertEqual(status, 200, web)
        secret = web["secret"]
        self.assertTrue(secret.startswith("rr_"))
        # Again: other rights, and no other secret.
        status, told = self.ask("PUT", "/v1/accounts/web?allow=write:*", admin)
        self.assertEqual((status, told["allow"]), (200, ["write:*"]))
        self.assertNotIn("secret", told)
        self.ctl("account", "allow", "anonymous", "--allow=none", secret=admin)

        name = "/v1/names/services/a?session=somebody&ttl=30s&create=unique"
        status, told = self.ask("PUT", name, None, "1")
        self.assertEqual((status, told["error"]), (401, "permission_denied"))
        status, told = self.ask("PUT", name, secret, "1")
        self.assertEqual((status, told["registration"]["value"]), (200, "1"))
        # The session is that of the account, and its text alone opens it to nobody.
        status, told = self.ask("PUT", name, admin, "2")
        self.assertEqual((status, told["error"]), (403, "permission_denied"), told)

        connection = http.client.HTTPConnection(
            "127.0.0.1", self.ports[6], timeout=PATIENCE
        )
        connection.request(
            "GET",
            "/v1/changes/services?output=stream",
            headers={"Authorization": f"Bearer {secret}"},
        )
        stream = connection.getresponse()
        while b"complete" not in stream.readline():
            pass
        self.ctl("account", "allow", "web", "--allow=read:others", secret=admin)
        self.assertIn("event: denied", stream.read().decode())
        connection.close()
        status, _ = self.ask("GET", "/v1/status", secret)
        self.assertEqual(status, 200)

    def test_python(self):
        admin = self.administrator()
        self.ctl("account", "allow", "anonymous", "--allow=none", secret=admin)
        program = (
            "import raregistry\n"
            "cluster = raregistry.Client()\n"
            "with cluster.unique('services').hold('a', 'x') as me:\n"
            "    print(bool(me), cluster.unique('services').lookup('a').value)\n"
        )
        for secret, printed in ((admin, "True x\n"), (None, "")):
            run = subprocess.run(
                [sys.executable, "-c", program],
                env=self.environment(secret)
                | {"PYTHONPATH": PYTHON}
                | {"RAREGISTRY_HTTP": f"localhost:{self.ports[6]}"},
                capture_output=True,
                text=True,
                check=False,
            )
            self.assertEqual(run.stdout, printed, run.stderr)
        self.assertIn("raregistry._answers.Denied", run.stderr)


if __name__ == "__main__":
    unittest.main()
