"""The sockets, the thread and the two APIs, against a scripted node on this machine."""

import asyncio
import contextlib
import dataclasses
import http.server
import json
import logging.handlers
import math
import os
import queue
import select
import socket
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.parse
from unittest import mock

import raregistry.aio
from raregistry import OutcomeUnknown, _core, _log, _network
from raregistry._endpoints import Credentials, parse_endpoints
from raregistry._requests import Abort, Exchange, Request, Send
from raregistry._tasks import Signal

PATIENCE = 30
HOLDER = {"value": "v", "revision": 1, "modified": 1, "session": 7, "process": 1}
# This response is a success for every request of the tests.
SUCCESS = {
    "session": 7,
    "ttl_ms": 600_000,
    "registration": HOLDER,
    "registrations": [{"key": "k", "registration": HOLDER}],
    "records": [{"key": "k", "value": "v", "modified": 1}],
    "revision": 1,
    "next": None,
    "removed": 1,
    "count": 3,
}
HANG_UP = None


def refusal(error, detail="", title=""):
    return {"error": error, "detail": detail, "title": title}


def after_the_lease():
    """Only the application's threads see the time pass, as just after a pause."""
    return mock.patch.object(_core, "now", lambda: math.inf)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def respond(self):
        node = self.server
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        node.links.add(self.connection)
        node.requests.append(dict(urllib.parse.parse_qsl(self.path.partition("?")[2])))
        fields = node.script.pop(0) if node.script else SUCCESS
        self.close_connection = fields is HANG_UP
        if fields is not HANG_UP:
            status, body = 400 if "error" in fields else 200, json.dumps(fields)
            head = f"HTTP/1.1 {status}\r\nContent-Length: {len(body)}\r\n\r\n"
            self.wfile.write((head + body).encode())

    do_GET = do_PUT = do_POST = do_DELETE = respond


class Node(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.links, self.requests, self.script = set(), [], []
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()


class NodeTest(unittest.TestCase):
    def setUp(self):
        self.node = Node()
        self.addCleanup(self.node.server_close)
        self.addCleanup(self.node.shutdown)
        self.address = f"127.0.0.1:{self.node.server_port}"

    def names(self, timeout=PATIENCE):
        client = raregistry.Client(self.address, timeout=timeout, lease=600)
        self.addCleanup(client.close)
        return client.unique("r")

    def sent(self, parameter):
        return [request.get(parameter) for request in self.node.requests]


class ReuseTest(NodeTest):
    def setUp(self):
        super().setUp()
        endpoints = parse_endpoints(self.address, False)
        self.network = _network.Network(endpoints, Credentials("", None))
        self.addCleanup(self.network.close)

    def call(self, now, count=1):
        """Returns the number of connections that the node has seen."""
        request = Request("POST", "/v1/calls", repeatable=False)
        exchanges = [Exchange(0, request, now, Signal()) for _ in range(count)]
        self.network.perform([Send(one) for one in exchanges], now)
        while any(one.open for one in exchanges):
            self.network.poll(PATIENCE)
        self.assertEqual({one.result.status for one in exchanges}, {200})
        return len(self.node.links)

    def test_a_call_reuses_only_a_fresh_connection(self):
        self.assertEqual([self.call(now) for now in (0, 0.9, 1.8, 5)], [1, 1, 1, 2])

    def test_the_progress_of_large_bodies_is_reported(self):
        self.node.script.append({"filler": "x" * 200_000})
        exchange = Exchange(0, Request("PUT", "/", body=bytes(300_000)), 0, Signal())
        self.network.perform([Send(exchange)], 0)
        missing = set()
        while exchange.open:
            self.network.poll(PATIENCE)
            missing.add(exchange.missing)
        self.assertGreater(len(missing), 2)
        total = 300_000 + len(exchange.result.body)
        self.assertEqual(exchange.arrivals, {exchange: total})

    def test_bursts_share_their_connections(self):
        self.assertEqual([self.call(0, 100), self.call(0.5, 100)], [100, 100])
        self.network.perform([], 5)
        self.assertEqual(len(self.network._connections), _network._IDLE_MAX)

    def test_an_abort_resets_the_connection_unless_it_is_orderly(self):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        endpoints = parse_endpoints(f"127.0.0.1:{listener.getsockname()[1]}", False)
        network = _network.Network(endpoints, Credentials("", None))
        self.addCleanup(network.close)
        for orderly in (False, True):
            exchange = Exchange(0, Request("PUT", "/", stream=True), 0, Signal())
            network.perform([Send(exchange)], 0)
            while not exchange.sent:
                network.poll(PATIENCE)
            with listener.accept()[0] as link:
                self.assertTrue(link.recv(4096).endswith(b"\r\n\r\n"))
                network.perform([Abort(exchange, orderly)], 0)
                if orderly:
                    self.assertEqual(link.recv(1), b"")
                else:
                    self.assertRaises(ConnectionResetError, link.recv, 1)

    def test_a_call_avoids_a_closed_connection(self):
        self.call(0)
        next(iter(self.node.links)).shutdown(socket.SHUT_RDWR)
        select.select([one.socket for one in self.network._connections], [], [])
        self.assertEqual(self.call(0), 2)

    def test_a_call_is_not_repeated_when_a_reused_connection_breaks(self):
        names, self.node.script = self.names(), [SUCCESS, HANG_UP]
        with mock.patch.object(_network, "_FRESH_SECONDS", math.inf):
            names.call("first")
            self.assertRaises(OutcomeUnknown, names.call, "second")
        self.assertEqual(self.sent("key"), ["first", "second"])
        self.assertEqual(len(self.node.links), 1)


class ApiTest(NodeTest):
    def test_a_server_call_passes_the_timeout(self):
        for timeout in (30, math.inf):
            self.names(timeout).call("k")
        self.assertEqual(self.sent("timeout"), ["30000ms", "60000ms"])

    def test_records_before_the_registry_exists(self):
        self.node.script = [refusal("not_found", "registry")] * 2
        self.assertEqual(self.names().load("k").value, b"")
        self.names().save("k", "v")
        self.assertEqual(self.sent("kind"), [None, None, "unique", None])
        self.node.script = [refusal("not_found", "registry")] * 2
        self.assertEqual(list(self.names().records()), [])
        self.names().save("k", b"")
        self.assertEqual(self.sent("kind")[4:], [None, None])

    def test_a_mock_of_the_asyncio_registry_has_awaitable_listings(self):
        registry = mock.create_autospec(raregistry.aio.Registry, instance=True)
        self.assertIsInstance(registry.list, mock.AsyncMock)
        self.assertIsInstance(registry.records, mock.AsyncMock)

    def test_a_block_that_outlasts_its_lease_raises_and_logs_a_warning(self):
        records, logger = queue.Queue(), logging.getLogger("raregistry")
        handlers = [logging.handlers.QueueHandler(records)]
        with mock.patch.object(logger, "handlers", handlers):
            self.names().lock("kept").release()
            with self.assertRaises(raregistry.Lost), contextlib.ExitStack() as later:
                with self.names().locked("k"):
                    later.enter_context(after_the_lease())
            self.assertIn("'r/k' was lost", records.get(timeout=PATIENCE).message)

    def test_the_token_needs_no_new_node_and_is_no_field(self):
        self.node.script.append({"registrations": [dict(HOLDER, modified=2)]})
        found = self.names().lookup("k")
        self.assertEqual((found.token, found.modified), (1, 2))
        self.assertEqual(found, raregistry.Registration("k", "v", 7, 1, 2))
        fields = ("k", "v", 7, 1, 2, 1, None, "", "")
        self.assertEqual(dataclasses.astuple(found), fields)
        self.assertNotIn("token", repr(found))

    @mock.patch.object(_log, "warn")
    def test_a_seen_loss_or_another_exception_keeps_a_block_from_raising(self, _):
        names = self.names()
        with contextlib.ExitStack() as later, names.locked("k") as lock:
            later.enter_context(after_the_lease())
            self.assertFalse(lock)
        with self.assertRaises(KeyError), contextlib.ExitStack() as later:
            with names.locked("k"):
                later.enter_context(after_the_lease())
                raise KeyError

    @mock.patch.object(_log, "warn")
    def test_a_lost_or_released_lock_cannot_be_entered(self, _):
        names = self.names()
        with names.lock("released") as released:
            released.release()
        self.assertRaises(raregistry.Lost, released.__enter__)
        lost = names.lock("lost")
        with after_the_lease():
            self.assertRaises(raregistry.Lost, lost.__enter__)
        self.assertFalse(lost)

    def test_an_unknown_name_release_logs_a_warning(self):
        for value, warnings in (("early", 0), ("Early", 1)):
            with mock.patch.dict(os.environ, {"RAREGISTRY_NAME_RELEASE": value}):
                with mock.patch.object(_log, "warn") as warn:
                    self.names()
            self.assertEqual(warn.call_count, warnings, value)

    def test_only_a_misspelled_variable_logs_a_warning(self):
        wrong = {"TSL": "TLS", "SECRETFILE": "SECRET_FILE", "http": "HTTP"}
        wrong["MTLS"] = "MUTUAL_TLS"
        others = "ENDPOINTS CLUSTER HTTP_LISTEN HTTP_NAMES CLIENT_TLS PEER_TLS TOKEN"
        others += " NODE_PLAINTEXT HELD SEEDS PLANTED PORT HTTP_PORT SERVICE_HOST"
        others += " SECRET_FILE_PORT MACHINE PROGRAM"
        for name in (*wrong, *others.split()):
            with mock.patch.dict(os.environ, {f"RAREGISTRY_{name}": "private"}):
                with mock.patch.object(_log, "warn") as warn:
                    self.names()
                    self.names()
            texts = [call.args[0] for call in warn.call_args_list]
            hints = [text.partition("did you mean RAREGISTRY_")[2] for text in texts]
            self.assertEqual(hints, [f"{wrong[name]}?"] if name in wrong else [], name)
            self.assertNotIn("private", "".join(texts))

    def test_only_asyncio_may_test_a_name_that_is_not_acquired(self):
        holding = raregistry.aio.Client().unique("r").hold("k")
        self.assertRaises(TypeError, bool, holding)
        self.assertTrue(eval("bool(it)", {"__name__": "asyncio.tasks", "it": holding}))

    def test_an_endless_secret_or_ca_file_is_refused(self):
        endpoint = parse_endpoints("localhost", False)[0]
        with mock.patch.dict(os.environ, RAREGISTRY_SECRET_FILE="/dev/zero"):
            with self.assertRaises(raregistry.Denied):
                Credentials("", None).secret(endpoint, True)
        with tempfile.TemporaryDirectory() as directory:
            with open(f"{directory}/ca.crt", "wb") as file:
                file.truncate(1 << 40)
            self.assertRaisesRegex(OSError, "too large", Credentials, directory, None)

    def test_warnings_share_a_thread_and_wait_for_no_handler(self):
        records, texts = queue.Queue(), [str(number) for number in range(100)]
        handler = logging.handlers.QueueHandler(records)
        with mock.patch.object(logging.getLogger("raregistry"), "handlers", [handler]):
            with handler.lock:
                for text in texts:
                    _log.warn(text)
            logged = [records.get(timeout=PATIENCE) for _ in texts]
        self.assertEqual([one.message for one in logged], texts)
        self.assertEqual(len({one.thread for one in logged}), 1)

    def test_a_callback_that_retries_after_close_makes_an_ordinary_call(self):
        async def main():
            client = raregistry.aio.Client(self.address, timeout=PATIENCE, lease=600)
            names, retries = client.unique("r"), asyncio.Queue()
            async with client:
                await names.lock("k")
                waiter = asyncio.create_task(names.lock("k"))
                waiter.add_done_callback(
                    lambda _: retries.put_nowait(asyncio.create_task(names.count()))
                )
                await asyncio.sleep(0)
            async with client:
                self.assertEqual(await (await retries.get()), 3)
            self.assertEqual(waiter.exception().name, "closed")

        asyncio.run(main())

    def test_asyncio_forms(self):
        async def check(names):
            for listing in (names.list, names.records):
                items = tuple([item async for item in listing()])
                self.assertEqual([item.key for item in items], ["k"])
                self.assertEqual(await listing(), items)
                self.assertEqual(await asyncio.create_task(listing()), items)
            shared = names.lock("k")
            tasks = [asyncio.create_task(shared) for _ in range(4)]
            tasks[1].cancel()  # before it starts
            first = await tasks[0]
            tasks[2].cancel()  # while it waits
            await first.release()
            self.assertTrue(await tasks[3])
            self.assertTrue(tasks[1].cancelled() and tasks[2].cancelled())

        async def main():
            client = raregistry.aio.Client(self.address, timeout=PATIENCE, lease=600)
            async with client:
                await check(client.unique("r"))

        asyncio.run(main())


WORKER = """
import select, sys, raregistry
class Worker:
    names = raregistry.Client(sys.argv[1], timeout=30).unique("r")
    def __del__(self):
        for method in (self.names.count, self.names.lock):
            try:
                print(method("k"))
            except raregistry.Unavailable:
                print("unavailable")
worker = Worker()
"""


class NoThreadTest(NodeTest):
    def output(self, source):
        address = f"localhost:{self.node.server_port}"  # the resolver has a thread too
        command = [sys.executable, "-Buc", WORKER + source, address]
        return subprocess.check_output(command, text=True, timeout=PATIENCE).split()

    def test_calls_in_a_finalizer_at_exit(self):
        for source in ("", "worker.names.count()"):
            self.assertEqual(self.output(source), ["3", "unavailable"])

    def test_a_finalizer_does_not_wait_for_a_stopped_thread(self):
        source = "import threading; take = raregistry._network.SOCKETS_LOCK.acquire\n"
        source += "threading.Thread(target=take).start()"
        self.assertEqual(self.output(source), ["unavailable"] * 2)

    def test_a_thread_that_fails_at_its_start(self):
        source = "del select.poll, worker"
        self.assertEqual(self.output(source), ["unavailable"] * 2)


if __name__ == "__main__":
    unittest.main()
