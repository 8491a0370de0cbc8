"""Tests accounts and permissions on a real cluster."""

import json
import os
import re
import signal
import subprocess
import sys
import unittest

from cluster import Cluster, until

REGISTRYD, REGISTRYCTL = sys.argv[1:3]
PYTHON = os.path.dirname(os.path.dirname(os.path.abspath(sys.argv[3])))
sys.argv[1:] = sys.argv[4:]


class AccountsTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(REGISTRYD, REGISTRYCTL, ctl_timeout=None)
        self.addCleanup(self.cluster.close)
        self.ctl, self.ask = self.cluster.ctl, self.cluster.ask
        self.first_node = f"--endpoints={self.cluster.endpoints_of('1')}"

    def environment(self, secret):
        return os.environ | ({"RAREGISTRY_SECRET": secret} if secret else {})

    def test_closing_a_cluster_that_runs(self):
        self.ctl("create", "services", "--kind=unique")
        # Creating an account needs a secret, whatever permissions `anonymous` has.
        output = self.ctl("account", "create", "me", "--allow=cluster", code=1)
        self.assertIn("account secret --offline", output)
        old = subprocess.Popen(
            [REGISTRYCTL, self.first_node, "register", "services", "old", "1"]
            + ["--hold"],
            stdout=subprocess.PIPE,
            text=True,
        )
        self.assertIn("registered old", old.stdout.readline())
        admin = self.cluster.administrator()
        orders = self.ctl(
            *("account", "create", "orders", "--output=value"),
            *("--allow=write:services:web/", "--allow=read:services"),
            secret=admin,
        ).strip()
        self.ctl("account", "allow", "anonymous", "--allow=none", secret=admin)

        output = self.ctl("lookup", "services", "old", code=1)
        self.assertIn("not authenticated: needs read:services:old", output)
        # A program that has no secret yet keeps its names.
        self.assertIn('"1"', self.ctl("lookup", "services", "old", secret=orders))
        self.ctl("register", "services", "web/1", "x", "--ttl=30s", secret=orders)
        output = self.ctl(
            "register", "services", "db", "x", "--ttl=30s", secret=orders, code=1
        )
        self.assertIn("has write:services:web/,read:services", output)
        output = self.ctl(
            "unregister", "services", "web/1", "--force", secret=orders, code=1
        )
        self.assertIn("needs admin:services:web/1", output)
        old.terminate()
        old.wait()
        old.stdout.close()

        self.ctl("account", "remove", "orders", secret=admin)
        status, body = self.ask("GET", "names/services/web/1", secret=admin)
        self.assertEqual((status, body["error"]), (404, "not_found"))
        output = self.ctl("lookup", "services", "web/1", secret=orders, code=1)
        self.assertIn("no account has this secret", output)

        output = self.ctl("account", "remove", "admin", secret=admin, code=1)
        self.assertIn("nobody able to manage accounts", output)
        self.assert_not_stored(admin, orders)

    def assert_not_stored(self, *secrets):
        """Checks the diagnostic logs and all files of the nodes."""
        for node in self.cluster.nodes.values():
            node.end(signal.SIGTERM)
        text = "".join(line for n in self.cluster.nodes.values() for line in n.log)
        self.assertIn("action=account-create of=orders result=ok", text)
        self.assertIn("audit account=anonymous", text)
        files = [path for path in self.cluster.directory.rglob("*") if path.is_file()]
        self.assertGreater(len(files), 6)
        for secret in secrets:
            self.assertNotIn(secret, text)
            for path in files:
                self.assertNotIn(secret.encode(), path.read_bytes(), path)

    def test_every_administrative_command_is_audited(self):
        admin = self.cluster.administrator()
        folder = self.cluster.directory
        (folder / "names").write_text(
            '{"registry": "t", "key": "held", "value": "name"}\n'
            '{"registry": "t", "key": "held", "record": "state"}\n'
            '{"registry": "t", "key": "free", "record": "state"}\n'
        )
        tried = set()

        def expect(command, *expected):
            tried.add(command)
            for text in expected:
                pattern = re.compile(f"audit account=admin \\S+ action={text}")
                until(
                    lambda pattern=pattern: any(
                        pattern.search(one)
                        for node in self.cluster.nodes.values()
                        for one in node.log
                    )
                )

        def run(line, *expected):
            words = [word.replace("$", str(folder)) for word in line.split()]
            output = self.ctl(*words, secret=admin)
            expect(words[0], *expected)
            return output

        def ok(action, key, count=""):
            return f'{action} registry="t" key="{key}"{count} result=ok'

        imported = ok("record-import", "held", " count=1")
        run("import $/names --create=unique", imported, ok("record-put", "free"))
        run("backup $/good", "backup result=ok")
        run("records put t new v", ok("record-put", "new"))
        run("records delete t free", ok("record-delete", "free"))
        run("past plan t --from=$/good --all $/plan")
        run("past apply $/plan", 'past-apply registry="t" .*count=[12] result=ok')
        run("unregister t held --force", ok("unregister", "held"))
        held = json.loads(run("register t k v --ttl=1h --output=json"))
        session = held["registration"]["session"]
        run(f"end-session {session}", f"end-session of={session} result=ok")
        run("create t.hosts --kind=duplicate")
        run("send t k m --delay=1h")
        run("messages discard t", "message-discard .*result=ok")
        run("drop t.hosts", 'drop registry="t.hosts" result=ok')
        run("account create a --allow=read:t", "account-create of=a result=ok")
        run("debug dump", "dump result=ok")
        leader, follower, _ = self.cluster.roles()
        self.cluster.transfer(follower, admin)
        expect("transfer", f"transfer of=n{follower} result=ok")
        run(f"member remove {leader}", f"member of=n{leader} result=ok")

        # A new command needs a case above, unless it is as harmless as these.
        ordinary = """call completion count export health history keys list lock lookup
            registries run sessions status top update wait watch"""
        argv = [REGISTRYCTL, "completion", "words"]
        commands = subprocess.check_output(argv, text=True)
        self.assertEqual(set(commands.split()), tried | set(ordinary.split()))

    def test_secrets_are_replaced(self):
        admin = self.cluster.administrator()
        first = self.ctl(
            "account", "create", "a", "--allow=read:*", "--output=value", secret=admin
        ).strip()
        second = self.ctl("account", "secret", "a", "--output=value", secret=admin)
        for secret in (first, second.strip()):
            self.ctl("registries", secret=secret)
        third = self.ctl("account", "secret", "a", "--output=value", secret=admin)
        self.ctl("registries", secret=first, code=1)
        self.ctl("registries", secret=third.strip())

        # The configuration restores access for `admin`, but a secret that has been
        # replaced stays invalid.
        again = self.cluster.administrator()
        third = self.ctl("account", "secret", "admin", "--output=value", secret=again)
        self.ctl("account", secret=admin, code=1)
        self.ctl("account", secret=again)
        for node in self.cluster.nodes.values():
            node.reload()
        self.ctl("account", secret=admin, code=1)
        self.ctl("account", secret=third.strip())

    def test_programs_follow_their_secret(self):
        admin = self.cluster.administrator()
        self.ctl("create", "services", "--kind=unique")
        file = self.cluster.directory / "a.secret"
        permissions = "--allow=write:services"
        self.ctl("account", "create", "a", permissions, f"--out={file}", secret=admin)
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        self.ctl("account", "allow", "anonymous", "--allow=none", secret=admin)
        watch = subprocess.Popen(
            [REGISTRYCTL, self.first_node, "watch", "services", "--output=json"],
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

        output = self.ctl("lock", "job", "--", "echo", "done", secret=secret, code=125)
        self.assertIn("needs write:locks", output)
        self.ctl("account", "allow", "a", "--allow=write:locks", secret=admin)
        output = self.ctl("lock", "job", "--", "echo", "done", secret=secret)
        self.assertEqual(output, "done\n")
        output = self.ctl("status", code=3)
        self.assertIn("RAREGISTRY_SECRET", output)
        self.assertEqual(self.ctl("health", "--member"), "the node is responding\n")

    def test_a_lock_that_is_lost_with_its_secret_names_that_cause(self):
        admin = self.cluster.administrator()
        create = ("account", "create", "a", "--allow=write:locks", "--output=value")
        secret = self.ctl(*create, secret=admin).strip()
        lock = subprocess.Popen(
            [REGISTRYCTL, self.first_node, "lock", "job"]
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
        _, output = lock.communicate()
        self.assertEqual(lock.returncode, 123)
        self.assertRegex(output, "was lost .*secret")

    def test_usage_errors(self):
        output = self.ctl("account", "allow", "a", code=2)
        self.assertIn("--allow=none", output)
        output = self.ctl("account", "create", "a", "--allow=write:s:a/*", code=2)
        self.assertIn("without a *", output)
        output = self.ctl("account", "secret", code=2)
        self.assertIn("--offline", output)
        status, body = self.ask("PUT", "accounts/a", "read:*")
        self.assertEqual(status, 400)
        self.assertIn("?allow=", body["title"])

    def test_over_http(self):
        admin = self.cluster.administrator()
        status, web = self.ask("PUT", "accounts/web?allow=write:services", secret=admin)
        self.assertEqual(status, 200, web)
        secret = web["secret"]
        self.assertTrue(secret.startswith("rr_"))
        # A second PUT changes the permissions and creates no new secret.
        status, body = self.ask("PUT", "accounts/web?allow=write:*", secret=admin)
        self.assertEqual((status, body["allow"]), (200, ["write:*"]))
        self.assertNotIn("secret", body)
        self.ctl("account", "allow", "anonymous", "--allow=none", secret=admin)

        name = "names/services/a?session=somebody&ttl=30s&create=unique"
        status, body = self.ask("PUT", name, "1")
        self.assertEqual((status, body["error"]), (401, "permission_denied"))
        status, body = self.ask("PUT", name, "1", secret=secret)
        self.assertEqual((status, body["registration"]["value"]), (200, "1"))
        # The session belongs to the account. Knowing its name grants no access.
        status, body = self.ask("PUT", name, "2", secret=admin)
        self.assertEqual((status, body["error"]), (403, "permission_denied"), body)

        path = "changes/services?output=stream"
        connection = self.cluster.send("GET", path, secret=secret)
        stream = connection.getresponse()
        while b"complete" not in stream.readline():
            pass
        self.ctl("account", "allow", "web", "--allow=read:others", secret=admin)
        self.assertIn("event: denied", stream.read().decode())
        connection.close()
        status, _ = self.ask("GET", "status", secret=secret)
        self.assertEqual(status, 200)

    def test_python(self):
        admin = self.cluster.administrator()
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
                | {"RAREGISTRY_HTTP": f"localhost:{self.cluster.http['1']}"},
                capture_output=True,
                text=True,
                check=False,
            )
            self.assertEqual(run.stdout, printed, run.stderr)
        self.assertIn("raregistry._answers.Denied", run.stderr)


if __name__ == "__main__":
    unittest.main()
