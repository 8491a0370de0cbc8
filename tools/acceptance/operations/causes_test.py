"""Errors name their cause in registryctl, over HTTP and in Python."""

import contextlib
import json
import os
import socket
import subprocess
import unittest
from typing import Any

import raregistry
from cluster import Cluster, until
from ports import free_ports


class CausesTest(unittest.TestCase):
    def start(self, settings: str = "") -> None:
        self.cluster = Cluster(more=settings, size=1)
        self.addCleanup(self.cluster.close)

    def python(self, **options: Any) -> raregistry.Client:
        endpoint = f"http://localhost:{self.cluster.http['1']}"
        client = raregistry.Client(endpoint, **options)
        self.addCleanup(client.close)
        return client

    def failure(self, *words: str, code: int = 1) -> Any:
        result = self.cluster.run_ctl(*words, "--output=json", code=code)
        return json.loads(result.stdout)

    def standby(self, port: int) -> subprocess.Popen[bytes]:
        """Starts a program that offers the server `greeter` at the port."""
        env = os.environ | {
            "RAREGISTRY_ENDPOINTS": self.cluster.endpoints,
            "RAREGISTRY_LISTEN": f"127.0.0.1:{port}",
        }
        program = self.enterContext(
            subprocess.Popen("examples/standby_server", env=env, stdout=subprocess.PIPE)
        )
        self.addCleanup(program.kill)
        return program

    def test_a_missing_call_permission(self) -> None:
        self.start()
        cluster = self.cluster
        self.standby(*free_ports(1))
        cluster.ctl("wait", "servers", "greeter")
        admin = cluster.administrator()
        server = "needs call:servers:greeter"
        actor = "needs call:T:k (besides call:T.hosts)"
        # `error` and `detail` stay as they were in release 1.6.
        for grant, error, detail in (
            ("read:servers", "not_found", "its holder takes no messages"),
            ("write:other", "permission_denied", "needs read:servers:greeter"),
        ):
            allow = f"--allow={grant}"
            cluster.ctl("account", "allow", "anonymous", allow, secret=admin)
            call = ("call", "servers", "greeter", "x")
            self.assertIn(server, cluster.ctl(*call, code=1))
            failure = self.failure(*call)
            self.assertEqual(failure["error"], error)
            self.assertIn(detail, failure["detail"])
            self.assertIn(server, failure["denial"])
            with self.assertRaises(raregistry.Denied) as denied:
                self.python().unique("servers").call("greeter")
            self.assertIn(server, str(denied.exception))
            self.assertNotIn("needs read", str(denied.exception))

        for flags in (), ("--watch",):
            output = cluster.ctl("call", "T", "k", "--method=m", *flags, code=1)
            self.assertIn(actor, output)
        status, body = cluster.ask("POST", "calls/T/k?method=m")
        self.assertEqual(status, 401)
        self.assertIn(actor, body["title"])
        self.assertIn("needs read:T:k", body["detail"])

    def test_a_full_memory(self) -> None:
        self.start("memory_mib = 64\n")
        names, held = self.python().unique("r"), []
        with self.assertRaises(raregistry.NoSpace) as full:
            for key in range(1000):
                held.append(names.hold(str(key), "v" * 65_000))
        cause = "a member has reached its memory limit"
        self.assertEqual(full.exception.short_of, "memory")
        self.assertEqual(full.exception.detail, "disk")
        self.assertIn(cause, str(full.exception))
        self.assertNotIn("(disk)", str(full.exception))

        status, body = self.cluster.ask("PUT", "records/r/k", "v")
        self.assertEqual((status, body["detail"]), (507, "disk"))
        self.assertEqual(body["short_of"], "memory")
        self.assertIn(cause, body["title"])

        # Records stop growing well before names do.
        put = ("records", "put", "r", "k", "v")
        self.assertIn(f"no_space: {cause}\n", self.cluster.ctl(*put, code=1))
        expected = {"error": "no_space", "detail": "disk", "short_of": "memory"}
        self.assertEqual(self.failure(*put), expected)

    def test_a_dead_server_whose_lease_still_runs(self) -> None:
        self.start()
        [port] = free_ports(1)
        program = self.standby(port)

        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        # A busy machine may need longer than a timeout, or than the lease.
        def all_blame_the_server() -> bool:
            nonlocal program
            assert program.stdout is not None
            self.assertIn(b"serving\n", program.stdout)
            program.kill()
            program.wait()
            program = self.standby(port)
            until(listens)
            call = ("call", "servers", "greeter", "x", "--timeout=1s")
            command = self.cluster.ctl_command(*call)
            result = subprocess.run(command, capture_output=True)
            with contextlib.suppress(raregistry.OutcomeUnknown):
                try:
                    self.python(timeout=1).unique("servers").call("greeter")
                except raregistry.Unavailable as error:
                    # Python shows the title of the HTTP response.
                    return b"the server is gone" in result.stderr and (
                        "is gone, but its lease still runs" in str(error)
                    )
            return False

        until(all_blame_the_server)


if __name__ == "__main__":
    unittest.main()
