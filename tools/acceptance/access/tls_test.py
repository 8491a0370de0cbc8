"""A cluster with TLS: real processes and certificates."""

import contextlib
import http.client
import os
import pathlib
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

from authority import Authority
from cluster import TIMEOUT, Cluster, until

REGISTRYD, REGISTRYCTL, MAKE_CERTIFICATES, CALL_BY_NAME = sys.argv[1:5]
PYTHON = os.path.dirname(os.path.dirname(os.path.abspath(sys.argv[5])))
sys.argv[1:] = sys.argv[6:]


class TlsTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run([MAKE_CERTIFICATES, self.directory], check=True)
        self.cluster = Cluster(REGISTRYD, REGISTRYCTL, start=False, ctl_timeout=None)
        self.addCleanup(self.cluster.close)
        self.nodes = self.cluster.nodes
        self.peer_port = self.cluster.peers["1"]
        self.client_port = self.cluster.clients["1"]
        self.http_port = self.cluster.http["1"]

    def start(self, nodes="123", **keys):
        for node in nodes:
            self.configure(node, nodes, **keys)
            self.cluster.format(node)
            self.cluster.start(node)

    def configure(self, node, nodes="123", **keys):
        for name in keys.keys() & {"peer_tls", "client_tls"}:
            keys[name] = self.directory / keys[name]
        self.cluster.configure(node, cluster=self.cluster.entries(nodes), **keys)

    def ctl(self, *words, tls=None, code=0):
        flags = [f"--tls={self.directory / tls}"] if tls else []
        run = self.cluster.run_ctl(*flags, *words, code=code, text=True)
        return run.stdout + run.stderr

    def await_refusal(self, cause, tls=None):
        flags = [f"--tls={self.directory / tls}"] if tls else []
        self.cluster.await_refusal(cause, *flags)

    def ask(self, path, tls=None):
        """Returns the status and the body of a GET over HTTP or HTTPS."""
        port, words = self.http_port, {"timeout": TIMEOUT}
        if tls is None:
            connection = http.client.HTTPConnection("127.0.0.1", port, **words)
        else:
            trusted = ssl.create_default_context(cafile=self.directory / tls / "ca.crt")
            if (self.directory / tls / "tls.crt").exists():
                own = self.directory / tls
                trusted.load_cert_chain(own / "tls.crt", own / "tls.key")
            connection = http.client.HTTPSConnection(
                "127.0.0.1", port, context=trusted, **words
            )
        connection.request("GET", path)
        response = connection.getresponse()
        text = response.read().decode()
        connection.close()
        return response.status, text

    def test_which_clients_are_admitted(self):
        """Each refusal names its cause, on both sides."""
        self.start(peer_tls="member", client_tls="member-crl", plaintext="none")
        self.ctl("create", "services", "--kind=unique", tls="client")
        self.ctl("registries", tls="program")
        self.await_refusal("RAREGISTRY_TLS")
        self.nodes["1"].await_log("does not use TLS")
        self.await_refusal("certificate revoked", "revoked")
        self.await_refusal("no CA in .*certificate is for 127.0.0.1", "other")
        self.assertIn("--tls: ", self.ctl("registries", tls="nowhere", code=2))

        self.assertEqual(self.ask("/livez"), (200, "ok\n"))
        status, text = self.ask("/v1/registries")
        self.assertEqual((status, "https" in text), (403, True))
        status, text = self.ask("/v1/registries", "client")
        self.assertEqual((status, "services" in text), (200, True))

    def test_programs(self):
        """C++ programs, which call each other, and Python use a TLS directory."""
        self.start("1", client_tls="member", plaintext="none")
        environment = os.environ | {
            "RAREGISTRY_ENDPOINTS": f"127.0.0.1:{self.client_port}",
            "RAREGISTRY_TLS": f'"{self.directory / "program"}"',  # as env files have it
            "RAREGISTRY_HTTP": f"https://localhost:{self.http_port}",
            "PYTHONPATH": PYTHON,
        }

        def program(*words):
            return subprocess.Popen(
                words, env=environment, stdout=subprocess.PIPE, text=True
            )

        with program(CALL_BY_NAME, "serve") as server:
            name = "/v1/names/counters/visits?wait=60s"
            self.assertEqual(self.ask(name, "client")[0], 200)
            with program(CALL_BY_NAME) as caller:
                self.assertEqual(caller.stdout.read(), "1 visits\n")
            server.terminate()
        script = (
            "import raregistry\n"
            "names = raregistry.Client().unique('services')\n"
            "with names.hold('web', '10.0.0.7:80'):\n"
            "    print(names.lookup('web').value)\n"
        )
        with program(sys.executable, "-c", script) as client:
            self.assertEqual(client.stdout.read(), "10.0.0.7:80\n")
        # The node updates its metrics once a second.
        until(lambda: 'client",result="ok"} 0' not in self.ask("/metrics")[1])
        text = self.ask("/metrics")[1]
        self.assertIn('expiry_timestamp_seconds{listener="http",file="ca.crt"}', text)

    @contextlib.contextmanager
    def serving(self, tls, **variables):
        """Runs the server counters/visits; `tls` is its directory, or None."""
        variables["RAREGISTRY_ENDPOINTS"] = f"127.0.0.1:{self.client_port}"
        variables["RAREGISTRY_TLS"] = str(self.directory / tls) if tls else ""
        words = [CALL_BY_NAME, "serve"]
        with subprocess.Popen(words, env=os.environ | variables) as server:
            try:
                name = "/v1/names/counters/visits?wait=60s"
                self.assertEqual(self.ask(name)[0], 200)
                yield
            finally:
                server.terminate()

    def call(self, tls, code=0, mutual="0"):
        timeout = f"--timeout={2 if code else TIMEOUT}s"
        words = ["call", "counters", "visits", "one more", timeout]
        with mock.patch.dict(os.environ, {"RAREGISTRY_MUTUAL_TLS": mutual}):
            return self.ctl(*words, tls=tls, code=code)

    def relay(self):
        link = http.client.HTTPConnection("127.0.0.1", self.http_port, TIMEOUT)
        with contextlib.closing(link):
            link.request("POST", "/v1/calls/counters/visits", "one more")
            response = link.getresponse()
            return response.status, response.read().decode()

    def test_calls_use_plaintext_only_to_a_server_without_tls(self):
        self.start("1", client_tls="member")
        with self.serving("revoked"):
            self.assertIn("certificate revoked", self.call("member-crl", code=3))
            self.assertEqual(self.call("program"), "1\n")
        with self.serving(None):
            self.assertIn("not use TLS", self.call("program", code=3, mutual="1"))
            self.assertIn("tls.crt", self.call("client", code=2, mutual="1"))
            self.assertEqual(self.call("program"), "1\n")

    def test_a_server_may_have_a_certificate_for_client_use_only(self):
        authority = Authority(self.directory, "own")
        authority.issue("node")
        authority.issue("app", "DNS:app", "extendedKeyUsage=clientAuth")
        self.start("1", client_tls="node")
        with self.serving("app", RAREGISTRY_MUTUAL_TLS="1"):
            self.assertEqual(self.call("app", mutual="1"), "1\n")

    def test_a_server_requires_mutual_tls(self):
        """The counter shows that no refused call has run."""
        self.start("1", client_tls="member")
        with self.serving("program", RAREGISTRY_MUTUAL_TLS="1"):
            self.call(None, code=3)
            self.assertIn("requires a client cert", self.call("client", code=3))
            self.assertEqual(self.call("named", mutual="1"), "1\n")
            self.assertEqual(self.call("named"), "2\n")

    def test_relayed_calls_need_the_consent_of_the_server(self):
        self.start("1", client_tls="member")
        mutual = {"RAREGISTRY_MUTUAL_TLS": "1"}
        with self.serving("program", **mutual):
            status, text = self.relay()
            self.assertEqual((status, "relayed from HTTP" in text), (503, True))
        with self.serving("program", RAREGISTRY_RELAYED_CALLS="1", **mutual):
            self.assertEqual(self.relay(), (200, "1"))

    def test_certificates_of_clients_may_be_required(self):
        self.start("1", client_tls="member", client_certificates="required")
        self.ctl("registries", tls="program", code=0)
        self.await_refusal("certificate required", "client")
        self.assertEqual(self.ask("/v1/registries", "client")[0], 403)
        self.assertEqual(self.ask("/v1/registries", "program")[0], 200)
        self.assertEqual(self.ask("/readyz", "client")[0], 200)

    def test_a_member_is_who_its_certificate_says(self):
        """A node cannot take part with the certificate of another machine."""
        self.start(peer_tls="member")
        self.ctl("create", "services", "--kind=unique")
        self.cluster.end("3")
        self.configure("3", peer_tls="elsewhere")
        node = self.cluster.launch("3")
        self.assertIn("is not valid for 127.0.0.1", node.await_log("tls.crt"))
        self.assertEqual(node.process.wait(), 2)
        check = self.cluster.run_registryd("3", "--check")
        self.assertEqual((check.returncode, "10.0.0.1" in check.stderr), (2, True))

    def test_a_member_comes_from_its_address(self):
        """A node that claims to be n3 needs a certificate for n3's address."""
        for node in "123":
            self.cluster.peer_hosts["3"] = "127.0.0.1" if node == "3" else "127.0.0.3"
            self.configure(node, peer_tls="member")
            self.cluster.format(node)
            self.cluster.launch(node)
        self.nodes["1"].await_log("refused a connection from n3 at 127.0.0.3")

    def test_members_may_share_one_name(self):
        self.start(peer_tls="named", peer_tls_name="spiffe://example.org/member")
        self.ctl("create", "services", "--kind=unique")
        # A certificate of the same CA, with another name.
        with contextlib.suppress(OSError), self.handshake(
            self.peer_port, "program"
        ) as link:
            link.recv(1)
        self.assertIn("refused", self.nodes["1"].await_log("example.org/program"))

    def handshake(self, port, tls, newest=ssl.TLSVersion.TLSv1_3):
        own = self.directory / tls
        context = ssl.create_default_context(cafile=own / "ca.crt")
        context.load_cert_chain(own / "tls.crt", own / "tls.key")
        context.check_hostname, context.maximum_version = False, newest
        return context.wrap_socket(socket.create_connection(("127.0.0.1", port)))

    def test_http_after_a_half_close(self):
        """The response comes, and ends with a closure alert."""
        self.start("1", peer_tls="member", client_tls="member")
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            with self.handshake(self.http_port, "program", version) as link:
                link.suppress_ragged_eofs = False
                link.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
                socket.socket.shutdown(link, socket.SHUT_WR)  # and keep TLS
                response = b"".join(iter(lambda: link.recv(1000), b""))
                self.assertTrue(response.endswith(b"\r\n\r\nok\n"), response)

    def test_versions_and_tickets(self):
        """A resumed session would skip the list of revoked certificates."""
        self.start("1", peer_tls="member", client_tls="member")
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            with self.handshake(self.http_port, "program", version) as link:
                link.sendall(b"GET /livez HTTP/1.1\r\n\r\n")
                self.assertIn(b" 200 ", link.recv(1000))
                self.assertFalse(link.session.has_ticket)
        for port in (self.peer_port, self.client_port):
            with self.assertRaises(OSError):
                self.handshake(port, "member", ssl.TLSVersion.TLSv1_2)

    def test_files_as_kubernetes_writes_them(self):
        """The files link into a swapped directory, and reload without a signal."""
        mounted = self.directory / "mounted"
        mounted.mkdir()
        (mounted / "..data").symlink_to("../member")
        for name in ("tls.crt", "tls.key", "ca.crt"):
            (mounted / name).symlink_to(f"..data/{name}")
        (mounted / "tls.key").chmod(0o644)
        self.start("1", client_tls="mounted")
        self.nodes["1"].await_log("tls.key can be read by all users")
        (mounted / "..next").symlink_to("../other")
        (mounted / "..next").replace(mounted / "..data")
        self.nodes["1"].await_log("loaded the new TLS files")
        self.ctl("registries", tls="other")

    def test_an_open_port_is_a_warning(self):
        self.start("1", client_listen=f"0.0.0.0:{self.client_port}")
        self.nodes["1"].await_log("other machines can connect without TLS")
        self.ctl("registries")

    def test_check_warns_of_a_certificate_that_others_refuse(self):
        shutil.copytree(self.directory / "other", self.directory / "foreign")
        shutil.copy(self.directory / "member" / "ca.crt", self.directory / "foreign")
        cases = {"member-crl": "^$", "expired": "has expired", "foreign": "issuer"}
        for directory, warning in cases.items():
            self.configure("1", peer_tls=directory, peer_tls_name="localhost")
            run = self.cluster.run_registryd("1", "--check")
            self.assertEqual(run.returncode, 0, run.stderr)
            self.assertRegex(run.stderr, warning)

    def test_the_log_says_which_side_refuses(self):
        self.start("1", client_tls="member")
        self.await_refusal("no CA in ", "other")
        self.nodes["1"].await_log("127.0.0.1 refused the TLS handshake with this node")

    def test_wrong_files_end_the_start(self):
        self.start("1")
        self.cluster.end("1")
        (self.directory / "member" / "tls.key").unlink()
        self.configure("1", "1", peer_tls="member")
        node = self.cluster.launch("1")
        self.assertIn("is missing", node.await_log("member/tls.key"))
        self.assertEqual(node.process.wait(), 2)


if __name__ == "__main__":
    unittest.main()
