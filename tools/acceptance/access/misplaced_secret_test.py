"""A secret in the wrong place appears in no error message and in no log."""

import os
import re
import subprocess
import traceback
import unittest
from unittest import mock

import raregistry
from cluster import TIMEOUT, REGISTRYCTL, REGISTRYD, Cluster


class MisplacedSecretTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(REGISTRYD, REGISTRYCTL)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.ctl("create", "s", "--kind=unique")
        cls.secret = cls.cluster.administrator()
        cls.endpoint = f"http://127.0.0.1:{cls.cluster.http['1']}"

    def assert_hidden(self, text):
        self.assertTrue(text)
        self.assertNotIn(self.secret[3:19], text)

    def assert_fails_discreetly(self, *words, **variables):
        """`@` stands for the secret."""
        with self.subTest(words=words, variables=variables):
            variables = {
                "RAREGISTRY_ENDPOINTS": self.cluster.endpoints,
                "RAREGISTRY_SECRET": "@",
            } | variables
            run = subprocess.run(
                [word.replace("@", self.secret) for word in words],
                env={k: v.replace("@", self.secret) for k, v in variables.items()},
                capture_output=True,
                text=True,
                timeout=TIMEOUT,
            )
            self.assertNotEqual(run.returncode, 0)
            self.assert_hidden(run.stdout + run.stderr)

    def test_registryctl(self):
        for name in ("ENDPOINTS", "TLS", "SECRET_FILE"):
            for value in ("@", "@:7200", "/missing/@", "Bearer @"):
                variables = {f"RAREGISTRY_{name}": value}
                self.assert_fails_discreetly(REGISTRYCTL, "status", **variables)
        flags = ("endpoints", "tls", "timeout", "output", "secret")
        lines = [f"--{flag}=@ status" for flag in flags]
        lines += [f"status --{flag}=@" for flag in flags]
        lines += ["@", "--@", "status @", "lookup @ key", "lookup s @", "transfer @"]
        lines += ["account @", "account remove @", "account secret @", "import @"]
        lines += ["account create a --allow=@", "account remove @ --output=json"]
        lines += ["member add @", "end-session @", "backup /missing/@"]
        lines += ["send @ key m", "send s key m --delay=@", "messages @ s"]
        lines += ["messages list @", "messages retry s --id=@"]
        for line in lines:
            self.assert_fails_discreetly(REGISTRYCTL, *line.split())

    def test_a_secret_file_may_have_a_bom_but_must_be_utf_8(self):
        path = self.cluster.directory / "secret"
        with mock.patch.dict(os.environ, RAREGISTRY_SECRET_FILE=str(path)):
            path.write_text(self.secret, encoding="utf-8-sig")
            self.cluster.ctl("account")
            self.assertEqual(raregistry.Client(self.endpoint).unique("s").count(), 0)
            for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
                path.write_text(self.secret, encoding=encoding)
                self.assertIn("is UTF-16", self.cluster.ctl("account", code=2))
                with self.assertRaisesRegex(raregistry.Denied, "is UTF-16"):
                    raregistry.Client(self.endpoint).unique("s").count()

    def test_registryd(self):
        config = self.cluster.directory / "n1.conf"
        check = (REGISTRYD, "--check", f"--config={config}")
        keys = subprocess.check_output([*check, "--print-effective-config"], text=True)
        keys = set(re.findall(r"(\w+) = ", keys)) - {"cluster_token"}
        for key in sorted(keys):
            self.assert_fails_discreetly(*check, f"--{key}=@")
        self.assert_fails_discreetly(*check, "--cluster=1=@:7100/@:7200")
        for words in (["@"], ["--@"], ["--config=@"], ["restore", "@", check[2]]):
            self.assert_fails_discreetly(REGISTRYD, *words)

    def test_a_reload(self):
        for line in ("client_tls = @", "peer_tls_name = @", "@ = 1", "record = 'a' @"):
            self.cluster.configure("2", line.replace("@", self.secret))
            output = self.cluster.nodes["2"].reload()
            self.assertIn("reload failed", output)
            self.assert_hidden(output)

    def test_the_audit_log(self):
        leader = self.cluster.nodes[self.cluster.roles()[0]]
        self.cluster.ctl("drop", self.secret, secret=self.secret, code=1)
        self.assert_hidden(leader.await_log("action=drop"))

    def test_python(self):
        def fails(variables, **arguments):
            arguments = {"endpoints": self.endpoint, "timeout": 0.2} | arguments
            with mock.patch.dict(os.environ, variables):
                try:
                    with raregistry.Client(**arguments) as client:
                        client.unique("s").lookup("key")
                except (raregistry.Error, OSError, TypeError, ValueError):
                    return traceback.format_exc()
            return ""

        for form in ("@", "http://@", "localhost:@", "ftp://@", "/missing/@"):
            text = form.replace("@", self.secret)
            with self.subTest(form):
                for name in ("endpoints", "tls", "lease", "timeout"):
                    self.assert_hidden(fails({}, **{name: text}))
                self.assert_hidden(fails({"RAREGISTRY_HTTP": text}, endpoints=None))
                for name in ("RAREGISTRY_TLS", "RAREGISTRY_SECRET_FILE"):
                    self.assert_hidden(fails({name: text}))


if __name__ == "__main__":
    unittest.main()
