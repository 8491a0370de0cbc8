"""The Python client and registryctl accept and refuse the same TLS directories."""

import pathlib
import subprocess
import tempfile
import unittest
from unittest import mock

import raregistry
from authority import Authority
from cluster import TIMEOUT, Cluster, until
from raregistry._endpoints import Credentials

WORKS, UNUSABLE, REVOKED = "works", "the directory is unusable", "revoked"


class TlsDirectoriesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = pathlib.Path(
            cls.enterClassContext(tempfile.TemporaryDirectory())
        )
        cls.root = cls.authority("root")
        cls.middle = cls.authority("middle", cls.root)
        cls.other = cls.authority("other")
        cls.node, cls.program = cls.middle.issue("node"), cls.middle.issue("program")
        with open(cls.node / "tls.crt", "a", encoding="ascii") as chain:
            chain.write(cls.middle.pem)
        keys = f"client_tls = {cls.node}\n"
        cls.cluster = Cluster(more=keys)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.ctl("create", "s", "--kind=unique")
        cls.endpoint = f"https://127.0.0.1:{cls.cluster.http['1']}"

    @classmethod
    def authority(cls, name, parent=None):
        return Authority(cls.directory, name, parent)

    @staticmethod
    def crl(authority, *revoked, options=()):
        """A list with only these certificates."""
        pathlib.Path(f"{authority.path}.db").write_text("")
        return authority.crl(*revoked, options=options)

    def directory_with(self, files):
        directory = pathlib.Path(tempfile.mkdtemp(dir=self.directory))
        for name, text in ({"ca.crt": self.root.pem} | files).items():
            if text is not None:
                (directory / name).write_text(text, encoding="utf-8")
        return directory

    def of_registryctl(self, directory, timeout):
        words = ["tools/registryctl", f"--endpoints={self.cluster.endpoints}"]
        words += [f"--tls={directory}", f"--timeout={timeout}s", "registries"]
        run = subprocess.run(words, capture_output=True, text=True)
        if run.returncode == 3 and REVOKED in run.stderr:
            return REVOKED
        return {0: WORKS, 2: UNUSABLE}.get(run.returncode, run.stderr)

    def of_python(self, directory, timeout):
        try:
            client = raregistry.Client(
                self.endpoint, tls=str(directory), timeout=timeout
            )
        except OSError:
            return UNUSABLE
        with client:
            return self.outcome(client)

    @staticmethod
    def outcome(client):
        try:
            client.unique("s").count()
        except raregistry.Unavailable as error:
            return REVOKED if REVOKED in str(error) else str(error)
        return WORKS

    def expect(self, expected, cases):
        # Both clients repeat a refused handshake until their timeout.
        timeout = 1 if expected == REVOKED else TIMEOUT
        for name, files in cases.items():
            for client in (self.of_registryctl, self.of_python):
                with self.subTest(name, client=client.__name__):
                    self.assertEqual(
                        client(self.directory_with(files), timeout), expected
                    )

    @staticmethod
    def dates(year):
        last, following = f"{year}0101000000Z", f"{year}0201000000Z"
        return "-crl_lastupdate", last, "-crl_nextupdate", following

    def own_files(self):
        return {n: (self.program / n).read_text() for n in ("tls.crt", "tls.key")}

    def test_directories_that_work(self):
        middle, unrelated = self.middle, self.program / "tls.crt"
        lists = {
            "a current list": self.crl(middle, unrelated),
            "an expired list": self.crl(middle, options=self.dates(2020)),
            "a list from the future": self.crl(middle, options=self.dates(2090)),
            "no list of the issuing CA": self.crl(self.root),
            "the serial at another CA": self.crl(self.other, self.node / "tls.crt"),
        }
        cases = {name: {"crl.pem": text} for name, text in lists.items()}
        cases["an intermediate CA alone"] = {"ca.crt": middle.pem}
        cases["the same with a list"] = {"ca.crt": middle.pem, "crl.pem": middle.crl()}
        cases["a root on its own list"] = {
            "crl.pem": self.crl(self.root, f"{self.root.path}.crt")
        }
        cases["a trusted CA on the list of an unknown issuer"] = {
            "ca.crt": middle.pem,
            "crl.pem": self.crl(self.root, f"{middle.path}.crt"),
        }
        namesake = Authority(self.directory, "namesake", subject="middle")
        cases["the serial at another CA with the same name"] = {
            "crl.pem": namesake.crl(self.node / "tls.crt")
        }
        cases["a certificate"] = self.own_files()
        cases["no certificate yet"] = {"tls.crt": "", "tls.key": ""}
        complete = self.own_files() | cases["the same with a list"]
        cases["files from Windows"] = {
            name: "\ufeff" + pem.replace("\n", "\r\n") for name, pem in complete.items()
        }
        cases["comments"] = {name: f"é\n{text}é\n" for name, text in complete.items()}
        self.expect(WORKS, cases)

    def test_revoked_certificates(self):
        middle, node = self.middle, self.node / "tls.crt"
        expired = self.crl(middle, node, options=self.dates(2020))
        of_root = self.crl(self.root, f"{middle.path}.crt")
        both = self.root.pem + middle.pem
        cases = {
            "in a second list": {"crl.pem": self.other.crl() + self.crl(middle, node)},
            "in an expired list": {"ca.crt": middle.pem, "crl.pem": expired},
            "the CA that the node sends": {"crl.pem": of_root},
            "a CA in ca.crt": {"ca.crt": both, "crl.pem": of_root},
        }
        self.expect(REVOKED, cases)

    def test_empty_and_truncated_files(self):
        own = self.own_files()
        cases = {"no ca.crt": {"ca.crt": None}, "no key": own | {"tls.key": None}}
        cases["no certificate for the key"] = own | {"tls.crt": None}
        pairs = {
            "ca.crt": (self.root.pem, self.other.pem),
            "crl.pem": (self.root.crl(), self.other.crl()),
            "tls.crt": (own["tls.crt"], self.middle.pem),
            "tls.key": ("", own["tls.key"]),
        }
        for name, (first, second) in pairs.items():
            cases[f"an empty {name}"] = own | {name: ""}
            for size in (3, 20, 100, -10):
                cases[f"{name} cut at {size}"] = own | {name: first + second[:size]}
        key = self.program / "tls.key"
        locked = ("pkey", "-in", key, "-aes128", "-passout", "pass:word")
        cases["a key with a password"] = own | {"tls.key": Authority.openssl(*locked)}
        self.expect(UNUSABLE, cases)

    def test_a_corrupt_list_leaves_the_previous_one_in_use(self):
        revoking = self.crl(self.middle, self.node / "tls.crt")
        first = self.other.crl()
        directory = self.directory_with({"crl.pem": first + revoking})
        with raregistry.Client(self.endpoint, tls=str(directory), timeout=1) as client:
            (directory / "crl.pem").write_text(first + revoking[:8])
            self.assertEqual(self.outcome(client), REVOKED)

    def test_a_list_with_a_wrong_signature_leaves_the_previous_one_in_use(self):
        revoking = self.crl(self.root, f"{self.middle.path}.crt")
        directory = self.directory_with({"crl.pem": revoking})
        with raregistry.Client(self.endpoint, tls=str(directory), timeout=1) as client:
            forged = Authority(self.directory, "forger", subject="root").crl()
            (directory / "crl.pem").write_text(forged)
            with self.assertLogs("raregistry") as logs:
                until(lambda: self.outcome(client) == REVOKED and logs.output)
            self.assertIn("is not signed", logs.output[0])

    def test_new_files_close_open_connections(self):
        revoking = self.crl(self.middle, self.node / "tls.crt")
        for name, text in ("crl.pem", revoking), ("ca.crt", self.other.pem):
            directory = self.directory_with({})
            client = raregistry.Client(self.endpoint, tls=str(directory), timeout=2)
            with client, client.unique("s").hold(name) as held:
                (directory / name).write_text(text)
                until(lambda: not held)
                self.assertNotEqual(self.outcome(client), WORKS)

    def test_a_revocation_that_is_ignored_or_removed_is_reported(self):
        forger = Authority(self.directory, "second", subject="middle")
        directory = self.directory_with({"crl.pem": forger.crl(self.node / "tls.crt")})
        client = raregistry.Client(self.endpoint, tls=str(directory), timeout=TIMEOUT)
        with client, self.assertLogs("raregistry") as logs:
            self.assertEqual(self.outcome(client), WORKS)
            (directory / "crl.pem").unlink()
            until(lambda: len(logs.output) == 2)
        self.assertIn("is not signed", logs.output[0])
        self.assertIn("accepted again", logs.output[1])

    def test_an_expired_certificate_leaves_the_previous_one_in_use(self):
        directory = self.directory_with(self.own_files())
        credentials = Credentials(str(directory), None)
        before, crt = credentials.trust(), directory / "tls.crt"
        key, request = directory / "tls.key", directory / "request"
        Authority.openssl("req", "-new", "-key", key, "-subj", "/CN=a", "-out", request)
        renew = ("x509", "-req", "-in", request, *self.middle.signer(), "-days")
        crt.write_text(Authority.openssl(*renew, "0"))
        (directory / "crl.pem").write_text(self.root.crl())
        self.assertIs(credentials.trust().context, before.context)
        self.assertEqual(len(credentials.trust().lists), 1)
        with mock.patch("raregistry._tls.load", side_effect=AssertionError):
            credentials.trust()  # Refused files are not read for each connection.
        crt.write_text(Authority.openssl(*renew, "20000"))
        self.assertIsNot(credentials.trust().context, before.context)

    def test_a_refused_directory_adds_revocations_and_removes_none(self):
        revoking = self.crl(self.middle, self.node / "tls.crt")
        for first, second in (revoking, self.other.crl()), (self.other.crl(), revoking):
            directory = self.directory_with(self.own_files() | {"crl.pem": first})
            with raregistry.Client(self.endpoint, tls=directory, timeout=1) as client:
                (directory / "tls.crt").unlink()
                for text in second, self.crl(self.root):
                    (directory / "crl.pem").write_text(text)
                    self.assertEqual(self.outcome(client), REVOKED)

    def test_python_makes_no_call_when_mutual_tls_is_required(self):
        with raregistry.Client(
            self.endpoint, tls=str(self.directory_with({}))
        ) as client:
            with mock.patch.dict("os.environ", RAREGISTRY_MUTUAL_TLS="True"):
                with self.assertRaisesRegex(raregistry.Invalid, "MUTUAL_TLS"):
                    client.unique("s").call("server", "message")


if __name__ == "__main__":
    unittest.main()
