"""Watches actors through HTTP, Python and registryctl.

Arguments: registryd, registryctl and examples/users.
"""

import asyncio
import signal
import subprocess
import sys

import raregistry
import raregistry.aio
from cluster import TIMEOUT, until
from http_case import HttpCase, main

STREAM = "calls/users/%s?method=get&output=stream"


class UsersCase(HttpCase):
    def setUp(self):
        self.await_version()
        self.host = self.start_host()
        self.addresses = [f"localhost:{port}" for port in self.cluster.http.values()]
        client = self.enterContext(raregistry.Client(self.addresses, timeout=TIMEOUT))
        self.users = client.unique("users")
        self.ok("GET", "names/users.hosts/host?wait=50s")

    def start_host(self):
        """The host drains when its input is closed at the end of the test."""
        environment = {"RAREGISTRY_ENDPOINTS": self.cluster.endpoints}
        return self.enterContext(
            subprocess.Popen([sys.argv[3]], env=environment, stdin=subprocess.PIPE)
        )


class SubscriptionsTest(UsersCase):
    def test_all_interfaces_follow_an_actor_to_its_next_host(self):
        self.users.call("ann", "Ann", method="set")
        response = self.start("POST", STREAM % "ann", node="2").getresponse()
        self.assertEqual(response.getheader("Content-Type"), "text/event-stream")
        data = (line for line in response if line.startswith(b"data:"))
        names = self.enterContext(self.users.subscribe("ann", "", method="get"))
        words = ["call", "users", "ann", "--method=get", "--watch"]
        ctl = self.enterContext(
            subprocess.Popen(
                [sys.argv[2], f"--endpoints={self.cluster.endpoints}", *words],
                stdout=subprocess.PIPE,
            )
        )
        self.addCleanup(ctl.kill)
        for name in ("Ann", "Anna"):
            self.assertEqual(next(data), f"data: {name}\n".encode())
            self.assertEqual(next(names), name)
            self.assertEqual(ctl.stdout.readline().decode(), f"{name}\n")
            self.host.kill()
            self.host = self.start_host()
            self.users.call("ann", "Anna", method="set")

    def test_python_keeps_every_byte_and_outlasts_its_node(self):
        async def run():
            async with raregistry.aio.Client(self.addresses) as client:
                values = client.unique("users").subscribe("bytes", method="get")
                self.assertEqual(await anext(values), b"")
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(anext(values), 0.01)
                self.cluster.end("1")
                self.cluster.start("1")
                for value in (b"\xff\0", b"a\r\n", b" b\n\n", b"c" * 60_000):
                    self.users.call("bytes", value, method="set")
                    self.assertEqual(await anext(values), value)
            self.assertEqual([value async for value in values], [])

        asyncio.run(run())

    def test_a_stopping_node_tells_a_subscriber_with_a_limit_of_one(self):
        path = STREAM % "joe" + "&max_host_crashes=1&after_crash"
        response = self.start("POST", path, node="1").getresponse()
        next(line for line in response if line.startswith(b"data:"))
        with raregistry.Client(self.addresses, max_host_crashes=1) as client:
            names = client.unique("users").subscribe("joe", "", method="get")
            self.assertEqual(next(names), "")
            self.cluster.end("1", signal.SIGTERM)
            self.addCleanup(self.cluster.start, "1")
            self.assertIn(b"it is shutting down", b"".join(response))
            self.users.call("joe", "Joe", method="set")
            self.assertEqual(next(names), "Joe")

    def test_a_limit_of_crashes_is_checked(self):
        for query in (
            "max_host_crashes=1",
            "method=get&max_host_crashes=-1",
            "method=get&max_host_crashes=1&after_crash",
            "method=get&output=stream&after_crash",
        ):
            self.refused(400, "invalid", "POST", f"calls/users/eve?{query}")
        for limit, error in ((-1, ValueError), ("1", TypeError), (True, TypeError)):
            with self.assertRaises(error):
                raregistry.Client(self.addresses, max_host_crashes=limit)

    def test_a_write_method_cannot_be_watched(self):
        with self.assertRaisesRegex(raregistry.Invalid, "only a Read method"):
            next(self.users.subscribe("bob", "Bob", method="set"))
        self.assertEqual(self.users.call("bob", method="get"), b"")

    def test_get_needs_a_page_of_the_same_origin(self):
        self.refused(403, "permission_denied", "GET", STREAM % "eve")
        self.refused(405, "invalid", "GET", "calls/users/eve?method=get")
        self.refused(400, "invalid", "POST", "calls/users/eve?output=stream")
        for site, status in (("cross-site", 403), ("none", 403), ("same-origin", 200)):
            link = self.connect()
            head = f"GET /v1/{STREAM % 'eve'}&request=x HTTP/1.1\r\nHost: localhost\r\n"
            link.sendall(f"{head}Sec-Fetch-Site: {site}\r\n\r\n".encode())
            self.assertEqual(int(link.recv(100).split()[1]), status)


class MemoryTest(UsersCase):
    CONFIGURATION = "memory_mib = 64\nrecorder_mib = 0\n"

    def client(self):
        return self.enterContext(raregistry.Client(self.addresses[:1], timeout=TIMEOUT))

    def test_a_modest_client_works_beside_a_greedy_one_without_accounts(self):
        greedy, held = self.client().unique("users"), []
        with self.assertRaisesRegex(raregistry.Unavailable, "holds too much"):
            for i in range(64):
                request = str(i).ljust(900_000)
                held.append(greedy.subscribe("a", request, method="get"))
                next(held[-1])
        self.assertGreater(len(held), 2)
        modest = self.client().unique("users")
        requests = (str(i).ljust(200_000) for i in range(5))
        names = [modest.subscribe("b", one, method="get") for one in requests]
        self.assertEqual([next(one) for one in names], [""] * 5)
        modest.call("b", "Bob", method="set")
        self.assertEqual([next(one) for one in names], ["Bob"] * 5)
        until(lambda: any(one.waiting for one in held[:-1]))
        until(lambda: self.cluster.metrics("1")["http_refusals_total"] > 1)

    def test_one_event_for_all_subscribers_may_exceed_the_share(self):
        streams = [self.start("POST", STREAM % "c", node="3") for _ in range(400)]
        responses = [stream.getresponse() for stream in streams]
        self.users.call("c", "x" * 40_000, method="set")
        for response in responses:
            self.assertTrue(any(len(line) > 40_000 for line in response))

    def test_unread_responses_are_limited(self):
        session = self.new_session()
        for key in range(100):
            self.ok("PUT", f"names/first/{key}?session={session}", "v" * 60_000)
        before = self.cluster.metrics("2")["http_refusals_total"]
        for _ in range(8):
            self.start("GET", "names/first?output=value", node="2")
        until(lambda: self.cluster.metrics("2")["http_refusals_total"] > before)
        metrics = self.cluster.metrics("2")
        self.assertLessEqual(metrics["http_bytes"], metrics["http_limit_bytes"])
        self.ok("GET", "names/first/1", node="2")
        for key in range(100, 150):
            self.ok("PUT", f"names/first/{key}?session={session}", "v" * 60_000)
        self.refused(413, "invalid", "GET", "names/first?output=value", node="3")


if __name__ == "__main__":
    main()
