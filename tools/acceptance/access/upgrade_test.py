"""A secured cluster of the last release upgrades node by node.

Its configuration, its certificates and its programs stay as they are, and no call may
fail.
"""

import contextlib
import json
import pathlib
import signal
import subprocess
import tempfile
import threading
import unittest

import skip
import raregistry  # of the last release; see BUILD.bazel
from cluster import REGISTRYCTL, TIMEOUT, Cluster, until

PROGRAM_NAME = "spiffe://example.org/orders"
# As in the manual of release 1.2: the CA has no keyUsage, and the nodes share no URI.
RECIPE = f"""
new="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
openssl req -x509 $new -days 3650 -subj "/CN=our CA" -keyout ca.key -out ca.crt
issue() {{
  mkdir $1 && cp ca.crt $1
  openssl req $new -subj /CN=$1 -keyout $1/tls.key -out $1.csr
  openssl x509 -req -in $1.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 365 \\
    -extfile <(echo "subjectAltName=$2") -out $1/tls.crt
}}
for n in 1 2 3; do issue node$n IP:127.0.0.1,DNS:node$n; done
issue program URI:{PROGRAM_NAME}
mkdir client && cp ca.crt client
"""


class Caller(threading.Thread):
    """Repeats a call, and collects its failures."""

    def __init__(self, call):
        super().__init__(daemon=True)
        self.call, self.calls, self.failures = call, 0, []
        self.ends = threading.Event()
        self.start()

    def run(self):
        while not self.ends.wait(0.01):
            try:
                self.call()
            except (AssertionError, raregistry.Error) as error:
                self.failures.append(error)
            self.calls += 1

    def stop(self):
        self.ends.set()
        self.join()


class UpgradeTest(unittest.TestCase):
    def setUp(self):
        self.tls = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        script = ["bash", "-ec", RECIPE]
        subprocess.run(script, cwd=self.tls, check=True, capture_output=True)
        self.cluster = Cluster(skip.release(), skip.release("registryctl"))
        self.addCleanup(self.cluster.close)
        self.cluster.ctl("create", "s", "--kind=unique")
        self.secure()

    def reload(self, more):
        for node in "123":
            directory = self.tls / f"node{node}"
            keys = f"peer_tls = {directory}\nclient_tls = {directory}\n"
            self.cluster.reload(node, keys + more)

    def secure(self):
        """Ends in the state of docs/tls.md and docs/accounts.md."""
        cluster, file = self.cluster, self.tls / "admin.secret"
        self.reload(cluster.ctl("account", "secret", "--offline", f"--out={file}"))
        self.admin = file.read_text().strip()
        until(lambda: cluster.ask("GET", "accounts", secret=self.admin)[0] == 200)
        for words in (
            f"create web --allow=write:s --out={self.tls}/web.secret",
            f"create orders --allow=write:s --certificate={PROGRAM_NAME}",
            "allow anonymous --allow=none",
        ):
            cluster.ctl("account", *words.split(), secret=self.admin)
        self.secret = (self.tls / "web.secret").read_text().strip()

    def adder(self, key, directory, secret):
        """One registryctl holds a counter, and others add to it."""
        flags = [
            f"--tls={self.tls / directory}",
            f"--endpoints={self.cluster.endpoints}",
        ]
        words = ["register", "s", key, "0", "--integer", "--hold"]
        holder = self.enterContext(
            subprocess.Popen(
                [self.cluster.registryctl, *flags, *words],
                stdout=subprocess.PIPE,
                env={"RAREGISTRY_SECRET": secret},
            )
        )
        self.addCleanup(holder.kill)
        self.assertTrue(holder.stdout.readline())
        add = (flags[0], "update", "s", key, "--add=1")
        return Caller(lambda: self.cluster.ctl(*add, secret=secret))

    def http_caller(self):
        """The Python package holds one name all the time, and takes others."""
        urls = ",".join(f"https://127.0.0.1:{n}" for n in self.cluster.http.values())
        options = {"tls": f"{self.tls}/client", "secret": self.secret}
        client = self.enterContext(raregistry.Client(urls, timeout=TIMEOUT, **options))
        names = client.unique("s")
        self.enterContext(names.hold("kept", "value"))

        def call():
            with names.hold("short"):
                self.assertIsNotNone(names.lookup("kept"))

        return Caller(call)

    def assert_calls_succeed(self, callers):
        for caller, wanted in [(one, one.calls + 5) for one in callers.values()]:
            until(lambda: caller.calls >= wanted)
            self.assertEqual(caller.failures, [])

    def upgraded_as_seen_by(self, node):
        flags = [f"--tls={self.tls}/client", "--output=json"]
        flags.append(f"--endpoints={self.cluster.endpoints_of(node)}")
        env = {"RAREGISTRY_SECRET": self.admin}
        top = subprocess.check_output([REGISTRYCTL, "top", *flags], env=env)
        rows = json.loads(top)["nodes"]
        return {row["node"][1:] for row in rows if row["release"] != "1.x"}

    def test_no_call_fails(self):
        cluster, upgraded = self.cluster, set()
        callers = {
            "secret": self.adder("secret", "client", self.secret),
            "certificate": self.adder("certificate", "program", ""),
            "http": self.http_caller(),
        }
        with contextlib.ExitStack() as running:
            for caller in callers.values():
                running.callback(caller.stop)
            self.assert_calls_succeed(callers)
            for node in cluster.roles():
                cluster.end(node, signal.SIGTERM)
                cluster.start(node, "tools/registryd")
                until(lambda: cluster.metrics(node).get("has_leader"))
                self.assert_calls_succeed(callers)
                # Each new node leads once, the first two beside old ones.
                cluster.transfer(node, secret=self.admin)
                self.assert_calls_succeed(callers)
                upgraded.add(node)
                until(lambda: self.upgraded_as_seen_by(node) == upgraded)
        for key, caller in callers.items():
            print(f"{key}: {caller.calls} calls, {len(caller.failures)} failed")
            self.assertEqual(caller.failures, [])
        for key in ("secret", "certificate"):
            value = cluster.ctl("lookup", "s", key, "--output=value", secret=self.admin)
            self.assertEqual(int(value), callers[key].calls)
        self.assertIn("permission_denied", cluster.ctl("lookup", "s", "kept", code=1))


if __name__ == "__main__":
    unittest.main()
