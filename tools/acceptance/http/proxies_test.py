"""The settings of docs/reference/proxies.md, in real nginx and HAProxy processes.

Arguments: registryd, registryctl, docs/reference/proxies.md, and optionally
--full-waits.
"""

import contextlib
import http.client
import http.server
import json
import pathlib
import re
import subprocess
import sys
import threading
import time
import unittest
import uuid

from cluster import TIMEOUT, Cluster, until
from reverse_proxy import ReverseProxy

REGISTRYD, REGISTRYCTL, PAGE = sys.argv[1:4]
SPEEDUP = 1 if "--full-waits" in sys.argv else 20
LONGEST_WAIT = 60 / SPEEDUP
NAME = "registry.example.com"


class Proxy(ReverseProxy):
    def __init__(self, kind, nodes, speedup=1):
        page = pathlib.Path(PAGE).read_text(encoding="utf-8")
        (text,) = re.findall(f"```{kind}\n(.*?)```", page, re.DOTALL)
        super().__init__(kind, text, nodes, speedup)

    def send(self, method, path, host=NAME):
        link = http.client.HTTPConnection("127.0.0.1", self.port, 2 * TIMEOUT)
        link.request(method, f"/v1/{path}", headers={"Host": f"{host}:{self.port}"})
        return link

    def ask(self, *request):
        with contextlib.closing(self.send(*request)) as link:
            response = link.getresponse()
            return response.status, response.read()


class FakeNode(http.server.ThreadingHTTPServer):
    """Records requests. It responds to a GET, holds a PUT and dies after a POST."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            self.server.requests.append(self.path)
            body = self.server.readiness if self.path == "/readyz" else "ok"
            self.send_response(200 if body == "ok" else 503)
            self.send_header("Content-Length", len(body) + 1)
            self.end_headers()
            self.wfile.write(f"{body}\n".encode())

        def do_PUT(self):
            self.send_response(200)
            self.send_header("Transfer-Encoding", "chunked")
            self.end_headers()
            self.wfile.write(b'e\r\n{"held":true}\n\r\n')
            if not self.rfile.read(1):
                self.server.requests.append("FIN")

        def do_POST(self):
            self.server.requests.append(self.path)
            self.close_connection = True

        def handle(self):
            with contextlib.suppress(ConnectionError):  # Health checks end in a reset.
                super().handle()

        def log_message(self, *_):
            pass

    def __init__(self, readiness):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.readiness = readiness
        self.requests = []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()


def setUpModule():
    global cluster
    cluster = Cluster(REGISTRYD, REGISTRYCTL)
    unittest.addModuleCleanup(cluster.close)
    until(lambda: cluster.ask("PUT", "registries/names?kind=unique")[0] == 200)


class Promises:
    """What the page promises for both proxies."""

    def setUp(self):
        self.key = uuid.uuid4().hex
        self.path = f"names/names/{self.key}"

    def proxy(self, nodes=None, speedup=1):
        proxy = Proxy(self.kind, nodes or cluster.http.values(), speedup)
        self.addCleanup(proxy.close)
        return proxy

    def fake_nodes(self, *readiness):
        nodes = [FakeNode(one) for one in readiness]
        for node in nodes:
            self.addCleanup(node.server_close)
            self.addCleanup(node.shutdown)
        return nodes, self.proxy([node.server_port for node in nodes])

    def holder(self, proxy):
        """A curl that holds the name, with a lease far longer than any test."""
        query = f"hold&ttl=3600s&session=holder-{self.key}"
        url = f"http://{proxy.address()}/v1/{self.path}?{query}"
        words = ["curl", "-qsN", "--noproxy", "*", "-X", "PUT", "-H", f"Host: {NAME}"]
        curl = subprocess.Popen([*words, url], stdout=subprocess.PIPE)
        self.enterContext(curl)
        self.addCleanup(curl.kill)
        # The line arrives although the response has not ended.
        self.assertTrue(json.loads(curl.stdout.readline())["held"])
        return curl

    def await_free(self):
        until(lambda: cluster.ask("GET", self.path)[0] == 404)

    def test_the_node_sees_the_host_that_the_client_named(self):
        proxy = self.proxy()
        self.assertEqual(proxy.ask("GET", "registries")[0], 200)
        self.assertEqual(proxy.ask("GET", "registries", "other.example.com")[0], 421)

    def test_events_are_not_buffered(self):
        link = self.proxy().send("GET", f"changes/names/{self.key}?output=stream")
        self.addCleanup(link.close)
        lines = link.getresponse()
        self.assertTrue(any(b'"complete"' in line for line in lines))
        cluster.ask("PUT", f"{self.path}?session=session-{self.key}&ttl=60s")
        self.assertTrue(any(b'"registered"' in line for line in lines))

    def test_the_name_of_a_killed_holder_is_freed_before_its_lease_ends(self):
        curl = self.holder(self.proxy())
        self.assertEqual(cluster.ask("GET", self.path)[0], 200)
        curl.kill()
        self.await_free()

    def test_the_death_of_a_holder_reaches_a_node_that_sends_nothing(self):
        """A real node sends a newline now and then, which would reveal it later."""
        nodes, proxy = self.fake_nodes("ok", "ok", "ok")
        self.holder(proxy).kill()
        until(lambda: any("FIN" in node.requests for node in nodes))

    def test_a_hold_breaks_off_when_its_name_is_lost(self):
        link = self.proxy().send("PUT", f"{self.path}?hold&ttl=3s")
        self.addCleanup(link.close)
        response = link.getresponse()
        self.assertTrue(json.loads(response.readline())["held"])
        cluster.ask("DELETE", f"{self.path}?force")
        with self.assertRaises((http.client.IncompleteRead, ConnectionError)):
            response.read()

    def test_by_default_a_restart_frees_a_hold_but_not_a_renewed_session(self):
        proxy, session = self.proxy(), f"session-{self.key}"
        lock = f"{self.path}-lock"
        self.assertEqual(proxy.ask("PUT", f"{lock}?session={session}&ttl=600s")[0], 200)
        self.holder(proxy)
        proxy.stop()
        self.await_free()
        proxy.start()
        self.assertEqual(proxy.ask("PUT", f"sessions/{session}")[0], 200)
        self.assertEqual(proxy.ask("GET", lock)[0], 200)

    def test_with_name_release_lease_a_hold_outlives_the_proxy(self):
        own = Cluster(REGISTRYD, REGISTRYCTL, "name_release = lease\n", size=1)
        self.addCleanup(own.close)
        until(lambda: own.ask("PUT", "registries/names?kind=unique")[0] == 200)
        until(lambda: own.metrics("1").get("name_release_lease") == 1)
        proxy = self.proxy([own.http["1"]] * 3)
        link = proxy.send("PUT", f"{self.path}?hold&ttl=3s")
        self.addCleanup(link.close)
        revision = json.loads(link.getresponse().readline())["registration"]["revision"]
        proxy.stop()
        _, found = own.ask("GET", f"changes/names/{self.key}?after={revision}")
        self.assertEqual([one["reason"] for one in found["changes"]], ["lease_ran_out"])

    def test_the_longest_wait_is_not_cut_short(self):
        proxy = self.proxy(speedup=SPEEDUP)
        path = f"{self.path}?wait={round(LONGEST_WAIT * 1000)}ms"
        # A timeout that is too short fails every attempt; a busy machine does not.
        for _ in range(5):
            began = time.monotonic()
            status, body = proxy.ask("GET", path)
            if status == 404:
                break
        self.assertEqual(status, 404, body)
        self.assertEqual(json.loads(body)["error"], "not_found")
        self.assertGreater(time.monotonic() - began, LONGEST_WAIT * 0.99)

    def test_requests_go_to_another_node_when_one_is_down(self):
        proxy = self.proxy()
        down = cluster.roles()[-1]
        members = ("GET", "members", "", down)
        cluster.end(down)
        self.addCleanup(until, lambda: "members" in cluster.ask(*members)[1])
        self.addCleanup(cluster.start, down, REGISTRYD)
        for count in range(1, 7):
            status, body = proxy.ask("POST", f"{self.path}?add=1&create")
            self.assertEqual(status, 200, body)
            self.assertEqual(json.loads(body)["registration"]["value"], count)

    def test_a_post_that_a_node_has_received_is_not_repeated(self):
        nodes, proxy = self.fake_nodes("ok", "ok", "ok")
        for _ in nodes:  # The proxy may now have idle connections to reuse.
            self.assertEqual(proxy.ask("GET", "registries")[0], 200)
        with contextlib.suppress(ConnectionError):
            self.assertEqual(proxy.ask("POST", "names/r/k?add=1")[0], 502)
        received = [path for node in nodes for path in node.requests]
        self.assertEqual(received.count("/v1/names/r/k?add=1"), 1)


class NginxTest(Promises, unittest.TestCase):
    kind = "nginx"


class HaproxyTest(Promises, unittest.TestCase):
    kind = "haproxy"

    def test_a_node_without_a_leader_is_avoided_but_not_one_with_a_full_disk(self):
        nodes, proxy = self.fake_nodes("no_leader", "disk_full", "no_leader\ndisk_full")
        # The result of one check is known when the next one begins.
        until(lambda: all(node.requests.count("/readyz") >= 4 for node in nodes))
        for _ in range(6):
            self.assertEqual(proxy.ask("GET", "registries")[0], 200)
        counts = [node.requests.count("/v1/registries") for node in nodes]
        self.assertEqual(counts, [0, 6, 0])


if __name__ == "__main__":
    unittest.main(argv=[word for word in sys.argv[3:] if word != "--full-waits"])
