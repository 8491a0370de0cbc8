"""The machine and program of a holder."""

import json
import os
import socket
import subprocess
import unittest

import raregistry
from cluster import TIMEOUT
from raregistry._identity import truncated
from support import ClusterTest

ODD = ("host\n\x1b", "app\udcff")


def who(registration):
    return registration.machine, registration.program


class HolderTest(ClusterTest):
    def ctl(self, *words, **environment):
        return subprocess.run(
            [os.environ["REGISTRYCTL"], *words],
            env={"RAREGISTRY_ENDPOINTS": self.cluster.endpoints, **environment},
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
        )

    def test_reads_and_errors(self):
        client = self.client(machine=ODD[0], program=ODD[1])
        held = client.unique(self.registry).hold("key")
        names = self.names()
        self.assertEqual(who(names.lookup("key")), ODD)
        self.assertEqual([who(one) for one in names.list()], [ODD])
        with self.assertRaises(raregistry.AlreadyRegistered) as refused:
            names.hold("key")
        with self.assertRaises(raregistry.LockTimeout) as timed_out:
            with names.locked("key", timeout=0):
                pass
        for error in (refused.exception, timed_out.exception):
            self.assertEqual(who(error.holder), ODD)
            self.assertTrue(str(error).isprintable())
        changes = names.watch()
        self.assertEqual(who(next(changes).registration), ODD)
        self.assertTrue(held)
        client.close()
        gone = next(changes)
        self.assertEqual(gone.event, "unregistered")
        self.assertEqual(who(gone.registration), ODD)

    def test_defaults(self):
        names = self.names()
        with names.hold("key"):
            own = (socket.gethostname(), f"holder_test.py[{os.getpid()}]")
            self.assertEqual(who(names.lookup("key")), own)
        source = """if True:
            import raregistry, sys
            names = raregistry.Client(program="given").unique(sys.argv[1])
            with names.hold("other"):
                print(names.lookup("other").machine, names.lookup("other").program)
        """
        printed = self.output(source, RAREGISTRY_MACHINE="m", RAREGISTRY_PROGRAM="p")
        self.assertEqual(printed, "m given\n")

    def test_limits(self):
        self.assertEqual(truncated("a\u20ac\u20ac", 6), "a\u20ac")
        with self.assertRaisesRegex(ValueError, "130 bytes; the limit is 128"):
            self.client(machine="\u00e9" * 65)
        refused = self.ctl("sessions", RAREGISTRY_PROGRAM="p" * 129)
        self.assertEqual(refused.returncode, 2)
        self.assertIn("RAREGISTRY_PROGRAM) has 129 bytes", refused.stderr)

    def test_http(self):
        client = self.client()
        path = f"names/{self.registry}/key"
        given = {"session": "of-the-test", "ttl": "10m", "create": "unique"}
        with self.assertRaisesRegex(raregistry.Invalid, "`machine` has 129 bytes"):
            client.ask("PUT", path, {**given, "machine": "m" * 129})
        first = client.ask("PUT", path, {**given, "machine": "m", "program": "p"})
        client.ask("PUT", path, {**given, "machine": "later"}, b"new")
        after = {"after": first["registration"]["revision"]}
        (change,) = client.ask("GET", f"changes/{self.registry}", after)["changes"]
        (session,) = (
            one
            for one in client.ask("GET", "sessions", {})["sessions"]
            if one["session"] == first["registration"]["session"]
        )
        for fields in (change["registration"], session):
            self.assertEqual((fields["machine"], fields["program"]), ("m", "p"))

    def test_registryctl(self):
        """The command that `run` starts reads its own registration."""
        self.ctl("create", self.registry, "--kind=unique")
        script = '"$0" lookup "$1" key; "$0" --output=json lookup "$1" key; '
        script += '"$0" --output=json list "$1"; "$0" --output=json sessions'
        command = ("/bin/sh", "-c", script, os.environ["REGISTRYCTL"], self.registry)
        words = ("run", self.registry, "key", "v", "--", *command)
        ran = self.ctl(*words, RAREGISTRY_MACHINE="rack-7")
        self.assertEqual(ran.returncode, 0, ran.stderr)
        header, row, *objects = ran.stdout.splitlines()
        self.assertEqual(header.split(), ["PROCESS", "REVISION", "MODIFIED", "VALUE"])
        self.assertNotIn("rack-7", row)
        found, listed, sessions = map(json.loads, objects)
        (holder,) = found["registrations"]
        self.assertEqual(listed["registrations"][0]["registration"], holder)
        (session,) = (
            one for one in sessions["sessions"] if one["session"] == holder["session"]
        )
        for fields in (holder, session):
            self.assertEqual(fields.get("machine"), "rack-7")
            program = fields.get("program", "")
            self.assertRegex(program, r"^sh\[\d+]$")


if __name__ == "__main__":
    unittest.main()
