"""The rules of RFC 9110 and RFC 9112, checked with raw requests.

Arguments: registryd, registryctl.
"""

import email.utils
import http.client
import json
import socket
import subprocess
import time
import types

from http_case import HttpCase, main
from cluster import until


def request(line, *headers, body=""):
    """An HTTP/1.1 request with Host, and Content-Length unless it is framed."""
    if body and not any(h.startswith("Transfer-Encoding") for h in headers):
        headers += (f"Content-Length: {len(body)}",)
    lines = [f"{line} HTTP/1.1", "Host: localhost", *headers, "", body]
    return "\r\n".join(lines)


def read_response(stream, has_body=True):
    """The next response. Its body is read only if it has a Content-Length."""
    status = int(stream.readline().split()[1])
    headers = http.client.parse_headers(stream)
    body = stream.read(int(headers.get("Content-Length", 0)) if has_body else 0)
    return types.SimpleNamespace(status=status, headers=headers, body=body)


class ProtocolCase(HttpCase):
    def setUp(self):
        super().setUp()
        self.session = self.new_session()
        self.put = f"PUT /v1/{self.name}?session={self.session}"

    def send(self, text, half_close=False):
        """The connection's input. `self.socket` is the connection."""
        self.socket = self.connect()
        self.socket.sendall(text.encode())
        if half_close:
            self.socket.shutdown(socket.SHUT_WR)
        stream = self.socket.makefile("rb")
        self.addCleanup(stream.close)
        return stream

    def exchange(self, text):
        return read_response(self.send(text))

    def assert_only_response(self, text, status):
        stream = self.send(text)
        self.assertEqual(read_response(stream).status, status)
        self.assertEqual(stream.read(), b"")


class ClosingTest(ProtocolCase):
    def test_requests_before_a_half_close_get_responses(self):
        text = request(self.put, body="v") + request(f"GET /v1/{self.name}") * 2
        stream = self.send(text + "GET /unfinished", half_close=True)
        self.assertEqual([read_response(stream).status for _ in range(3)], [200] * 3)
        self.assertEqual(stream.read(), b"")

    def test_a_waiting_read_and_a_stream_outlast_a_half_close(self):
        lookup = self.send(request(f"GET /v1/{self.name}?wait=50s"), half_close=True)
        watch = request(f"GET /v1/changes/{self.registry}?output=stream")
        events = self.send(watch, half_close=True)
        self.assertTrue(any(b"complete" in line for line in events))
        self.exchange(request(self.put, body="v"))
        self.assertEqual(read_response(lookup).status, 200)
        self.assertTrue(any(b"registered" in line for line in events))

    def test_a_half_close_ends_a_hold(self):
        stream = self.send(request(f"PUT /v1/{self.name}?hold&ttl=10m", body="v"))
        self.assertEqual(read_response(stream).status, 200)
        self.socket.shutdown(socket.SHUT_WR)
        self.assertFalse(stream.read().endswith(b"\r\n0\r\n\r\n"))
        self.await_free()

    def test_a_waiting_put_stops_renewing_after_a_half_close(self):
        self.exchange(request(self.put, body="holder"))
        waiter = f"PUT /v1/{self.name}?session=a-dead-waiter&ttl=1s&wait=50s"
        response = read_response(self.send(request(waiter), half_close=True))
        self.assertEqual(response.status, 409)
        self.assertEqual(self.ok("GET", f"queue/{self.registry}/k")["waiting"], [])

    def test_the_node_closes_only_its_sending_side_first(self):
        """A full close would cause a reset at the first write."""
        stream = self.send(request("GET /livez", "Connection: close"))
        self.assertEqual(read_response(stream).status, 200)
        self.assertEqual(stream.read(), b"")
        for _ in range(100):
            self.socket.sendall(b"x" * 1000)

    def test_a_refusal_reaches_a_client_that_is_still_sending(self):
        self.assert_only_response(request(self.put, body="x" * 4_000_000), 413)

    def test_a_slow_reader_gets_all_of_the_last_response(self):
        for key in range(150):
            path = f"names/{self.registry}/{key}?session={self.session}"
            self.ok("PUT", path, "x" * 65_000)
        values = f"GET /v1/names/{self.registry}?output=value"
        stream = self.send(request(values, "Connection: close"))
        stream.peek()
        time.sleep(2.5)  # longer than a node lingers once everything is sent
        self.assertEqual(len(read_response(stream).body), 150 * 65_001)

    def test_a_request_may_be_unfinished_behind_long_responses(self):
        """The node pauses for the reader, and must not time out when it resumes."""
        text = request("GET /v1/registries") + request("GET /v1/openapi.json") * 2
        stream = self.send(text + "GET /livez HTTP/1.1\r\n")
        self.assertEqual([read_response(stream).status for _ in range(3)], [200] * 3)
        time.sleep(0.1)  # longer than that pause
        self.socket.sendall(b"Host: localhost\r\n\r\n")
        self.assertEqual(read_response(stream).body, b"ok\n")

    def test_closed_connections_give_their_places_back(self):
        series = 'connections{listener="http"}'
        for text in ("", "GET /unfin", request(f"GET /v1/{self.name}")) * 10:
            self.send(text).close()
            self.socket.close()
        until(lambda: self.cluster.metrics("1")[series] <= 1)


class ContentTest(ProtocolCase):
    CHUNKS = "1\r\nv\r\n0\r\n\r\n"

    def test_a_body_with_an_unknown_length_is_not_run_as_a_request(self):
        for coding in ("gzip", "chunked, gzip", "identity", ""):
            with self.subTest(coding):
                header = f"Transfer-Encoding: {coding}"
                text = request(self.put, header, body=request("GET /livez"))
                self.assert_only_response(text, 400)
        self.assertEqual(self.holders(), [])

    def test_other_transfer_codings_are_not_implemented(self):
        for codings in (["gzip, chunked"], ["gzip", "chunked"]):
            headers = [f"Transfer-Encoding: {one}" for one in codings]
            text = request(self.put, *headers, body=self.CHUNKS)
            self.assert_only_response(text, 501)
        self.assertEqual(self.holders(), [])

    def test_ambiguous_framing_is_refused(self):
        chunked = request(self.put, "Transfer-Encoding: chunked", body=self.CHUNKS)
        self.assert_only_response(chunked.replace("HTTP/1.1", "HTTP/1.0"), 400)
        for coding in ("chunked", "gzip"):
            both = (f"Transfer-Encoding: {coding}", "Content-Length: 1")
            self.assert_only_response(request(self.put, *both, body="v"), 400)
        self.assertEqual(self.holders(), [])
        self.assertEqual(self.exchange(chunked).status, 200)

    def test_headers_that_cannot_be_honoured_prevent_the_write(self):
        for header, status in (
            ("Content-Encoding: gzip", 415),
            ("Content-Range: bytes 0-0/2", 400),
            ('If-Match: "7"', 412),
            ("If-Match: *", 400),
            ("If-None-Match: *", 400),
        ):
            with self.subTest(header):
                response = self.exchange(request(self.put, header, body="v"))
                self.assertEqual(response.status, status)
                accepted = "identity" if status == 415 else None
                self.assertEqual(response.headers["Accept-Encoding"], accepted)
                self.assertEqual(self.holders(), [])

    def test_a_request_for_another_cluster_has_no_effect(self):
        own = self.exchange(request("GET /v1/registries")).headers
        names = ("Raregistry-Cluster", "Raregistry-Founding")
        for name in names:
            self.assertNotEqual(int(own[name], 16), 0)
            other = f"{name}: {int(own[name], 16) ^ 1:016x}"
            for line in (
                self.put,
                f"PUT /v1/{self.name}?hold",
                f"PUT /v1/sessions/{self.session}",
                f"DELETE /v1/sessions/{self.session}",
                f"GET /v1/changes/{self.registry}?output=stream",
                f"POST /v1/calls/{self.registry}/k",
                f"POST /v1/calls/{self.registry}/k?method=get&output=stream",
            ):
                with self.subTest(name=name, line=line):
                    response = self.exchange(request(line, other))
                    self.assertEqual(response.status, 412)
                    self.assertEqual(response.headers[name], own[name])
        self.assertEqual(self.holders(), [])
        expected = [f"{name}: {own[name]}" for name in names]
        response = self.exchange(request(self.put, *expected, body="v"))
        self.assertEqual(response.status, 200)

    def test_if_match_protects_against_delete_and_post(self):
        harmless = ("Content-Encoding: identity", 'If-None-Match: "7"')
        written = self.exchange(request(self.put, *harmless, body="v"))
        self.assertEqual(written.status, 200)
        for line in (f"DELETE /v1/{self.name}?force", f"POST /v1/{self.name}"):
            response = self.exchange(request(line, 'If-Match: "7"', body="w"))
            self.assertEqual(response.status, 412)
        self.assertEqual(self.holders()[0]["value"], "v")


class RequestLineTest(ProtocolCase):
    def test_head_of_a_stream_has_no_body(self):
        head = request(f"HEAD /v1/changes/{self.registry}?output=stream")
        stream = self.send(head + request("GET /livez"))
        response = read_response(stream, has_body=False)
        self.assertEqual(response.headers["Content-Type"], "text/event-stream")
        self.assertIsNone(response.headers["Content-Length"])
        self.assertEqual(read_response(stream).body, b"ok\n")

    def test_the_refusal_of_head_has_no_body(self):
        stream = self.send(request("HEAD /v1/status", "Content-Length: 70000"))
        self.assertEqual(read_response(stream, has_body=False).status, 413)
        self.assertEqual(stream.read(), b"")

    def test_an_absolute_url_replaces_host(self):
        for url, status in (
            ("http://registry.example.com:80/v1/registries", 200),
            ("http://unknown.example.com/v1/registries", 421),
            ("http://user@localhost/v1/registries", 400),
            ("http:///v1/registries", 400),
        ):
            self.assertEqual(self.exchange(request(f"GET {url}")).status, status, url)

    def test_options_of_the_server(self):
        response = self.exchange(request("OPTIONS *"))
        self.assertEqual((response.status, response.body), (200, b""))
        self.assertIn("PUT", response.headers["Allow"])
        self.assertEqual(self.exchange(request("GET *")).status, 400)

    def test_every_response_has_a_date(self):
        for text in (
            request("GET /livez"),
            request("GET /nothing"),
            request(f"GET /v1/changes/{self.registry}?output=stream"),
            request(f"PUT /v1/{self.name}?hold"),
            "no request\r\n\r\n",
        ):
            before = int(time.time())
            header = self.exchange(text).headers["Date"]
            date = email.utils.parsedate_to_datetime(header)
            self.assertTrue(before - 1 <= date.timestamp() <= time.time(), text)

    def test_http_1_1_needs_one_valid_host(self):
        for hosts in ("", "Host: localhost\r\n" * 2, "Host: local host\r\n"):
            self.assert_only_response(f"GET /v1/status HTTP/1.1\r\n{hosts}\r\n", 400)
        self.assertEqual(self.exchange("GET /v1/status HTTP/1.0\r\n\r\n").status, 200)

    def test_empty_lines_before_a_request_are_ignored(self):
        stream = self.send(f"\r\n{request(self.put, body='v')}\r\n")
        self.assertEqual(read_response(stream).status, 200)
        self.socket.sendall(request("GET /livez").encode())
        self.assertEqual(read_response(stream).status, 200)

    def test_accept_is_a_list(self):
        line = f"GET /v1/changes/{self.registry}?after=1&wait=1ms"
        for accepted, streams in (
            (["application/json, text/event-stream"], True),
            (["application/json", "Text/Event-Stream"], True),
            (["text/event-stream;q=0, application/json"], False),
            (["*/*"], False),
        ):
            response = self.exchange(request(line, *(f"Accept: {a}" for a in accepted)))
            is_stream = response.headers["Content-Type"] == "text/event-stream"
            self.assertEqual(is_stream, streams, accepted)

    def test_what_a_node_says_about_itself_can_only_be_read(self):
        for path in ("/v1/status", "/readyz", "/metrics", "/errors/not_found"):
            for method in ("DELETE", "PUT", "POST"):
                response = self.exchange(request(f"{method} {path}"))
                self.assertEqual(response.status, 405, (method, path))
                self.assertIn("GET, HEAD", response.headers["Allow"])

    def test_a_wrong_method_gets_the_allowed_methods(self):
        for line, allowed in (
            ("GET /v1/calls/r/k", "POST"),
            ("POST /v1/records/r/k", "GET, HEAD, PUT, DELETE"),
            ("POST /v1/history/r", "GET, HEAD"),
            ("PUT /v1/messages/r/k", "GET, HEAD, POST, DELETE"),
            ("POST /v1/records?registry=r&key=k", "GET, HEAD, PUT, DELETE"),
            ("GET /v1/sessions/a-session", "PUT, DELETE"),
            ("PATCH /v1/names/r/k", "GET, HEAD, PUT, POST, DELETE"),
        ):
            response = self.exchange(request(line))
            self.assertEqual(response.status, 405, line)
            self.assertEqual(response.headers["Allow"], allowed, line)

    def test_the_root_leads_to_the_status_page(self):
        response = self.exchange(request("GET /"))
        self.assertEqual((response.status, response.headers["Location"]), (302, "ui"))

    def test_the_health_checks_of_load_balancers_pass(self):
        for method in ("GET", "OPTIONS"):
            self.assert_only_response(f"{method} /livez HTTP/1.0\r\n\r\n", 200)
            no_host = self.exchange(f"{method} /livez HTTP/1.1\r\n\r\n")
            self.assertEqual(no_host.status, 200)


class Http10Test(ProtocolCase):
    def test_a_hold_has_no_chunks_and_ends_with_a_reset(self):
        stream = self.send(f"PUT /v1/{self.name}?hold&ttl=3s HTTP/1.0\r\n\r\n")
        self.assertIsNone(read_response(stream).headers["Transfer-Encoding"])
        self.assertTrue(json.loads(stream.readline())["held"])
        self.ok("DELETE", f"{self.name}?force")
        self.assertRaises(ConnectionResetError, stream.read)

    def test_curl_fails_when_its_hold_ends(self):
        url = f"http://localhost:{self.cluster.http['1']}/v1/{self.name}?hold&ttl=3s"
        for version, exit_code in (("--http1.0", 56), ("--http1.1", 18)):
            command = ["curl", "-sN", "--noproxy", "*", version, "-XPUT", "-dv", url]
            with subprocess.Popen(command, stdout=subprocess.PIPE) as curl:
                self.assertTrue(json.loads(curl.stdout.readline())["held"])
                self.ok("DELETE", f"{self.name}?force")
                self.assertEqual(curl.wait(), exit_code)

    def test_only_http_1_1_gets_100_continue(self):
        for version, first in (("1.0", 200), ("1.1", 100)):
            head = request(self.put, "Expect: 100-continue", "Content-Length: 1")
            stream = self.send(head.replace("HTTP/1.1", f"HTTP/{version}"))
            slow = self.socket
            self.ok("GET", "registries")  # the node has read the head by now
            slow.sendall(b"v")
            self.assertEqual(read_response(stream).status, first)


if __name__ == "__main__":
    main()
