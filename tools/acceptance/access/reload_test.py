"""Every key that a reload changes has the same effect then as at start-up.

The method `has_KEY` observes the effect of a key. A key of `registryd` that is in
neither table fails the test, and so does one in the wrong table.
"""

import contextlib
import hashlib
import http.client
import itertools
import pathlib
import socket
import ssl
import subprocess
import tempfile
import unittest

import wire
from authority import Authority
from cluster import TIMEOUT, REGISTRYD, Cluster, until

SECRET, NODE_NAME = "rr_" + "5" * 48, "spiffe://test/node"
ADMIN = {"admin_secret_sha256": hashlib.sha256(SECRET.encode()).hexdigest()}
REFUSALS = (ssl.SSLError, ConnectionError)
NUMBERS = itertools.count(2)

# By key: its new value, and the other keys that the case needs.
RELOADED = {
    "log_level": ("info", ADMIN | {"log_level": "warning"}),
    "log_format": ("json", {}),
    "http_names": ("registry.example.com", {}),
    "admin_secret_sha256": (ADMIN["admin_secret_sha256"], {}),
    "client_tls": ("{tls}", {}),
    "client_certificates": ("required", {"client_tls": "{tls}"}),
    "plaintext": ("none", {"client_tls": "{tls}"}),
    "peer_tls": ("{tls}", {}),
    "peer_tls_name": (NODE_NAME, {"peer_tls": "{tls}"}),
}
# By key: a value that differs from the one in use.
RESTARTED = {
    "data_dir": "{directory}/other",
    "node": "2",
    "cluster": "1=127.0.0.1:1/127.0.0.1:2,2=127.0.0.1:3/127.0.0.1:4,"
    "3=127.0.0.1:5/127.0.0.1:6",
    "cluster_token": "other",
    "peer_listen": "127.0.0.1:7",
    "client_listen": "127.0.0.1:8",
    "also_listen": "127.0.0.1",
    "http_listen": "127.0.0.1:9",
    "heartbeat_ms": "40",
    "election_ms": "400",
    "session_ttl_ms": "100000",
    "name_release": "lease",
    "snapshot_mib": "32",
    "past_hours": "1",
    "past_mib": "64",
    "memory_mib": "512",
    "max_connections": "500",
    "requests_per_second": "1000",
    "sessions_per_account": "1000",
    "founding_wait_ms": "1",
    "absent": "3",
    "joiners": "3",
    "rejoin": "auto",
    "rejoin_after_ms": "1",
    "cluster_version": "3",
    "record": "{directory}/recording",
    "recorder_mib": "8",
    "recorder_saved_mib": "128",
    "format": "",
}


class ReloadTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        authority = Authority(self.directory, "ca")
        self.tls = authority.issue("node", f"IP:127.0.0.1,URI:{NODE_NAME}")
        self.program = authority.issue("program")

    def configure(self, keys):
        paths = {"tls": self.tls, "directory": self.directory}
        settings = {key: value.format(**paths) or None for key, value in keys.items()}
        self.cluster.configure("1", **settings)

    @contextlib.contextmanager
    def new_node(self, keys):
        settings = {"format": "if_empty", "http_names": None}
        self.cluster = Cluster(size=1, start=False, settings=settings)
        with contextlib.closing(self.cluster):
            self.peer, self.http = self.cluster.peers["1"], self.cluster.http["1"]
            self.configure(keys)
            self.node = self.cluster.start("1")
            until(lambda: self.request("/readyz") == 200)
            yield

    def reload(self, keys):
        self.configure(keys)
        return self.node.reload()

    def new_log_lines(self):
        """Reloads an invalid file, whose warning marks the end of the new lines."""
        self.cluster.config("1").write_text("no key")
        lines = [self.node.reload("\n")]
        while "reload failed" not in lines[-1]:
            lines.append(self.node.await_log("\n"))
        return lines

    def connect(self, port, encrypted, certificate=None):
        link = socket.create_connection(("127.0.0.1", port), TIMEOUT)
        if not encrypted:
            return link
        context = ssl.create_default_context(cafile=self.tls / "ca.crt")
        if certificate:
            context.load_cert_chain(certificate / "tls.crt", certificate / "tls.key")
        return context.wrap_socket(link, server_hostname="127.0.0.1")

    def request(self, path, method="GET", encrypted=False, **headers):
        """Returns the status, or None if the node refuses the connection."""
        link = http.client.HTTPConnection("127.0.0.1")
        with contextlib.closing(link), contextlib.suppress(*REFUSALS):
            link.sock = self.connect(self.http, encrypted)
            link.request(method, path, headers=headers)
            return link.getresponse().status
        return None

    def has_log_level(self):
        until(self.has_admin_secret_sha256)
        name = f"account{next(NUMBERS)}"
        path, secret = f"/v1/accounts/{name}?allow=read:x", f"Bearer {SECRET}"
        self.assertEqual(self.request(path, "PUT", Authorization=secret), 200)
        return name in "".join(self.new_log_lines())

    def has_log_format(self):
        return self.new_log_lines()[-1].startswith('{"time":')

    def has_http_names(self):
        return self.request("/v1/registries", Host="registry.example.com") == 200

    def has_admin_secret_sha256(self):
        return self.request("/v1/accounts", Authorization=f"Bearer {SECRET}") == 200

    def has_client_tls(self):
        return self.request("/v1/registries", encrypted=True) == 200

    def has_client_certificates(self):
        return self.request("/v1/registries", encrypted=True) != 200

    def has_plaintext(self):
        return self.request("/v1/registries") != 200

    def has_peer_tls(self):
        with contextlib.suppress(*REFUSALS):
            self.connect(self.peer, True, self.tls).close()
            return True
        return False

    def has_peer_tls_name(self):
        """A program claims to be a new node on the running node's host."""
        node = {"slot": next(NUMBERS), "incarnation": 1}
        hello = {"node": node, "address": f"127.0.0.1:{self.peer}"}
        with self.connect(self.peer, True, self.program) as link:
            link.sendall(wire.hello_frame(hello))
            with contextlib.suppress(*REFUSALS):
                until(lambda: not link.recv(1000))
        return f"side is not {NODE_NAME}" in "".join(self.new_log_lines())

    def test_every_key_is_in_one_table(self):
        words = [REGISTRYD, "--print-effective-config"]
        lines = subprocess.check_output(words, text=True).splitlines()
        keys = [line.lstrip("# ").split()[0] for line in lines]
        self.assertCountEqual(keys, [*RELOADED, *RESTARTED])

    def test_the_other_keys_need_a_restart(self):
        # No valid configuration combines these two groups.
        for omitted in ({"absent"}, {"joiners", "rejoin"}):
            changed = {k: v for k, v in RESTARTED.items() if k not in omitted}
            with self.new_node({}):
                line = self.reload(changed)
            self.assertIn("restart required to apply: ", line)
            named = line.partition("restart required to apply: ")[2]
            self.assertCountEqual(named.strip().split(", "), changed)

    def test_at_start_up(self):
        for key, (value, others) in RELOADED.items():
            with self.subTest(key), self.new_node(others | {key: value}):
                until(getattr(self, f"has_{key}"))

    def test_after_a_reload(self):
        for key, (value, others) in RELOADED.items():
            has_effect = getattr(self, f"has_{key}")
            with self.subTest(key), self.new_node(others):
                self.assertFalse(has_effect())
                line = self.reload(others | {key: value})
                self.assertRegex(line, rf'changed: {key}("}})?$')
                until(has_effect)
                if key.endswith("_tls"):
                    self.assertIn("can turn TLS off only if", self.reload(others))
                    self.assertTrue(has_effect())
                    others = others | {"plaintext": "peers,clients"}
                self.assertRegex(self.reload(others), f"changed: .*{key}")
                # The account keeps its secret, because that is replicated state.
                until(lambda: has_effect() == (key in ADMIN))


if __name__ == "__main__":
    unittest.main()
