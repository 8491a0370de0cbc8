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

import skip
from authority import Authority
from cluster import Node, free_ports

REGISTRYD, REGISTRYCTL, MAKE_CERTIFICATES, CALL_BY_NAME, RELEASED = sys.argv[1:6]
PYTHON = os.path.dirname(os.path.dirname(os.path.abspath(sys.argv[6])))
sys.argv[1:] = sys.argv[7:]
PATIENCE = 60


class TlsTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        subprocess.run([MAKE_CERTIFICATES, self.folder], check=True)
        self.ports = free_ports(9)
        self.nodes = {}
        self.addCleanup(lambda: [node.end() for node in self.nodes.values()])

    def start(self, nodes=3, **keys):
        for n in range(nodes):
            self.configure(n, nodes, **keys)
            config = self.folder / f"n{n}.conf"
            self.format(config)
            self.nodes[n] = Node(REGISTRYD, config)
        for node in self.nodes.values():
            self.assertIn("ready", node.process.stdout.readline())

    def format(self, config):
        subprocess.run(
            [REGISTRYD, "format", f"--config={config}"],
            check=True,
            stdout=subprocess.DEVNULL,
        )

    def configure(self, n, nodes=3, **keys):
        cluster = ",".join(
            f"{i + 1}=127.0.0.1:{self.ports[i]}/127.0.0.1:{self.ports[i + 3]}"
            for i in range(nodes)
        )
        own = {
            "data_dir": self.folder / f"n{n}",
            "node": n + 1,
            "cluster_token": "tls",
            "founding_wait_ms": 0,
            "cluster": cluster,
            "http_listen": f"127.0.0.1:{self.ports[n + 6]}",
        }
        for name in ("peer_tls", "client_tls"):
            if name in keys:
                keys[name] = self.folder / keys[name]
        text = "".join(f"{name} = {value}\n" for name, value in (own | keys).items())
        (self.folder / f"n{n}.conf").write_text(text)

    def ctl(self, *words, tls=None, code=0):
        endpoints = ",".join(f"127.0.0.1:{port}" for port in self.ports[3:6])
        run = subprocess.run(
            [REGISTRYCTL, f"--endpoints={endpoints}"]
            + ([f"--tls={self.folder / tls}"] if tls else [])
            + list(words),
            capture_output=True,
            text=True,
            check=False,
        )
        self.assertEqual(run.returncode, code, run.stdout + run.stderr)
        return run.stdout + run.stderr

    def ask(self, n, path, tls=None):
        """Status and text, over HTTP or HTTPS."""
        port, words = self.ports[n + 6], {"timeout": PATIENCE}
        if tls is None:
            connection = http.client.HTTPConnection("127.0.0.1", port, **words)
        else:
            trusted = ssl.create_default_context(cafile=self.folder / tls / "ca.crt")
            if (self.folder / tls / "tls.crt").exists():
                own = self.folder / tls
                trusted.load_cert_chain(own / "tls.crt", own / "tls.key")
            connection = http.client.HTTPSConnection(
                "127.0.0.1", port, context=trusted, **words
            )
        connection.request("GET", path)
        answer = connection.getresponse()
        text = answer.read().decode()
        connection.close()
        return answer.status, text

    def test_who_is_let_in(self):
        """Each refusal names its cause, on both sides."""
        self.start(peer_tls="member", client_tls="member-crl", plaintext="none")
        self.ctl("create", "services", "--kind=unique", tls="client")
        self.ctl("registries", tls="program")
        text = self.ctl("registries", "--timeout=2s", code=3)
        self.assertIn("RAREGISTRY_TLS", text)
        self.nodes[0].hears("does not use TLS")
        text = self.ctl("registries", "--timeout=2s", tls="revoked", code=3)
        self.assertIn("certificate revoked", text)
        text = self.ctl("registries", "--timeout=2s", tls="other", code=3)
        self.assertIn("no CA in ", text)
        self.assertIn("certificate is for 127.0.0.1", text)
        self.assertIn("--tls: ", self.ctl("registries", tls="nowhere", code=2))

        self.assertEqual(self.ask(0, "/livez"), (200, "ok\n"))
        status, text = self.ask(0, "/v1/registries")
        self.assertEqual((status, "https" in text), (403, True))
        status, text = self.ask(0, "/v1/registries", "client")
        self.assertEqual((status, "services" in text), (200, True))

    def test_programs(self):
        """C++, with a call between two programs, and Python; by their folders."""
        self.start(1, client_tls="member", plaintext="none")
        environment = os.environ | {
            "RAREGISTRY_ENDPOINTS": f"127.0.0.1:{self.ports[3]}",
            "RAREGISTRY_TLS": f'"{self.folder / "program"}"',  # as env files have it
            "RAREGISTRY_HTTP": f"https://localhost:{self.ports[6]}",
            "PYTHONPATH": PYTHON,
        }

        def program(*words):
            return subprocess.Popen(
                words, env=environment, stdout=subprocess.PIPE, text=True
            )

        with program(CALL_BY_NAME, "serve") as server:
            name = "/v1/names/counters/visits?wait=60s"
            self.assertEqual(self.ask(0, name, "client")[0], 200)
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
        # The member tells the front once a second.
        while 'client",result="ok"} 0' in (text := self.ask(0, "/metrics")[1]):
            pass
        self.assertIn('expiry_timestamp_seconds{listener="http",file="ca.crt"}', text)

    @contextlib.contextmanager
    def serving(self, tls, **variables):
        """Runs the server counters/visits; `tls` is its folder, or None."""
        variables["RAREGISTRY_ENDPOINTS"] = f"127.0.0.1:{self.ports[3]}"
        variables["RAREGISTRY_TLS"] = str(self.folder / tls) if tls else ""
        words = [CALL_BY_NAME, "serve"]
        with subprocess.Popen(words, env=os.environ | variables) as server:
            try:
                name = "/v1/names/counters/visits?wait=60s"
                self.assertEqual(self.ask(0, name)[0], 200)
                yield
            finally:
                server.terminate()

    def call(self, tls, code=0, mutual="0"):
        timeout = f"--timeout={2 if code else PATIENCE}s"
        words = ["call", "counters", "visits", "one more", timeout]
        with mock.patch.dict(os.environ, {"RAREGISTRY_MUTUAL_TLS": mutual}):
            return self.ctl(*words, tls=tls, code=code)

    def relay(self):
        link = http.client.HTTPConnection("127.0.0.1", self.ports[6], PATIENCE)
        with contextlib.closing(link):
            link.request("POST", "/v1/calls/counters/visits", "one more")
            response = link.getresponse()
            return response.status, response.read().decode()

    def test_calls_use_plaintext_only_to_a_server_without_tls(self):
        self.start(1, client_tls="member")
        with self.serving("revoked"):
            self.assertIn("certificate revoked", self.call("member-crl", code=3))
            self.assertEqual(self.call("program"), "1\n")
        with self.serving(None):
            self.assertIn("not use TLS", self.call("program", code=3, mutual="1"))
            self.assertIn("tls.crt", self.call("client", code=2, mutual="1"))
            self.assertEqual(self.call("program"), "1\n")

    def test_a_server_may_have_a_certificate_for_client_use_only(self):
        authority = Authority(self.folder, "own")
        authority.issue("node")
        authority.issue("app", "DNS:app", "extendedKeyUsage=clientAuth")
        self.start(1, client_tls="node")
        with self.serving("app", RAREGISTRY_MUTUAL_TLS="1"):
            self.assertEqual(self.call("app", mutual="1"), "1\n")

    def test_a_server_requires_mutual_tls(self):
        """The counter shows that no refused call has run."""
        self.start(1, client_tls="member")
        with self.serving("program", RAREGISTRY_MUTUAL_TLS="1"):
            self.call(None, code=3)
            self.assertIn("requires a client cert", self.call("client", code=3))
            self.assertEqual(self.call("named", mutual="1"), "1\n")
            self.assertEqual(self.call("named"), "2\n")

    def test_relayed_calls_need_the_consent_of_the_server(self):
        self.configure(0, 1, client_tls="member")
        config = self.folder / "n0.conf"
        skip.release(RELEASED)
        subprocess.run([RELEASED, "format", f"--config={config}"], check=True)
        mutual = {"RAREGISTRY_MUTUAL_TLS": "1"}
        for registryd in (RELEASED, REGISTRYD):
            self.nodes[0] = Node(registryd, config)
            self.assertIn("ready", self.nodes[0].process.stdout.readline())
            with self.serving("program", **mutual):
                status, text = self.relay()
                self.assertEqual((status, "relayed from HTTP" in text), (503, True))
            with self.serving("program", RAREGISTRY_RELAYED_CALLS="1", **mutual):
                self.assertEqual(self.relay(), (200, "1"))
            self.nodes.pop(0).end()

    def test_certificates_of_clients_may_be_required(self):
        self.start(1, client_tls="member", client_certificates="required")
        self.ctl("registries", tls="program", code=0)
        text = self.ctl("registries", "--timeout=2s", tls="client", code=3)
        self.assertIn("certificate required", text)
        self.assertEqual(self.ask(0, "/v1/registries", "client")[0], 403)
        self.assertEqual(self.ask(0, "/v1/registries", "program")[0], 200)
        self.assertEqual(self.ask(0, "/readyz", "client")[0], 200)

    def test_a_member_is_who_its_certificate_says(self):
        """One with another's certificate takes no part; the others say why."""
        self.start(peer_tls="member")
        self.ctl("create", "services", "--kind=unique")
        # With that of another machine it does not even start.
        self.nodes.pop(2).end()
        self.configure(2, peer_tls="elsewhere")
        config = self.folder / "n2.conf"
        self.nodes[2] = Node(REGISTRYD, config)
        self.assertIn("is not valid for 127.0.0.1", self.nodes[2].hears("tls.crt"))
        self.assertEqual(self.nodes[2].process.wait(), 2)
        self.nodes.pop(2).end()
        check = subprocess.run(
            [REGISTRYD, "--check", f"--config={config}"], capture_output=True, text=True
        )
        self.assertEqual((check.returncode, "10.0.0.1" in check.stderr), (2, True))

    def test_a_member_comes_from_its_address(self):
        """One that says it is n3 needs the certificate of the address of n3."""
        at = f"3=127.0.0.1:{self.ports[2]}/"
        for n in range(3):
            self.configure(n, peer_tls="member")
            config = self.folder / f"n{n}.conf"
            if n < 2:
                known = config.read_text().replace(at, at.replace("0.0.1", "0.0.3"))
                config.write_text(known)
            self.format(config)
            self.nodes[n] = Node(REGISTRYD, config)
        self.nodes[0].hears("refused a connection from n3 at 127.0.0.3")

    def test_members_may_share_one_name(self):
        self.start(peer_tls="named", peer_tls_name="spiffe://example.org/member")
        self.ctl("create", "services", "--kind=unique")
        # A certificate of the same CA, with another name.
        with contextlib.suppress(OSError), self.shake(self.ports[0], "program") as link:
            link.recv(1)
        self.assertIn("refused", self.nodes[0].hears("example.org/program"))

    def shake(self, port, tls, newest=ssl.TLSVersion.TLSv1_3):
        own = self.folder / tls
        context = ssl.create_default_context(cafile=own / "ca.crt")
        context.load_cert_chain(own / "tls.crt", own / "tls.key")
        context.check_hostname, context.maximum_version = False, newest
        return context.wrap_socket(socket.create_connection(("127.0.0.1", port)))

    def test_http_after_a_half_close(self):
        """The response comes, and ends with a closure alert."""
        self.start(1, peer_tls="member", client_tls="member")
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            with self.shake(self.ports[6], "program", version) as link:
                link.suppress_ragged_eofs = False
                link.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
                socket.socket.shutdown(link, socket.SHUT_WR)  # and keep TLS
                response = b"".join(iter(lambda: link.recv(1000), b""))
                self.assertTrue(response.endswith(b"\r\n\r\nok\n"), response)

    def test_versions_and_tickets(self):
        """A resumed session would skip the list of revoked certificates."""
        self.start(1, peer_tls="member", client_tls="member")
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            with self.shake(self.ports[6], "program", version) as link:
                link.sendall(b"GET /livez HTTP/1.1\r\n\r\n")
                self.assertIn(b" 200 ", link.recv(1000))
                self.assertFalse(link.session.has_ticket)
        for port in (self.ports[0], self.ports[3]):
            with self.assertRaises(OSError):
                self.shake(port, "member", ssl.TLSVersion.TLSv1_2)

    def test_files_as_kubernetes_writes_them(self):
        """Links into a folder that is swapped; read without a signal."""
        mounted = self.folder / "mounted"
        mounted.mkdir()
        (mounted / "..data").symlink_to("../member")
        for name in ("tls.crt", "tls.key", "ca.crt"):
            (mounted / name).symlink_to(f"..data/{name}")
        (mounted / "tls.key").chmod(0o644)
        self.start(1, client_tls="mounted")
        self.nodes[0].hears("tls.key can be read by all users")
        (mounted / "..next").symlink_to("../other")
        (mounted / "..next").replace(mounted / "..data")
        self.nodes[0].hears("loaded the new TLS files")
        self.ctl("registries", tls="other")

    def test_an_open_port_is_a_warning(self):
        self.start(1, client_listen=f"0.0.0.0:{self.ports[3]}")
        self.nodes[0].hears("other machines can connect without TLS")
        self.ctl("registries")

    def test_check_warns_of_a_certificate_that_others_refuse(self):
        shutil.copytree(self.folder / "other", self.folder / "foreign")
        shutil.copy(self.folder / "member" / "ca.crt", self.folder / "foreign")
        cases = {"member-crl": "^$", "expired": "has expired", "foreign": "issuer"}
        for folder, warning in cases.items():
            self.configure(0, peer_tls=folder, peer_tls_name="localhost")
            words = [REGISTRYD, "--check", f"--config={self.folder}/n0.conf"]
            run = subprocess.run(words, capture_output=True, text=True, check=True)
            self.assertRegex(run.stderr, warning)

    def test_the_log_says_which_side_refuses(self):
        self.start(1, client_tls="member")
        self.ctl("registries", "--timeout=1s", tls="other", code=3)
        self.nodes[0].hears("127.0.0.1 refused the TLS handshake with this node")

    def test_wrong_files_end_the_start(self):
        self.start(1)
        self.nodes.pop(0).end()
        (self.folder / "member" / "tls.key").unlink()
        self.configure(0, 1, peer_tls="member")
        node = Node(REGISTRYD, self.folder / "n0.conf")
        self.nodes[0] = node
        self.assertIn("is missing", node.hears("member/tls.key"))
        self.assertEqual(node.process.wait(), 2)


if __name__ == "__main__":
    unittest.main()
