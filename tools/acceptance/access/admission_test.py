"""Which connections a node admits, at start-up and after a reload."""

import contextlib
import datetime
import hashlib
import http.client
import json
import re
import resource
import socket
import ssl
import struct
import sys
import time
import unittest

import skip
from authority import Authority
from cluster import TIMEOUT, Cluster, until

REGISTRYD, REGISTRYCTL = sys.argv[1:3]
sys.argv[1:] = sys.argv[3:]
ACCOUNTS = 200
WAIT_FOR_DIAL_SECONDS = 30  # kWaitForDialMax in net/http/dial_pacer.h


def hello_frame(node=None, address=b""):
    """The first frame of a client, or of a node of another cluster.

    See raft/wire/frame.h, and Hello in raft/wire/raft.proto.
    """
    payload = b"\x0dRARG\x10\x01\x18\x01"
    if node is not None:
        payload += bytes([0x2A, 4, 0x08, node, 0x10, 1, 0x3A, len(address)]) + address
    length, rest = struct.pack("<I", len(payload)), struct.pack("<HHI", 1, 0, 0)
    crc = 0xFFFFFFFF
    for byte in length + rest + payload:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 * (crc & 1))
    return length + struct.pack("<I", crc ^ 0xFFFFFFFF) + rest + payload


class AdmissionTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(REGISTRYD, REGISTRYCTL, size=5, start=False)
        self.addCleanup(self.cluster.close)
        self.directory = self.cluster.directory
        self.ca = Authority(self.directory, "ca")
        self.tls = self.ca.issue("node")
        self.program = self.ca.issue("program", "DNS:localhost")
        self.peer_port = self.cluster.peers["1"]
        self.client_port = self.cluster.clients["1"]
        self.http_port = self.cluster.http["1"]
        self.hosts = self.cluster.peer_hosts
        self.listed = {}  # the nodes in each node's `cluster` setting

    def configure(self, n, **keys):
        entries = self.cluster.entries(self.listed.get(n, n))
        self.cluster.configure(n, cluster=entries, **keys)

    def start(self, n="1", cluster=None, join=False, **keys):
        self.listed[n] = cluster or n
        self.configure(n, **keys)
        if not (self.directory / f"n{n}").exists():
            self.cluster.format(n, *["--join"] * join)
        return self.cluster.start(n)

    def reload(self, expected, **keys):
        """Returns the log line with `expected`. Keys replace the configuration."""
        if keys:
            self.configure("1", **keys)
        return self.cluster.nodes["1"].reload(expected)

    def check(self, **keys):
        self.configure("1", **keys)
        return self.cluster.run_registryd("1", "--check")

    def ctl(self, *words, n="1"):
        self.cluster.endpoints = self.cluster.endpoints_of(n)
        self.cluster.ctl(f"--timeout={TIMEOUT}s", *words)

    def connect(self, port):
        return self.enterContext(
            socket.create_connection(("127.0.0.1", port), TIMEOUT)
        )

    def encrypt(self, connection, tls=None):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if tls:
            context.load_cert_chain(tls / "tls.crt", tls / "tls.key")
        return self.enterContext(context.wrap_socket(connection))

    def get(self, connection, path="/livez"):
        """Returns the status, or None if the node closes the connection."""
        with contextlib.suppress(ssl.SSLError, ConnectionError):
            connection.sendall(f"GET {path} HTTP/1.1\r\nHost: [::1]\r\n\r\n".encode())
            with contextlib.closing(http.client.HTTPResponse(connection)) as response:
                response.begin()
                return response.status
        return None

    def await_readiness(self, n):
        until(lambda: self.get(self.connect(self.cluster.http[n]), "/readyz") == 200)

    def admits(self, tls):
        return self.get(self.encrypt(self.connect(self.http_port), tls)) == 200

    def replace(self, name, text):
        """Atomically, because the node also reads its files by itself."""
        (self.tls / "next").write_text(text)
        (self.tls / "next").replace(self.tls / name)

    def test_an_empty_or_truncated_file_is_rejected(self):
        first = Authority(self.directory, "other").crl()
        lists = first + self.ca.crl(self.program / "tls.crt")
        corrupt = ["", lists[:-100], lists[: len(first) + 8]]
        for text in corrupt:
            self.replace("crl.pem", text)
            run = self.check(client_tls=self.tls)
            self.assertEqual((run.returncode, "crl.pem" in run.stderr), (2, True))
        self.replace("crl.pem", lists)
        for name, text in (("crl.pem", ""), ("ca.crt", ""), ("crl.pem", corrupt[1])):
            if "1" in self.cluster.nodes:  # A node does not repeat a recent warning.
                self.cluster.end("1")
            self.start(client_tls=self.tls)
            complete = (self.tls / name).read_text()
            self.replace(name, text)
            self.assertIn(f"{self.tls}/{name}: ", self.reload("previous TLS files"))
            self.assertFalse(self.admits(self.program))
            self.replace(name, complete)
        (self.tls / "crl.pem").unlink()
        self.reload("crl.pem was removed")
        until(lambda: self.admits(self.program))

    def test_lists_with_an_intermediate_ca(self):
        middle = Authority(self.directory, "middle", self.ca)
        side = Authority(self.directory, "side", self.ca)
        good, bad, aside = middle.issue("good"), middle.issue("bad"), side.issue("as")
        middle.issue("node")
        self.replace("ca.crt", middle.pem + side.pem + self.ca.pem)
        self.replace("crl.pem", middle.crl() + self.ca.crl())
        self.start(client_tls=self.tls)
        self.assertEqual(list(map(self.admits, (good, bad, aside))), [True] * 3)
        lists = middle.crl(bad / "tls.crt") + self.ca.crl(f"{side.path}.crt")
        self.replace("crl.pem", lists)
        self.reload("loaded the new TLS files")
        until(lambda: not self.admits(bad))
        self.assertEqual(list(map(self.admits, (good, aside))), [True, False])

    def test_a_list_from_the_future_applies(self):
        later = datetime.datetime.utcnow() + datetime.timedelta(hours=1)
        options = ("-crl_lastupdate", later.strftime("%Y%m%d%H%M%SZ"))
        self.replace("crl.pem", self.ca.crl(self.program / "tls.crt", options=options))
        self.start(client_tls=self.tls)
        self.assertTrue(self.admits(self.tls))
        self.assertFalse(self.admits(self.program))

    def test_a_list_applies_to_the_ca_that_signed_it(self):
        twin = Authority(self.directory, "twin", subject="ca")
        good, bad = twin.issue("good"), twin.issue("bad")
        self.replace("ca.crt", self.ca.pem + twin.pem)
        # The list of one CA names a serial number of the other.
        first = self.ca.crl(self.program / "tls.crt", good / "tls.crt")
        self.replace("crl.pem", first)
        self.start(client_tls=self.tls)
        callers = (self.tls, self.program, good, bad)
        self.assertEqual(list(map(self.admits, callers)), [True, False, True, True])
        self.replace("crl.pem", first + twin.crl(bad / "tls.crt"))
        self.reload("loaded the new TLS files")
        until(lambda: not self.admits(bad))
        self.assertEqual(list(map(self.admits, callers)), [True, False, True, False])
        self.replace("crl.pem", Authority(self.directory, "third", subject="ca").crl())
        self.assertIn("previous TLS files", self.reload("is not signed by that CA"))

    def test_files_that_lock_the_node_out_are_rejected(self):
        self.start(client_tls=self.tls)
        self.replace("ca.crt", Authority(self.directory, "other").pem)
        self.assertIn("previous TLS files", self.reload("failed verification"))
        self.assertTrue(self.admits(self.program))

    def test_without_http_the_clients_may_have_another_ca(self):
        self.start(client_tls=self.tls, http_listen=None, http_names=None)
        self.replace("ca.crt", Authority(self.directory, "other").pem)
        self.reload("loaded the new TLS files")

    def start_on_own_host(self, n, cluster=None, join=False):
        """The certificate of the node names only a host that no other node has."""
        tls = self.ca.issue(f"tls{n}", f"IP:{self.hosts[n]}")
        return self.start(n, cluster, join, peer_tls=tls)

    def test_a_program_cannot_be_a_node_that_was_never_a_member(self):
        node = self.start(peer_tls=self.tls)
        node.await_log("leads term")
        self.hosts["5"] = "localhost"
        self.start("5", "15", peer_tls=self.program)
        line = node.await_log("refused a connection from n5")
        self.assertIn("does not match any host in the cluster", line)

    def test_a_program_is_disconnected_when_a_leader_is_elected(self):
        for n in "123":
            self.start(n, "123", peer_tls=self.tls)
        self.ctl("create", "before", "--kind=unique")
        self.await_readiness("3")
        self.cluster.end("3")
        self.ctl("member", "remove", "3")
        self.ctl("create", "after", "--kind=unique")  # n1 has seen the removal commit
        node = self.cluster.nodes["1"]
        node.reload()  # skips the earlier lines of its log
        self.cluster.end("2")
        node.await_log("no leader known")
        self.hosts["3"] = "localhost"
        self.start("3", "123", peer_tls=self.program)
        node.await_log("peer n3 is up")
        self.start("2", "123", peer_tls=self.tls)
        node.await_log("refused a connection from n3")
        node.await_log("peer n3 is down")

    def test_nodes_on_new_hosts_join_and_update_a_node_that_missed_it(self):
        self.hosts.update({n: f"127.0.0.{n}" for n in self.hosts})
        for n in "123":
            self.start_on_own_host(n, "123")
        self.ctl("create", "before", "--kind=unique")
        self.await_readiness("3")
        self.cluster.end("3")
        for n in "45":
            self.start_on_own_host(n, join=True)
            self.ctl("member", "add", self.cluster.entries(n), "--wait")
        for n in "12":
            self.ctl("member", "remove", n, n="4")
            self.cluster.end(n)
        self.start_on_own_host("3", "123").await_log(" follows n")
        # Without n5, a write needs n3, which knew neither n4 nor its host.
        self.cluster.end("5")
        self.ctl("create", "after", "--kind=unique", n="4")

    def test_a_recovered_node_stops_an_old_member_that_it_does_not_know(self):
        self.hosts["4"] = "127.0.0.4"
        self.start_on_own_host("1")
        self.start_on_own_host("4", join=True)
        self.ctl("member", "add", self.cluster.entries("4"), "--wait")
        for n in "41":
            self.cluster.end(n)
        recovery = self.cluster.run_registryd("1", "recover", "--go", "--now")
        self.assertEqual(recovery.returncode, 0, recovery.stderr)
        self.start_on_own_host("1").await_log("leads term")
        self.assertEqual(self.cluster.launch("4").process.wait(TIMEOUT), 3)

    def test_a_missing_peer_name_is_a_warning(self):
        warning = "peer_tls_name is not set"
        run = self.check(peer_tls=self.tls)
        self.assertEqual((run.returncode, warning in run.stderr), (0, True))
        run = self.check(peer_tls=self.tls, peer_tls_name="127.0.0.1")
        self.assertEqual((run.returncode, run.stderr), (0, ""))
        self.start(peer_tls=self.tls).await_log(warning)
        self.reload(warning)

    def test_names_in_a_certificate_are_escaped(self):
        name = b"x\naudit account=admin"
        san = bytes([0x30, len(name) + 2, 0x82, len(name)]) + name
        untrusted = Authority(self.directory, "other").issue("odd", f"DER:{san.hex()}")
        node = self.start(client_tls=self.tls)
        self.assertFalse(self.admits(untrusted))
        self.assertIn(r"x\naudit account=admin", node.await_log("refused a connection"))

    def test_the_address_in_a_hello_is_escaped(self):
        hello = hello_frame(7, b"x\naudit account=admin:1")
        node = self.start()
        self.connect(self.peer_port).sendall(hello)
        self.assertIn(r"x\naudit account=admin", node.await_log("n7 at"))
        self.reload("SIGHUP", peer_tls=self.tls)
        self.encrypt(self.connect(self.peer_port), self.program).sendall(hello)
        line = node.await_log("refused a connection from n7")
        self.assertIn(r"x\naudit account=admin", line)

    def stream(self, connection):
        """Begins an event stream, which the node does not end by itself."""
        connection.sendall(
            b"GET /v1/changes/s HTTP/1.1\r\nHost: localhost\r\n"
            b"Accept: text/event-stream\r\n\r\n"
        )
        self.assertIn(b" 200 ", connection.recv(1000))
        return connection

    def assert_ends(self, connection):
        with contextlib.suppress(ssl.SSLError, ConnectionError):
            until(lambda: not connection.recv(1000))

    def greet(self, connection):
        """Sends the hello of a client, after which the connection may stay idle."""
        connection.sendall(hello_frame())
        self.assertTrue(connection.recv(1000))
        return connection

    def test_required_certificates_apply_to_open_connections(self):
        self.start(client_tls=self.tls)
        self.ctl("create", "s", "--kind=unique")
        kept = self.stream(self.encrypt(self.connect(self.http_port), self.program))
        ended = [
            self.stream(self.connect(self.http_port)),
            self.stream(self.encrypt(self.connect(self.http_port))),
            self.greet(self.connect(self.client_port)),
            self.greet(self.encrypt(self.connect(self.client_port))),
        ]
        self.reload("SIGHUP", client_tls=self.tls, client_certificates="required")
        for connection in ended:
            self.assert_ends(connection)
        self.ctl("register", "s", "later", "1", "--ttl=60s", f"--tls={self.program}")
        until(lambda: b"later" in kept.recv(1000))

    def test_forbidden_plaintext_ends_http_streams(self):
        self.start(client_tls=self.tls)
        self.ctl("create", "s", "--kind=unique")
        stream = self.stream(self.connect(self.http_port))
        self.reload("SIGHUP", client_tls=self.tls, plaintext="none")
        self.assert_ends(stream)

    def test_a_delayed_handshake_does_not_escape_a_revocation(self):
        self.start(client_tls=self.tls)
        delayed = self.connect(self.http_port)
        witness = self.encrypt(self.connect(self.http_port), self.program)
        self.assertEqual(self.get(witness), 200)
        self.replace("crl.pem", self.ca.crl(self.program / "tls.crt"))
        self.reload("loaded the new TLS files")
        self.assert_ends(witness)
        with contextlib.suppress(ssl.SSLError, ConnectionError):
            delayed = self.encrypt(delayed, self.program)
            until(lambda: self.get(delayed) is None)

    def test_a_new_peer_name_applies_to_open_connections(self):
        name = "spiffe://test/node"
        named = self.ca.issue("named", f"IP:127.0.0.1,URI:{name}")
        node = self.start("1", "12", peer_tls=named)
        self.start("2", "12", peer_tls=self.tls)
        node.await_log("peer n2 is up")
        self.reload("peer n2 is down", peer_tls=named, peer_tls_name=name)
        node.await_log(f"the other side is not {name}")

    def test_certificates_cannot_be_required_without_a_ca(self):
        (self.tls / "ca.crt").unlink()
        self.start(client_tls=self.tls)
        keys = {"client_tls": self.tls, "client_certificates": "required"}
        self.assertIn("reload failed", self.reload("SIGHUP", **keys))
        self.replace("ca.crt", self.ca.pem)
        self.assertIn("changed: client_certificates", self.reload("SIGHUP"))
        self.replace("ca.crt", "")
        line = self.reload("ca.crt: is missing or empty")
        self.assertIn("previous TLS files", line)
        self.assert_ends(self.encrypt(self.connect(self.client_port)))
        self.greet(self.encrypt(self.connect(self.client_port), self.program))

    def test_required_certificates_with_plaintext_are_a_warning(self):
        warning = "anyone can connect without TLS"
        keys = {"client_tls": self.tls, "client_certificates": "required"}
        self.assertEqual(self.check(**keys).stderr, "")
        self.assertIn(warning, self.check(**keys, plaintext="clients").stderr)
        self.start(**keys, plaintext="clients").await_log(warning)
        self.reload(warning)

    def crowd(self, port, count, first_bytes):
        """Opens connections that never finish a handshake."""
        for _ in range(count):
            with contextlib.suppress(ConnectionError):
                self.connect(port).sendall(first_bytes)

    def test_unfinished_handshakes_do_not_block_clients(self):
        self.start(client_tls=self.tls)
        established = self.encrypt(self.connect(self.http_port))
        self.assertEqual(self.get(established), 200)
        for first_bytes in (b"", b"\x16"):
            self.crowd(self.http_port, 520, first_bytes)
            self.assertEqual(self.get(self.connect(self.http_port)), 200)
            self.assertTrue(self.admits(self.program))
            self.crowd(self.client_port, 520, first_bytes)
            self.greet(self.encrypt(self.connect(self.client_port)))
        self.assertEqual(self.get(established), 200)

    def test_silent_connections_do_not_block_the_peer_port(self):
        node = self.start()
        self.reload("SIGHUP", peer_tls=self.tls)
        self.crowd(self.peer_port, 300, b"")
        self.encrypt(self.connect(self.peer_port), self.tls)
        node.await_log("connection limit")

    def test_check_tries_both_directories_for_both_uses(self):
        for usage, missing in (("serverAuth", "client"), ("clientAuth", "server")):
            tls = self.ca.issue(usage, "IP:127.0.0.1", f"extendedKeyUsage={usage}")
            for key in ("peer_tls", "client_tls"):
                keys = {"client_tls": self.tls, "client_certificates": "required"}
                run = self.check(**(keys | {key: tls}))
                expected = f"TLS {missing}: the certificate's extendedKeyUsage"
                self.assertIn(expected, run.stderr)
                self.assertEqual((run.returncode, "right" in run.stdout), (0, False))
        self.assertIn("is valid", self.check(client_tls=self.tls).stdout)
        (self.tls / "ca.crt").unlink()
        run = self.check(client_tls=self.tls)
        self.assertIn("ca.crt is missing", run.stderr)
        self.assertEqual((run.returncode, "right" in run.stdout), (0, False))

    def test_the_log_names_a_wrong_key_usage(self):
        tls = self.ca.issue("server", "IP:127.0.0.1", "extendedKeyUsage=serverAuth")
        node = self.start(client_tls=tls, client_certificates="required")
        node.await_log("is not valid for a TLS client")
        self.reload("is not valid for a TLS client")
        self.assertFalse(self.admits(tls))
        node.await_log("a connection from 127.0.0.1: the certificate's extended")

    def test_a_reload_keeps_a_directory_that_works(self):
        tls = self.ca.issue("server", "IP:127.0.0.1", "extendedKeyUsage=serverAuth")
        working = {"peer_tls": self.tls, "client_tls": self.tls}
        required = working | {"client_certificates": "required"}
        self.start(**required)
        for key in working:
            line = self.reload("SIGHUP", **(required | {key: tls}))
            self.assertRegex(line, "reload failed.*extendedKeyUsage")

    def test_a_reload_does_not_adopt_rejected_files(self):
        keys = {"peer_tls": self.tls, "client_tls": self.tls}
        node = self.start("1", "12", **keys)
        self.replace("ca.crt", Authority(self.directory, "other").pem)
        self.reload("failed verification")
        self.reload("changed: peer_tls_name", **keys, peer_tls_name="127.0.0.1")
        self.start("2", "12", peer_tls=self.ca.issue("second"))
        node.await_log("peer n2 is up")
        self.assertTrue(self.admits(self.program))
        # The files in use must meet the new settings, and still count as working.
        line = self.reload("SIGHUP", **keys, peer_tls_name="elsewhere")
        self.assertIn("reload failed", line)
        tls = self.ca.issue("server", "IP:127.0.0.1", "extendedKeyUsage=serverAuth")
        line = self.reload("SIGHUP", **(keys | {"peer_tls": tls}))
        self.assertRegex(line, "reload failed.*extendedKeyUsage")

    def test_a_list_that_revokes_the_node_applies_to_others(self):
        other = self.ca.issue("other")
        self.start(client_tls=self.tls)
        lists = self.ca.crl(self.tls / "tls.crt", self.program / "tls.crt")
        self.replace("crl.pem", lists)
        self.reload("revokes the tls.crt in the same directory")
        until(lambda: not self.admits(self.program))
        self.assertTrue(self.admits(other))

    def test_a_reload_switches_tls_off_only_with_plaintext(self):
        keys = {"peer_tls": self.tls, "client_tls": self.tls}
        node = self.start(**keys)
        for kept, missing in (("peer_tls", "client_tls"), ("client_tls", "peer_tls")):
            line = self.reload("SIGHUP", **{kept: self.tls})
            self.assertIn(f"previous configuration: {missing} is missing", line)
        self.assertTrue(self.admits(self.program))
        self.reload("between nodes is off", client_tls=self.tls, plaintext="peers")
        self.reload("changed: plaintext", client_tls=self.tls, plaintext="clients")
        self.configure("1")
        self.reload("disabled for client and HTTP connections")
        node.await_log("changed: client_tls")

    def test_a_reload_warns_of_each_protection_that_it_removes(self):
        self.replace("crl.pem", self.ca.crl())
        without_list = self.ca.issue("next")
        keys = {"peer_tls": self.tls, "client_tls": self.tls, "plaintext": "none"}
        keys |= {"peer_tls_name": "127.0.0.1", "client_certificates": "required"}
        node = self.start(**keys)
        for key, value, warning in (
            ("peer_tls", without_list, "fewer revocation lists"),
            ("client_tls", without_list, "fewer revocation lists"),
            ("peer_tls_name", None, "no longer have to contain the name"),
            ("client_certificates", None, "no longer need a certificate"),
            ("plaintext", None, "programs on this machine"),
            ("plaintext", "http", "HTTP without TLS"),
            ("plaintext", "clients", "clients on other machines"),
            ("plaintext", "peers", "nodes may connect"),
        ):
            keys = {k: v for k, v in (keys | {key: value}).items() if v}
            line = self.reload("this reload weakens security", **keys)
            self.assertRegex(line, f"warning.*{warning}")
            node.await_log(f"changed: {key}")

    def test_many_accounts_begin_at_once_beside_wrong_secrets(self):
        admin = hashlib.sha256(b"admin").hexdigest()
        self.start(client_tls=self.tls, admin_secret_sha256=admin)

        def send(method, path, secret):
            connection = http.client.HTTPConnection(
                "127.0.0.1", self.http_port, TIMEOUT
            )
            self.addCleanup(connection.close)
            headers = {"Authorization": f"Bearer {secret}"}
            connection.request(method, path, headers=headers)
            return connection

        def create(name):
            return send("PUT", f"/v1/accounts/{name}?allow=read:*", "admin")

        until(lambda: create("first").getresponse().status < 300)
        created = [create(f"a{n}") for n in range(ACCOUNTS)]
        secrets = [json.load(one.getresponse())["secret"] for one in created]
        secrets += [f"wrong{n}" for n in range(80)]
        self.ctl("create", "s", "--kind=unique")
        overloaded = False
        # A waiting read needs a second connection to a member.
        for path in ("/v1/names/s/none", "/v1/names/s/none?wait=1s"):
            began = time.monotonic()
            asked = [send("GET", path, secret) for secret in secrets]
            statuses = [one.getresponse().status for one in asked]
            # On a machine that is too slow for all handshakes, the node refuses the
            # rest. It must serve them when they are repeated one at a time.
            if time.monotonic() - began > WAIT_FOR_DIAL_SECONDS:
                for n, secret in enumerate(secrets):
                    if statuses[n] == 503:
                        overloaded = True
                        statuses[n] = send("GET", path, secret).getresponse().status
            self.assertEqual(statuses, [404] * ACCOUNTS + [401] * 80)

        def handshakes(result):
            text = send("GET", "/metrics", "admin").getresponse().read().decode()
            return int(re.search(f'"client",result="{result}"}} (.*)', text)[1])

        until(lambda: handshakes("ok") >= ACCOUNTS)
        # A fault in the node would look the same, so CI does not allow this skip.
        skip.require(not overloaded, "a faster machine, to count failed handshakes")
        self.assertLess(handshakes("failed"), ACCOUNTS // 4)


if __name__ == "__main__":
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    unittest.main()
