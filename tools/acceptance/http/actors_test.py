"""Calls actors through HTTP, Python and registryctl.

Arguments: registryd, registryctl and examples/users.
"""

import asyncio
import contextlib
import json
import subprocess
import sys

import raregistry
import raregistry.aio
from http_case import HttpCase, main
from cluster import TIMEOUT, until


class ActorsTest(HttpCase):
    def setUp(self):
        self.await_version()
        self.host = self.start_host()
        self.address = f"localhost:{self.cluster.http['1']}"
        client = self.enterContext(raregistry.Client(self.address, timeout=TIMEOUT))
        self.users = client.unique("users")
        self.ok("GET", "names/users.hosts/host?wait=50s")

    def start_host(self):
        """The host drains when its input is closed at the end of the test."""
        environment = {"RAREGISTRY_ENDPOINTS": self.cluster.endpoints}
        return self.enterContext(
            subprocess.Popen([sys.argv[3]], env=environment, stdin=subprocess.PIPE)
        )

    def post(self, target, body="", **options):
        path = f"calls/users/{target}&timeout=50s"
        with contextlib.closing(self.start("POST", path, body, **options)) as link:
            response = link.getresponse()
            return response.status, response.read().decode()

    def test_all_interfaces_reach_one_actor_whose_state_survives_its_host(self):
        self.assertEqual(self.post("a/b?method=set", "Ann", node="2"), (200, "ok"))
        printed = self.cluster.ctl("call", "users", "a/b", "--method=get")
        self.assertEqual(printed, "Ann\n")
        self.assertEqual(self.users.call("a/b", b"\xff\0", method="set"), b"ok")
        self.host.kill()
        self.host.wait()
        self.start_host()
        self.assertEqual(self.users.call("a/b", method="get"), b"\xff\0")
        calls = self.cluster.metrics("2")['relayed_actor_calls_total{result="ok"}']
        self.assertEqual(calls, 1)
        until(lambda: self.cluster.metrics("2")["receipts"] >= 2)

    def test_concurrent_calls_get_their_own_responses(self):
        keys = [f"user-{n}" for n in range(50)]

        async def set_and_get(users, key):
            await users.call(key, key, method="set")
            return await users.call(key, "", method="get")

        async def run():
            async with raregistry.aio.Client(self.address, timeout=TIMEOUT) as client:
                users = client.unique("users")
                return await asyncio.gather(*(set_and_get(users, key) for key in keys))

        self.assertEqual(asyncio.run(run()), keys)

    def identity(self, name, **options):
        number = self.ok("PUT", f"sessions/{name}?ttl=10m", **options)["session"]
        return f"session={name}&session_number={number}"

    def test_a_repeat_has_no_second_effect(self):
        call = f"once?method=set&{self.identity('repeating')}&sequence="
        self.assertEqual(self.post(call + "2", "old"), (200, "ok"))
        self.users.call("once", "new", method="set")
        self.assertEqual(self.post(call + "2", "old", node="3"), (200, "ok"))
        self.assertEqual(self.post(call + "1", "old")[0], 504)
        for invalid in ("0", "x", "3&slot=1024"):
            self.assertEqual(self.post(call + invalid, "old")[0], 400)
        self.assertEqual(self.post("once?method=set&sequence=3", "old")[0], 400)
        self.ok("DELETE", "sessions/repeating")
        self.identity("repeating")
        for _ in ("refused by the cluster", "refused by the node"):
            self.assertEqual(self.post(call + "2", "old")[0], 504)
        self.assertEqual(self.post(call + "3&first", "old")[0], 409)
        self.assertEqual(self.users.call("once", method="get"), b"new")

    def test_registryctl_leaves_no_session(self):
        before = self.ok("GET", "sessions")["revision"]
        self.cluster.ctl("call", "users", "bob", "Bob", "--method=set")
        self.new_registry("unique")  # commits after the command's last request
        sessions = self.ok("GET", "sessions")["sessions"]
        opened = [one for one in sessions if one["session"] > before]
        self.assertNotIn("registryctl", json.dumps(opened))

    def test_an_active_actor_loads_a_forced_record(self):
        self.users.call("eve", "old", method="set")
        self.cluster.ctl("records", "put", "users", "eve", "new", "--force")
        self.assertEqual(self.users.call("eve", method="get"), b"new")
        self.ok("DELETE", "records/users/eve?force")
        self.assertEqual(self.users.call("eve", method="get"), b"")

    def test_failures_name_their_cause(self):
        with self.assertRaisesRegex(raregistry.Invalid, "rename"):
            self.users.call("k", method="rename")
        self.refused(400, "invalid", "POST", "calls/users/k?method=")
        self.refused(413, "too_large", "POST", "calls/users/k?method=" + "m" * 65)
        refusal = self.refused(400, "invalid", "POST", "calls/users/k")
        self.assertIn("actor", refusal["detail"])
        with self.assertRaisesRegex(raregistry.NotFound, "`method`"):
            self.users.call("inactive")
        absent = "calls/nobody/k?method=get&timeout=300ms"
        until(lambda: self.cluster.ask("POST", absent)[0] == 404)

    def test_a_caller_needs_permission_for_the_type_and_its_hosts(self):
        admin = self.cluster.administrator()

        def allow(permissions):
            return self.ok("PUT", f"accounts/web?allow={permissions}", secret=admin)

        def status(key):
            return self.post(f"{key}?method=set", "v", secret=secret)[0]

        enough = "call:users:web/,call:users.hosts"
        secret = allow(enough)["secret"]
        own = f"web/own?method=set&{self.identity('of-the-web', secret=secret)}"
        self.assertEqual(self.post(f"{own}&sequence=1", secret=secret), (200, "ok"))
        self.assertEqual(self.post(f"{own}&sequence=1&first")[0], 403)
        self.assertEqual(self.post(f"{own}&sequence=1")[0], 504)
        for too_few in ("call:users", "read:*,call:users", "read:*,call:users.hosts"):
            allow(enough)
            until(lambda: status("web/active") == 200)
            self.assertEqual(status("inactive"), 403)
            # The node still has the addresses of the actor and its host.
            allow(too_few)
            until(lambda: status("web/active") == 403)
            self.assertEqual(status("web/inactive"), 403)
            self.assertEqual(self.holders("names/users/web/inactive"), [])
        for too_few in ("call:users", "read:*,call:users.hosts"):
            allow(too_few)
            call = ("call", "users", "inactive", "--method=get")
            refusal = self.cluster.ctl(*call, secret=secret, code=1)
            self.assertIn("permission_denied", refusal)


if __name__ == "__main__":
    main()
