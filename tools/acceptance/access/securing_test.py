"""A cluster under load goes through the steps of docs/tls.md and docs/accounts.md.

No call may fail on the way. The programs are found below the working directory.
"""

import json
import shutil
import subprocess
import tempfile
import threading
import unittest

from cluster import REGISTRYCTL, REGISTRYD, Cluster, until


class Load(threading.Thread):
    """One program holds a counter all the time, and others add to it."""

    def __init__(self, members, *flags):
        super().__init__(daemon=True)
        self.words = [REGISTRYCTL, f"--endpoints={members.endpoints}", *flags]
        self.added, self.failures, self.ends = 0, [], threading.Event()
        members.ctl("create", "counters", "--kind=unique")
        self.holder = subprocess.Popen(
            self.words + ["register", "counters", "n", "0", "--integer", "--hold"],
            stdout=subprocess.PIPE,
        )
        assert self.holder.stdout.readline()
        self.start()

    def run(self):
        add = self.words + ["update", "counters", "n", "--add=1"]
        while not self.ends.wait(0.02):
            done = subprocess.run(add, capture_output=True, check=False)
            self.added += 1
            if done.returncode != 0:
                self.failures.append(done.stderr)

    def await_progress(self):
        wanted = self.added + 3
        until(lambda: self.added >= wanted)
        assert not self.failures, self.failures

    def stop(self):
        self.ends.set()
        self.join()

    def close(self):
        self.stop()
        with self.holder:
            self.holder.kill()


class SecuringTest(unittest.TestCase):
    def setUp(self):
        self.tls = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run(["net/tls/make_certificates", self.tls], check=True)

    def keys(self, directory):
        return (
            f"peer_tls = {self.tls}/{directory}\nclient_tls = {self.tls}/{directory}\n"
        )

    def cluster(self, more=""):
        self.members = Cluster(more=more)
        self.addCleanup(self.members.close)
        return self.members

    def begin_load(self, *flags):
        self.load = Load(self.members, *flags)
        self.addCleanup(self.load.close)

    def step(self, keys):
        for node in "123":
            self.members.reload(node, keys)
            self.load.await_progress()

    def assert_nothing_is_lost(self, secret=""):
        self.load.stop()
        self.assertEqual(self.load.failures, [])
        words = ("lookup", "counters", "n", "--output=value")
        self.assertEqual(int(self.members.ctl(*words, secret=secret)), self.load.added)

    def test_from_no_tls_to_a_closed_cluster(self):
        members = self.cluster()
        self.begin_load()
        self.step(self.keys("member") + "plaintext = peers,clients\n")
        plain = 'plaintext_connections{listener="peer"}'
        until(lambda: not any(members.metrics(node)[plain] for node in "123"))
        self.step(self.keys("member"))
        admin = members.administrator(self.keys("member"))
        allow = ("account", "allow", "anonymous")
        members.ctl(*allow, "--allow=write:counters", secret=admin)
        members.end(members.roles()[0])
        self.load.await_progress()
        self.load.stop()
        members.ctl(*allow, "--allow=none", secret=admin)
        self.assert_nothing_is_lost(admin)
        denied = subprocess.run(self.load.words + ["count", "counters"], check=False)
        self.assertNotEqual(denied.returncode, 0)

    def test_another_ca(self):
        """Trusts both CAs, replaces the certificates, then trusts only the new CA."""
        members = self.cluster(self.keys("member"))
        shutil.copy(f"{self.tls}/both/ca.crt", f"{self.tls}/client")
        self.begin_load(f"--tls={self.tls}/client")
        for directory in ("both", "next", "other"):
            self.step(self.keys(directory))
        members.end(members.roles()[0])
        self.load.await_progress()
        self.assert_nothing_is_lost()

    def test_certificates_end_at_midnight(self):
        members = self.cluster(self.keys("midnight"))
        self.begin_load()
        put = "names/counters/web?session=11111111-aaaa&ttl=60s"
        self.assertEqual(members.ask("PUT", put, "before")[0], 200)
        members.nodes["1"].await_log("tls.crt expires on")
        members.nodes["1"].await_log("tls.crt expired")
        members.await_refusal("has expired.*from .* to ", f"--tls={self.tls}/client")
        self.load.await_progress()
        self.assertEqual(members.ask("PUT", put, "after")[0], 200)
        self.assert_nothing_is_lost()
        for node in "123":
            members.end(node)
        for node in "123":
            members.start(node, REGISTRYD)
        members.nodes["1"].await_log("certificate has expired")
        for node in "123":
            members.reload(node, self.keys("midnight") + "plaintext = peers\n")
        members.ctl("create", "again", "--kind=unique")

    def test_recover_sees_members_that_it_may_not_ask(self):
        members = self.cluster()
        admin = members.administrator()
        members.ctl("account", "allow", "anonymous", "--allow=none", secret=admin)
        members.end("1")
        words = [REGISTRYD, "recover", f"--config={members.directory}/n1.conf", "--go"]
        only_tls = f"client_tls = {self.tls}/member\nplaintext = none\n"
        for keys in ("", only_tls):
            for node in "23":
                members.reload(node, keys)
            run = subprocess.run(words, capture_output=True, text=True, check=False)
            self.assertEqual(run.returncode, 3)
            self.assertIn("n2 at", run.stderr)

    def test_a_certificate_stands_for_a_secret(self):
        members = self.cluster(self.keys("member"))
        admin = members.administrator(self.keys("member"))
        name = "--certificate=spiffe://example.org/program"
        members.ctl("account", "create", "p", name, "--allow=write:s", secret=admin)
        members.ctl("account", "allow", "anonymous", "--allow=none", secret=admin)
        create = ("create", "s", "--kind=unique", "--output=json")
        members.ctl(*create, f"--tls={self.tls}/member", code=1)
        made = json.loads(members.ctl(*create, f"--tls={self.tls}/program"))
        self.assertEqual(made["registry"], "s")


if __name__ == "__main__":
    unittest.main()
