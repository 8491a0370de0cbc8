"""Nodes, registryctl and Python apply crl.pem as OpenSSL does, or they warn."""

import base64
import contextlib
import http.client
import pathlib
import shutil
import ssl
import subprocess
import tempfile
import textwrap
import time
import unittest
from unittest import mock

import raregistry
import raregistry._tls
from authority import Authority
from cluster import TIMEOUT, Cluster, until

SERIAL = 0x1234
DATE = b"\x17\x0d260101000000Z"
ECDSA_SHA256 = bytes.fromhex("300a06082a8648ce3d040302")


def der(tag, *parts):
    content = b"".join(parts)
    size = len(content).to_bytes(max(1, (len(content).bit_length() + 7) // 8), "big")
    prefix = b"" if len(content) < 128 else bytes([0x80 + len(size)])
    return bytes([tag]) + prefix + size + content


def name(text):
    return der(0x30, der(0x31, der(0x30, b"\x06\x03\x55\x04\x03", der(0x0C, text))))


def extension(number, value, critical=False):
    oid = der(0x06, bytes([0x55, 0x1D, number]))
    return der(0x30, oid, b"\x01\x01\xff" * critical, der(0x04, value))


def entry(serial, *extensions):
    more = der(0x30, *extensions) if extensions else b""
    number = serial.to_bytes(serial.bit_length() // 8 + 1, "big")
    return der(0x30, der(0x02, number), DATE, more)


def ber(tag, *parts):
    return bytes([tag, 0x80]) + b"".join(parts) + b"\0\0"


def sign(authority, issuer, entries, extensions=b"", wrap=der):
    """Returns an encoded list. `openssl ca` cannot write every kind of entry."""
    more = der(0xA0, der(0x30, extensions)) if extensions else b""
    fields = (name(issuer), DATE, b"\x17\x0d491231000000Z", wrap(0x30, *entries), more)
    signed = wrap(0x30, b"\x02\x01\x01", ECDSA_SHA256, *fields)
    words = ["openssl", "dgst", "-sha256", "-sign", f"{authority.path}.key"]
    signature = subprocess.run(words, input=signed, capture_output=True, check=True)
    return wrap(0x30, signed, ECDSA_SHA256, der(0x03, b"\0", signature.stdout))


def pem(data):
    return b"-----BEGIN X509 CRL-----\n%s-----END X509 CRL-----\n" % base64.encodebytes(
        data
    )


def prefixed(prefix, text):
    return textwrap.indent(text.decode(), prefix).encode()


class RevocationsTest(unittest.TestCase):
    """The subject's certificate serves one node, and is the client of another."""

    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = Authority(self.directory, "root")
        self.middle = Authority(self.directory, "middle", self.root)
        self.verifier, self.subject = self.issue("verifier"), self.issue("subject")
        self.signer = Authority(self.directory, "signer", self.root, subject="middle")
        self.other = Authority(self.directory, "other")

    def issue(self, holder, *extensions):
        signer = self.middle.signer() + ["-set_serial", str(SERIAL)] * (
            holder == "subject"
        )
        with mock.patch.object(self.middle, "signer", lambda: signer):
            directory = self.middle.issue(holder, "IP:127.0.0.1", *extensions)
        with open(directory / "tls.crt", "a", encoding="ascii") as chain:
            chain.write(self.middle.pem)
        (directory / "ca.crt").write_text(self.root.pem)
        return directory

    def serve(self, tls, more=""):
        cluster = Cluster(more=f"client_tls = {tls}\n{more}", size=1)
        self.addCleanup(cluster.close)
        return cluster

    def own_expiry(self):
        metric = "certificate_expiry_timestamp_seconds"
        metric += '{listener="client",file="tls.crt"}'
        cluster = self.serve(self.verifier)
        return until(lambda: cluster.metrics("1").get(metric))

    def cases(self):
        """Each has the file, whether it revokes the subject, and the warning."""
        middle, hit = self.middle, [entry(SERIAL)]
        revoking = sign(middle, b"middle", hit)
        first = pem(sign(self.root, b"root", [entry(7)]))
        harmless = pem(sign(middle, b"middle", [entry(7)]))
        many = [entry(2**150 + i) for i in range(100_000)]
        lifted = entry(SERIAL, extension(21, b"\x0a\x01\x08"))
        of_middle = extension(29, der(0x30, der(0xA4, name(b"middle"))), True)
        indirect = extension(28, der(0x30, b"\x84\x01\xff"), True)
        by_root = sign(self.root, b"root", [entry(SERIAL, of_middle)], indirect)
        words = ("-in", f"{self.signer.path}.crt", "-ext", "subjectKeyIdentifier")
        key = Authority.openssl("x509", "-noout", *words).split()[-1].replace(":", "")
        key_id = extension(35, der(0x30, der(0x80, bytes.fromhex(key))))
        separate = sign(self.signer, b"middle", hit, key_id)
        of_itself = extension(29, der(0x30, der(0xA4, name(b"MIDDLE"))), True)
        named = sign(middle, b"middle", [entry(SERIAL, of_itself)], indirect)
        delta = sign(middle, b"middle", hit, extension(27, b"\x02\x01\x01", True))
        words = ("-in", f"{self.other.path}.key", "-aes128", "-passout", "pass:word")
        encrypted_key = Authority.openssl("ec", *words).encode()
        fingerprint = b"# SHA-256 " + b"a1" * 32 + b"\n"
        long_form = ber(0x30, b"\x02\x81\x02", SERIAL.to_bytes(2, "big"), DATE)
        unread, unknown = "no revocation list in PEM", "not signed by a CA in"
        return {
            "correct": (first + harmless, False, None),
            "commented": (fingerprint + first + middle.pem.encode(), False, None),
            "revoked": (first + pem(revoking), True, None),
            "large": (pem(sign(middle, b"middle", many + hit)), True, None),
            "indented": (first + prefixed("  ", pem(revoking)), True, None),
            "from Windows": (first + b"\xef\xbb\xbf" + pem(revoking), True, None),
            "lifted hold": (pem(sign(middle, b"middle", [lifted])), False, None),
            "DER": (first + revoking, False, unread),
            "UTF-16": (first + pem(revoking).decode().encode("utf-16"), False, unread),
            "no header": (first + base64.encodebytes(revoking), False, unread),
            "commented out": (first + prefixed("# ", pem(revoking)), False, unread),
            "two in a block": (pem(sign(self.root, b"root", []) + revoking), 0, unread),
            "another CA": (pem(sign(self.other, b"other", hit)), False, unknown),
            "wrong name": (pem(sign(middle, b"muddle", hit)), False, unknown),
            "separate key": (pem(separate), False, "ignoring"),
            "named issuer": (pem(named), True, None),
            "delta": (harmless + pem(delta), True, None),
            "delta alone": (pem(delta), True, "without its base list"),
            "with a key": (encrypted_key + pem(revoking), True, unread),
            "BER": (pem(sign(middle, b"middle", [long_form], wrap=ber)), True, None),
            "banner": (b"-----BEGIN of the lists\n" + harmless, False, unread),
            "indirect": (harmless + pem(by_root), False, "entries for other CAs"),
        }

    def openssl_revokes(self):
        chain = self.directory / "untrusted"
        chain.write_text(self.middle.pem + self.signer.pem)
        root_list = self.directory / "root.crl"  # for the path of a separate key
        root_list.write_bytes(pem(sign(self.root, b"root", [entry(7)])))
        words = ["openssl", "verify", "-crl_check", "-extended_crl", "-untrusted"]
        words += [chain, "-CAfile", self.verifier / "ca.crt", "-CRLfile", root_list]
        words += ["-CRLfile", self.verifier / "crl.pem", self.subject / "tls.crt"]
        run = subprocess.run(words, capture_output=True, text=True)
        return "certificate revoked" in run.stderr

    def of_node(self, cluster):
        node = cluster.start("1")
        context = ssl.create_default_context(cadata=self.root.pem)
        context.load_cert_chain(self.subject / "tls.crt", self.subject / "tls.key")
        link = http.client.HTTPSConnection(
            "127.0.0.1", cluster.http["1"], timeout=TIMEOUT, context=context
        )
        try:
            with contextlib.closing(link):
                link.request("GET", "/livez")
                link.getresponse().close()
            refused = False
        except ssl.SSLError as error:
            refused = "REVOKED" in error.reason
        node.await_log("crl.pem: loaded")
        cluster.end("1", 15)
        return refused, [one for one in node.log if "warn" in one and "crl.pem" in one]

    def of_registryctl(self, cluster, timeout):
        words = (f"--tls={self.client}", f"--timeout={timeout}s", "registries")
        command = cluster.ctl_command(*words)
        run = subprocess.run(command, capture_output=True, text=True)
        lines = run.stderr.splitlines()
        return "revoked" in run.stderr, [one for one in lines if "warning" in one]

    def of_python(self, cluster, timeout):
        address = f"https://127.0.0.1:{cluster.http['1']}"
        with mock.patch("raregistry._log.warn") as warn:
            with raregistry.Client(address, tls=self.client, timeout=timeout) as client:
                try:
                    refused = not client.members()
                except raregistry.Unavailable as error:
                    refused = "revoked" in str(error)
        return refused, [call.args[0] for call in warn.call_args_list]

    def test_every_revocation_takes_effect_or_causes_a_warning(self):
        served, verifying = self.serve(self.subject), self.serve(self.verifier)
        verifying.end("1")
        self.client = self.directory / "client"  # It has only the root CA.
        self.client.mkdir()
        shutil.copy(self.verifier / "ca.crt", self.client)
        by_openssl = []
        for case, (text, revokes, warning) in self.cases().items():
            for directory in self.verifier, self.client:
                (directory / "crl.pem").write_bytes(text)
            if self.openssl_revokes():
                by_openssl.append(case)
                self.assertTrue(revokes or warning, case)
            timeout = 2 if revokes else TIMEOUT
            for who, (refused, warnings) in {
                "node": self.of_node(verifying),
                "registryctl": self.of_registryctl(served, timeout),
                "Python": self.of_python(served, timeout),
            }.items():
                with self.subTest(case, who=who):
                    self.assertEqual(refused, bool(revokes))
                    self.assertEqual(bool(warnings), bool(warning), warnings)
                    self.assertIn(warning or "", "".join(warnings))
        self.assertLessEqual({"revoked", "large", "separate key"}, set(by_openssl))

    def test_a_node_warns_when_the_list_of_an_issuer_disappears(self):
        lists = self.verifier / "crl.pem"
        lists.write_bytes(pem(sign(self.middle, b"middle", [entry(SERIAL)])))
        node = self.serve(self.verifier).nodes["1"]
        node.await_log("loaded 1 list with 1 entry")
        lists.write_bytes(pem(sign(self.root, b"root", [entry(7)])))
        self.assertIn("/CN=middle", node.reload("accepted again"))

    def test_a_reload_with_a_large_list_is_completed(self):
        cluster = self.serve(self.verifier)
        many = [entry(2**150 + i) for i in range(10_000)]
        (self.subject / "crl.pem").write_bytes(pem(sign(self.middle, b"middle", many)))
        cluster.reload("1", f"client_tls = {self.subject}")
        until(lambda: "with 10000 entries" in "".join(cluster.nodes["1"].log))

    def test_two_trusted_cas_with_one_name_are_told_apart(self):
        lists, pair = self.verifier / "crl.pem", (self.middle, self.signer)
        (self.verifier / "ca.crt").write_text("".join(one.pem for one in pair))
        own = pem(sign(self.middle, b"middle", []))
        of_twin = pem(sign(self.signer, b"middle", [entry(SERIAL)]))
        lists.write_bytes(own + of_twin)
        cluster = self.serve(self.verifier)
        cluster.end("1")
        self.assertEqual(self.of_node(cluster), (False, []))
        lists.write_bytes(own)
        node = cluster.start("1")
        node.await_log("crl.pem: loaded")
        before = raregistry._tls.load(self.verifier)
        lists.write_bytes(of_twin)
        node.reload("no longer has the list of /CN=middle")
        with mock.patch("raregistry._log.warn") as warn:
            raregistry._tls.load(self.verifier).report_unused_parts(before)
        self.assertIn("has disappeared", warn.call_args.args[0])

    def test_a_truncated_indented_list_replaces_no_file_but_stops_no_start(self):
        lists = self.verifier / "crl.pem"
        text = pem(sign(self.root, b"root", []))
        text += prefixed("  ", pem(sign(self.middle, b"middle", [entry(SERIAL)])))
        lists.write_bytes(text)
        cluster = self.serve(self.verifier)
        before = raregistry._tls.load(self.verifier)
        lists.write_bytes(text[:-90])
        cluster.nodes["1"].reload("corrupt or truncated; still using the previous")
        after = raregistry._tls.load(self.verifier)
        self.assertIn("truncated", before.objection_to(after))
        run = cluster.run_registryd("1", "--check")
        self.assertEqual((run.returncode, "crl.pem: line" in run.stderr), (0, True))

    def test_replacing_a_ca_by_one_of_the_same_name_loses_its_list(self):
        def trust(authority):
            (self.verifier / "ca.crt").write_text(self.root.pem + authority.pem)
            (self.verifier / "crl.pem").write_bytes(pem(sign(authority, b"middle", [])))

        trust(self.signer)
        node = self.serve(self.verifier).nodes["1"]
        node.await_log("crl.pem: loaded")
        before = raregistry._tls.load(self.verifier)
        trust(self.middle)
        node.reload("no longer has the list of /CN=middle")
        with mock.patch("raregistry._log.warn") as warn:
            raregistry._tls.load(self.verifier).report_unused_parts(before)
        self.assertIn("has disappeared", warn.call_args.args[0])

    def test_an_older_copy_of_a_trusted_ca_counts_for_the_own_expiry(self):
        words = ("-key", f"{self.middle.path}.key", "-subj", "/CN=middle", "-days", "1")
        chain = self.verifier / "tls.crt"
        older = Authority.openssl("req", "-x509", *words, *self.root.signer())
        chain.write_text(chain.read_text().replace(self.middle.pem, older))
        (self.verifier / "ca.crt").write_text(self.root.pem + self.middle.pem)
        self.assertLessEqual(self.own_expiry(), time.time() + 86400)

    def test_an_unused_cross_certificate_does_not_count_for_the_expiry(self):
        words = ("-in", f"{self.root.path}.crt", *self.other.signer(), "-days", "1")
        chain = self.verifier / "tls.crt"
        chain.write_text(chain.read_text() + Authority.openssl("x509", *words))
        self.assertGreater(self.own_expiry(), time.time() + 86400)

    def test_a_repeated_certificate_is_still_presented(self):
        chain = self.verifier / "tls.crt"
        chain.write_text(chain.read_text() * 2)
        cluster = self.serve(self.verifier, "client_certificates = required")
        address = f"https://127.0.0.1:{cluster.http['1']}"
        with raregistry.Client(address, tls=self.subject, timeout=TIMEOUT) as client:
            self.assertEqual(client.unique("s").add("n", 1, create=True), 1)

    def test_only_a_ca_in_use_counts_for_the_expiry(self):
        spare = Authority(self.directory, "spare")
        key, certificate = f"{spare.path}.key", f"{spare.path}.crt"
        soon = Authority.openssl("x509", "-in", certificate, "-key", key, "-days", "1")
        (self.verifier / "ca.crt").write_text(soon + self.root.pem)
        cluster = self.serve(self.verifier)
        metric = "certificate_%s_timestamp_seconds"
        metric += '{listener="client",file="ca.crt"}'
        before = until(lambda: cluster.metrics("1").get(metric % "expiry"))
        client = spare.issue("program")
        (client / "ca.crt").write_text(self.root.pem)
        cluster.ctl(f"--tls={client}", "registries")
        until(lambda: cluster.metrics("1")[metric % "expiry"] < before - 80 * 86400)
        now = cluster.metrics("1")
        self.assertEqual(now[metric % "expiry"] - now[metric % "renewal"], 86400 / 5)

    def test_top_and_debug_name_an_expired_certificate(self):
        cluster = Cluster(start=False)
        self.addCleanup(cluster.close)
        expired = self.issue("expired")
        request = self.directory / "request"
        words = ("-key", expired / "tls.key", "-copy_extensions", "copy")
        words += ("-in", expired / "tls.crt", "-out", request)
        Authority.openssl("x509", "-x509toreq", *words)
        words = ("-in", request, "-copy_extensions", "copy", *self.middle.signer())
        chain = Authority.openssl("x509", "-req", *words, "-days", "0")
        chain += self.middle.pem
        (expired / "tls.crt").write_text(chain)
        for node, tls in zip("123", (self.verifier, self.verifier, expired)):
            cluster.configure(node, client_tls=tls)
            cluster.format(node)
            cluster.start(node)
        cluster.ctl(f"--tls={self.subject}", "registries")
        for words in ("top",), ("debug", "fetch", self.directory / "recordings"):
            words = cluster.ctl_command(f"--tls={self.subject}", *words, "--timeout=2s")
            run = subprocess.run(words, capture_output=True, text=True)
            output = " ".join((run.stdout + run.stderr).split())
            self.assertRegex(output, "certificate or authority.* has expired")
            self.assertNotRegex(output, "does not respond|stopped")

    def test_a_certificate_for_servers_only_serves_https(self):
        cluster = self.serve(self.issue("public", "extendedKeyUsage=serverAuth"))
        address = f"https://127.0.0.1:{cluster.http['1']}"
        with raregistry.Client(address, tls=self.subject, timeout=TIMEOUT) as client:
            self.assertEqual(client.unique("s").add("n", 1, create=True), 1)
        self.assertNotIn("TLS client", "".join(cluster.nodes["1"].log))

    def test_python_knows_that_a_rejected_certificate_has_changed_nothing(self):
        (self.verifier / "crl.pem").write_bytes(
            pem(sign(self.middle, b"middle", [entry(SERIAL)]))
        )
        address = f"https://127.0.0.1:{self.serve(self.verifier).http['1']}"
        with raregistry.Client(address, tls=self.subject, timeout=1) as client:
            with self.assertRaisesRegex(raregistry.Unavailable, "revoked"):
                client.unique("s").call("server", "message")

    def test_python_ignores_the_common_name(self):
        port = self.serve(self.issue("localhost")).http["1"]
        with raregistry.Client(f"localhost:{port}", tls=self.subject, timeout=1) as one:
            self.assertRaisesRegex(raregistry.Unavailable, "mismatch", one.members)


if __name__ == "__main__":
    unittest.main()
