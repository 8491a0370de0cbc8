"""Calls durable actors from Python while the nodes that relay the calls fail.

Arguments: registryd, registryctl and actor_app. The variables WRITES and KILLS set the
size of the run.
"""

import asyncio
import concurrent.futures
import os
import signal
import subprocess
import sys
import threading

import raregistry
import raregistry.aio
from http_case import HttpCase, main
from cluster import TIMEOUT, freeze, until

WRITES = int(os.environ.get("WRITES", 400))
KILLS = int(os.environ.get("KILLS", 2))
CALLERS = 8  # half are threads, and half are asyncio tasks


class RelayTest(HttpCase):
    CONFIGURATION = "sessions_per_account = 64\n"

    def setUp(self) -> None:
        self.await_version()
        self.host = self.enterContext(
            subprocess.Popen(
                [sys.argv[3], "host"],
                env={"RAREGISTRY_ENDPOINTS": self.cluster.endpoints},
                stdin=subprocess.PIPE,
            )
        )
        self.ok("GET", "names/rooms.hosts/host?wait=50s")
        self.addresses = [f"localhost:{port}" for port in self.cluster.http.values()]
        client = raregistry.Client(self.addresses, timeout=TIMEOUT)
        self.rooms = self.enterContext(client).unique("rooms")

    def test_every_write_is_applied_once_although_nodes_are_killed(self) -> None:
        each = WRITES // CALLERS
        progress = threading.Semaphore(0)

        def write(key: str) -> None:
            for count in range(1, each + 1):
                self.assertEqual(len(self.rooms.call(key, "x", method="append")), count)
                progress.release()

        async def write_async(rooms: raregistry.aio.Registry, key: str) -> None:
            for count in range(1, each + 1):
                state = await rooms.call(key, "x", method="append")
                self.assertEqual(len(state), count)
                progress.release()

        async def run_tasks() -> None:
            async with raregistry.aio.Client(self.addresses, timeout=TIMEOUT) as one:
                rooms = one.unique("rooms")
                await asyncio.gather(*(write_async(rooms, key) for key in keys[1::2]))

        keys = [f"room-{n}" for n in range(CALLERS)]
        with concurrent.futures.ThreadPoolExecutor(CALLERS) as pool:
            callers = [pool.submit(write, key) for key in keys[::2]]
            callers.append(pool.submit(asyncio.run, run_tasks()))
            for kill in range(KILLS):
                share = range(WRITES // (KILLS + 1))
                if not all(progress.acquire(timeout=TIMEOUT) for _ in share):
                    break
                node = "123"[kill % 3]  # the clients move on in this order
                self.cluster.end(node)
                self.cluster.start(node, sys.argv[1])
            for caller in callers:
                caller.result()
        totals = [len(self.rooms.call(key, method="history")) for key in keys]
        self.assertEqual(totals, [each] * CALLERS)
        print(f"{sum(totals)} writes, {KILLS} kills, no unknown outcome")

    def test_a_caller_needs_no_session_of_its_own(self) -> None:
        for number in range(64):
            session = f"sessions/filling-{number}"
            if self.cluster.ask("PUT", f"{session}?ttl=10m")[0] == 200:
                self.addCleanup(self.ok, "DELETE", session)
        self.refused(507, "no_space", "PUT", "sessions/one-more?ttl=10m")
        self.assertEqual(self.rooms.call("full", "x", method="append"), "x")

    def test_a_refusal_by_the_handler_is_marked(self) -> None:
        with self.assertRaises(raregistry.Refused) as refused:
            self.rooms.call("k", method="throw")
        self.assertEqual(refused.exception.detail, "thrown on request")
        self.assertEqual(refused.exception.refusal_code, "")
        with self.assertRaises(raregistry.Refused) as refused:
            self.rooms.call("k", method="refuse")
        self.assertEqual(refused.exception.refusal_code, "sold_out")
        self.assertEqual(refused.exception.refusal_text, "no seat is left")
        coded = self.refused(400, "invalid", "POST", "calls/rooms/k?method=refuse")
        self.assertEqual(coded["refusal_code"], "sold_out")
        self.assertEqual(coded["refusal_text"], "no seat is left")
        unknown = self.refused(400, "invalid", "POST", "calls/rooms/k?method=unknown")
        self.assertNotIn("from_handler", unknown)

    def test_a_stopping_node_finishes_its_calls_and_refuses_others(self) -> None:
        path = "calls/rooms/stop?method=append&timeout=50s"
        self.assertEqual(self.ok("POST", path, "1"), 1)
        freeze(self.host)
        self.addCleanup(self.host.send_signal, signal.SIGCONT)
        running = self.start("POST", path, "2")
        self.ok("GET", "registries")  # the node has now read the call
        node = self.cluster.nodes["1"]
        node.process.terminate()
        until(lambda: self.cluster.ask("POST", "calls/first/k")[0] == 503)
        self.host.send_signal(signal.SIGCONT)
        self.assertEqual(self.finish(running), (200, 12))
        self.assertEqual(node.process.wait(), 0)
        self.cluster.end("1")
        self.cluster.start("1", sys.argv[1])


if __name__ == "__main__":
    main()
