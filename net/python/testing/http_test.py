"""The reader of HTTP responses, the classification of outcomes, and endpoints."""

import unittest

from raregistry import Denied, OutcomeUnknown, Unavailable
from raregistry._endpoints import Credentials, Endpoint, parse_endpoints
from raregistry._http import ProtocolError, ResponseReader, encode_request
from raregistry._requests import ClusterIds, Exchange, Request, Response, classify
from raregistry._requests import other_cluster
from raregistry._subscriptions import EventReader
from raregistry._tasks import Signal

GET = Request("GET", "/v1/names", expects="registrations")
PUT = Request("PUT", "/v1/names", expects="registration")
OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: Chunked\r\n\r\n"


def read(message, size, request=GET):
    reader, responses = ResponseReader(request), []
    for start in range(0, len(message), size):
        responses.append(reader.feed(message[start : start + size]))
    if not reader.finished and not request.stream:
        responses.append(reader.feed(b""))
    return [one for one in responses if one], reader.reusable


class ReaderTest(unittest.TestCase):
    def test_every_framing_in_pieces_of_every_size(self):
        sized = b"Content-Length: 3\r\n\r\nabc"
        for message, reusable in (
            (OK + sized, True),
            (b"HTTP/1.1 100 Continue\r\n\r\n" + OK + sized, True),
            (OK + b"Connection: Close\r\n" + sized, False),
            (b"HTTP/1.0 200\r\n" + sized, False),
            (CHUNKED + b"1;x=y\r\na\r\n2\r\nbc\r\n0\r\nTrailer: 1\r\n\r\n", True),
            (OK + b"\r\nabc", False),
        ):
            for size in range(1, len(message) + 1):
                expected = ([Response(200, b"abc")], reusable)
                self.assertEqual(read(message, size), expected, (message, size))

    def test_a_stream_responds_once_with_its_first_line(self):
        message = CHUNKED + b"3\r\n{}\n\r\n" + b"1\r\n\n\r\n" * 3
        responses, _ = read(message, 1, Request("PUT", "/", stream=True))
        self.assertEqual(responses, [Response(200, b"{}\n")])

    def test_events_in_pieces_of_every_size(self):
        request = Request("POST", "/", stream=True, events=True)
        body = b"retry: 5\n\ndata:  a\ndata: \n\n: none\nevent: end\ndata: \n\ndata: x"
        chunk = b"%x\r\n%s\r\n" % (len(body), body)
        for message in (OK + b"\r\n" + body, CHUNKED + chunk):
            for size in range(1, len(message) + 1):
                reader = EventReader()
                parts, _ = read(message, size, request)
                events = [one for part in parts for one in reader.feed(part.body)]
                self.assertEqual(events, [(b"", b" a\n"), (b"end", b"")], size)

    def test_incomplete_or_foreign_responses(self):
        whole = CHUNKED + b"3\r\nabc\r\n0\r\n\r\n"
        for message in [whole[:size] for size in range(len(whole))] + [
            b"SSH-2.0-OpenSSH\r\n",
            OK + b"Content-Length: -1\r\n\r\n",
            CHUNKED + b"zz\r\n",
            CHUNKED + b"1\r\nabc\r\n0\r\n\r\n",
            OK + b"a: b\r\n" * 1000 + b"\r\n",
        ]:
            self.assertRaises(ProtocolError, read, message, 7)

    def test_cluster_ids(self):
        ids = ClusterIds(0xC1, 0xF1)
        headers = (
            b"Raregistry-Cluster: 00000000000000c1\r\n"
            b"Raregistry-Founding: 00000000000000f1\r\n\r\n"
        )
        self.assertTrue(encode_request(GET, "h:1", "", "", ids).endswith(headers))
        self.assertEqual(read(OK + headers, 7)[0], [Response(200, b"", ids=ids)])
        self.assertRaises(ProtocolError, read, OK + headers.replace(b"c1", b"x"), 7)

    def test_names_cannot_change_the_request(self):
        request = Request("GET", "/v1/a b\r\n", {"key": "é&\r\n\udcff"})
        self.assertEqual(
            encode_request(request, "h:1", "/p", ""),
            b"GET /p/v1/a%20b%0D%0A?key=%C3%A9%26%0D%0A%FF HTTP/1.1\r\n"
            b"Host: h:1\r\n\r\n",
        )

    def test_the_source_has_no_zone(self):
        for host, text in (("10.0.0.1", b"10.0.0.1"), ("fe80::1%eth0", b"[fe80::1]")):
            message = encode_request(PUT, "h:1", "", "", source=(host, 9))
            self.assertIn(b"\r\nRaregistry-Source: %s:9\r\n" % text, message)


class OutcomeTest(unittest.TestCase):
    def outcome(self, request, result, sent=True):
        exchange = Exchange(0, request, 0, Signal())
        exchange.sent, exchange.result = sent, result
        return type(classify(exchange, "node"))

    def test_only_a_refusal_by_another_cluster_had_no_effect(self):
        for status, error in ((412, Unavailable), (200, OutcomeUnknown)):
            exchange = Exchange(0, Request("POST", "/"), 0, Signal())
            exchange.expected = ClusterIds(1, 1)
            exchange.on_response(Response(status, b"{}", ids=ClusterIds(2, 2)))
            self.assertIs(type(other_cluster(exchange, exchange.result, "a")), error)

    def test_the_advice_depends_on_the_id_that_differs(self):
        for cluster, advice in ((1, "recreated or restored"), (2, "restart this")):
            exchange = Exchange(0, GET, 0, Signal())
            exchange.expected = ClusterIds(1, 1)
            response = Response(412, b"{}", ids=ClusterIds(cluster, 2))
            self.assertIn(advice, str(other_cluster(exchange, response, "a")))

    def test_only_a_sent_write_is_unknown(self):
        for result in (
            Unavailable("reset"),
            Response(503, b"<html>"),
            Response(504, b'{"error": "a gateway"}'),
            Response(200, b"{}"),
            Response(200, b"[]"),
        ):
            self.assertIs(self.outcome(PUT, result), OutcomeUnknown)
            self.assertIs(self.outcome(GET, result), Unavailable)
        self.assertIs(self.outcome(PUT, Unavailable("refused"), False), Unavailable)
        refusal = b'{"error": "unavailable", "detail": "", "title": ""}'
        self.assertIs(self.outcome(PUT, Response(503, refusal)), Unavailable)
        proxied = Response(503, refusal, proxied=True)
        self.assertIs(self.outcome(PUT, proxied), OutcomeUnknown)
        self.assertIs(self.outcome(GET, proxied), Unavailable)


class EndpointTest(unittest.TestCase):
    def test_forms(self):
        self.assertEqual(
            parse_endpoints('"a:1, https://b/x/ ,http://[::1]:2/v1,"', False),
            [
                Endpoint(False, "a", 1, ""),
                Endpoint(True, "b", 7280, "/x"),
                Endpoint(False, "::1", 2, ""),
            ],
        )
        for text in (" ", "ftp://a", "a:port", "http://"):
            self.assertRaises(ValueError, parse_endpoints, text, False)

    def test_a_secret_needs_a_private_connection(self):
        credentials, plain = Credentials("", "s"), Endpoint(False, "a", 1, "")
        self.assertEqual(credentials.secret(plain, local=True), "s")
        self.assertEqual(credentials.secret(Endpoint(True, "a", 1, ""), False), "s")
        self.assertRaises(Denied, credentials.secret, plain, local=False)
        self.assertRaises(Denied, Credentials("", "s\r\nX: y").secret, plain, True)


if __name__ == "__main__":
    unittest.main()
