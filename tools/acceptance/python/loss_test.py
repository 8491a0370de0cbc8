"""A block never runs without its lock, a name outlasts an outage, and a holder learns
of its loss."""

from __future__ import annotations

import asyncio
import os
import pathlib
import subprocess
import sys
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import skip
import raregistry
import raregistry.aio
from cluster import TIMEOUT, until
from proxy import Proxy
from support import EARLY_RELEASE, ClusterTest, endpoints_of, start_cluster

LEASE = 6  # for the tests that wait for its end
UNDER_GEVENT = """
from gevent import monkey
blocking_sleep = __import__("time").sleep
monkey.patch_all()
import gevent, os, sys, raregistry
client = raregistry.Client(lease=int(os.environ["LEASE"]), timeout=60)
names = client.unique(sys.argv[1])
"""


class LossTest(ClusterTest):
    def setUp(self) -> None:
        patch = mock.patch("raregistry._log.warn")
        self.warn = patch.start()
        self.addCleanup(patch.stop)

    def remove(self, key: str) -> None:
        self.cluster.ctl("unregister", self.registry, key, "--force")

    def aio_client(self, endpoints: str = "") -> raregistry.aio.Client:
        endpoints = endpoints or self.endpoints
        return raregistry.aio.Client(endpoints, lease=10 * TIMEOUT, timeout=TIMEOUT)

    def breakable_proxy(self) -> tuple[Proxy, threading.Event]:
        """While the event is clear, the proxy delivers no requests."""
        works = threading.Event()
        works.set()
        return self.proxy(lambda data: data if works.is_set() else b""), works

    def warnings(self) -> str:
        return "\n".join(call.args[0] for call in self.warn.call_args_list)

    # Blocks.

    def test_a_lock_that_timed_out_cannot_be_entered(self) -> None:
        self.names().hold("job", "theirs")
        with self.assertRaises(raregistry.LockTimeout) as late:
            with self.names().lock("job", timeout=0.1):
                self.fail("the block ran without the lock")
        self.assertEqual(late.exception.holder, self.names().lookup("job"))

    def test_leaving_reports_a_loss_that_the_client_had_not_noticed(self) -> None:
        names = self.names()
        with self.assertRaises(raregistry.Lost), names.locked("job"):
            self.remove("job")
        with self.assertRaises(raregistry.Lost), names.locked("job"):
            session = names.lookup("job").session
            self.assertEqual(self.cluster.ask("DELETE", f"sessions/{session}")[0], 200)

    def test_leaving_is_quiet_after_a_seen_loss_or_a_close(self) -> None:
        client = self.client()
        names = client.unique(self.registry)
        with names.locked("job") as lock:
            self.remove("job")
            self.assertRaises(raregistry.Lost, lock.save, "late")
            self.assertFalse(lock)
        with self.assertRaises(KeyError), names.locked("job"):
            self.remove("job")
            raise KeyError
        with names.locked("job"):
            client.close()

    def test_a_thread_does_not_wait_for_its_own_lock(self) -> None:
        printed = self.output(
            """
import sys, raregistry
first, second = (raregistry.Client(timeout=60).unique(sys.argv[1]) for _ in "12")
with first.locked("job") as outer, first.hold("web"):
    for names, key, timeout in (
        (first, "job", None), (first, "job", 600), (first, "web", None),
        (second, "job", None),
    ):
        try:
            names.lock(key, timeout=timeout)
        except raregistry.AlreadyRegistered as error:
            print(type(error).__name__, error.holder == names.lookup(key))
    print(bool(first.lock("job", timeout=0)), bool(outer))
print(bool(second.lock("job")))
"""
        )
        self.assertEqual(printed, "AlreadyRegistered True\n" * 4 + "False True\nTrue\n")

    def test_a_lock_belongs_to_the_thread_that_enters_it(self) -> None:
        names = self.names()
        with ThreadPoolExecutor(1) as worker:
            with worker.submit(names.lock, "job").result():
                self.assertFalse(worker.submit(names.lock, "job", timeout=0.1).result())
                with self.assertRaises(raregistry.AlreadyRegistered):
                    names.lock("job", timeout=TIMEOUT)

    def test_jobs_that_share_a_thread_of_a_pool_take_turns(self) -> None:
        names = self.names()
        with ThreadPoolExecutor(1) as worker:
            first = worker.submit(names.lock, "job", timeout=TIMEOUT).result()
            self.assertFalse(worker.submit(names.lock, "job", timeout=0.1).result())
            second = worker.submit(names.lock, "job", timeout=TIMEOUT)
            first.release()
            self.assertTrue(second.result())

    def test_a_lock_from_a_helper_task_belongs_to_the_task_that_enters_it(self) -> None:
        async def run() -> None:
            async with self.aio_client() as client:
                names = client.unique(self.registry)
                requests = (names.lock("job", timeout=1) for _ in "12")
                self.assertEqual(sum(map(bool, await asyncio.gather(*requests))), 1)
                async with await asyncio.wait_for(names.lock("other"), TIMEOUT):
                    with self.assertRaisesRegex(raregistry.Error, "not reentrant"):
                        await names.lock("other", timeout=TIMEOUT)

        asyncio.run(run())

    def test_a_task_does_not_wait_for_the_thread_that_runs_its_loop(self) -> None:
        names = self.names()

        async def lock() -> bool:
            async with self.aio_client() as client:
                request = client.unique(self.registry).locked("job")
                return bool(await asyncio.wait_for(request, TIMEOUT))

        async def take_turns() -> bool:
            with names.locked("job"):
                other_task = asyncio.create_task(lock())
                await asyncio.to_thread(
                    until, lambda: other_task.done() or self.queue("job")
                )
            return await other_task

        with names.locked("job"):
            with self.assertRaisesRegex(raregistry.Error, "not reentrant"):
                asyncio.run(lock())
        self.assertTrue(asyncio.run(take_turns()))

    def test_leaving_reports_a_close_by_another_thread_or_task(self) -> None:
        client = self.client()
        with ThreadPoolExecutor(1) as worker, self.assertRaises(raregistry.Lost):
            with client.unique(self.registry).locked("job"):
                worker.submit(client.close).result()

        async def run() -> None:
            client = self.aio_client()
            names = client.unique(self.registry)
            with self.assertRaises(raregistry.Lost):
                async with names.locked("job"):
                    await asyncio.create_task(client.close())
            async with names.locked("job"):
                await client.close()

        asyncio.run(run())

    def test_blocks_under_asyncio(self) -> None:
        async def run() -> None:
            async with self.aio_client() as client:
                names = client.unique(self.registry)
                async with names.locked("job"):
                    with self.assertRaisesRegex(raregistry.Error, "not reentrant"):
                        await names.locked("job", timeout=TIMEOUT)
                    with self.assertRaises(raregistry.LockTimeout):
                        async with names.lock("job", timeout=0):
                            self.fail("the block ran without the lock")
                    other_task = asyncio.create_task(names.lock("job"))
                    await names.count()
                with self.assertRaises(raregistry.Lost):
                    async with await other_task:
                        self.remove("job")
                with self.assertRaises(KeyError):
                    async with names.locked("job"):
                        self.remove("job")
                        raise KeyError

        asyncio.run(run())

    # The event.

    def test_the_loss_of_a_lock_is_reported_without_the_cluster(self) -> None:
        proxy, works = self.breakable_proxy()
        with self.names(proxy.endpoint, lease=LEASE).locked("job") as lock:
            self.assertFalse(lock.wait_lost(0.01))
            works.clear()
            self.assertTrue(lock.wait_lost(TIMEOUT))
            works.set()
            proxy.close_connections()
            self.assertTrue(self.names().lock("job", timeout=TIMEOUT))
            self.assertRaises(raregistry.Lost, lock.wait_held)
        self.assertFalse(lock)

    @EARLY_RELEASE
    def test_a_name_is_lost_and_returns(self) -> None:
        proxy, works = self.breakable_proxy()
        held = self.names(proxy.endpoint).hold("web", "here")
        token = held.token
        works.clear()
        threading.Timer(0.1, proxy.close_connections).start()
        self.assertTrue(held.wait_lost(TIMEOUT))
        self.await_free("web")
        self.assertFalse(held.wait_held(0.01))
        works.set()
        proxy.close_connections()
        self.assertTrue(held.wait_held(TIMEOUT))
        self.assertGreater(held.token, token)
        self.assertEqual(self.names().lookup("web").value, "here")

    def test_a_release_or_a_close_ends_the_wait(self) -> None:
        client = self.client()
        names = client.unique(self.registry)
        with ThreadPoolExecutor(1) as worker:
            for end in (raregistry.Held.release, lambda _: client.close()):
                lock = names.lock("job")
                lost = worker.submit(lock.wait_lost, TIMEOUT)
                until(lost.running)
                end(lock)
                self.assertTrue(lost.result())

    @EARLY_RELEASE
    def test_the_event_under_asyncio(self) -> None:
        proxy = self.proxy()

        async def run() -> None:
            async with self.aio_client(proxy.endpoint) as client:
                async with client.unique(self.registry).begin_hold("web") as held:
                    self.assertTrue(await held.wait_held(TIMEOUT))
                    with self.assertRaises(asyncio.TimeoutError):
                        await asyncio.wait_for(held.wait_lost(), 0.01)
                    lost = asyncio.create_task(held.wait_lost(TIMEOUT))
                    self.assertFalse(await held.wait_lost(0.01))
                    proxy.close_connections()
                    self.assertTrue(await lost)
                    self.assertTrue(await held.wait_held(TIMEOUT))

        asyncio.run(run())

    # begin_hold.

    def test_begin_hold_outlasts_an_outage(self) -> None:
        proxy, works = self.breakable_proxy()
        works.clear()
        names = self.names(proxy.endpoint, timeout=1)
        with names.begin_hold("web", "here") as held:
            names.begin_hold("withdrawn").release()
            until(lambda: "still trying" in self.warnings())
            self.assertFalse(held or held.wait_lost(0))
            works.set()
            self.assertTrue(held.wait_held(TIMEOUT))
            self.assertEqual([one.value for one in self.names().list()], ["here"])
        self.await_free("web")

    def test_begin_hold_fails_if_the_name_is_taken(self) -> None:
        self.names().hold("web")
        held = self.names().begin_hold("web")
        self.assertRaises(raregistry.AlreadyRegistered, held.wait_held, TIMEOUT)
        self.assertTrue(held.wait_lost(0))
        with self.assertRaises(raregistry.AlreadyRegistered), held:
            self.fail("the block ran without the name")
        until(lambda: "could not be registered" in self.warnings())

    def test_a_close_ends_begin_hold(self) -> None:
        client = self.client()
        held = client.unique(self.registry).begin_hold("web")
        client.close()
        self.assertRaises(raregistry.Lost, held.wait_held, TIMEOUT)

    # gevent.

    def use_gevent(self) -> None:
        def has_gevent(python: str) -> bool:
            command = [python, "-c", "import gevent"]
            return subprocess.run(command, capture_output=True).returncode == 0

        candidates = filter(os.path.exists, (sys.executable, "/usr/bin/python3"))
        self.python = next(filter(has_gevent, candidates), "")
        skip.require(self.python, "the Python package gevent")

    def test_a_call_that_does_not_yield_costs_no_lock(self) -> None:
        self.use_gevent()
        source = """
with names.locked("job") as lock:
    blocking_sleep(1.25 * int(os.environ["LEASE"]))
    print(bool(lock), names.lookup("job").token == lock.token)
class Finalizer:
    def __del__(self, names=names, client=client):
        client.close()
        print(names.count())
finalizer = Finalizer()
"""
        printed = self.output(UNDER_GEVENT + source, LEASE=str(LEASE))
        self.assertEqual(printed, "True True\n0\n")

    def test_a_greenlet_logs_the_warnings_once_through_fork_and_exit(self) -> None:
        self.use_gevent()
        self.names().hold("web")
        source = """
import gevent.event, logging
hub, logs, may_finish = gevent.get_hub(), gevent.event.Event(), gevent.event.Event()
class Handler(logging.Handler):
    def handle(self, record):
        logs.set()
        may_finish.wait()
        gevent.sleep(0.01)
        if role == "parent" or "could not" not in record.getMessage():
            print(role, record.getMessage().split()[0], gevent.get_hub() is hub)
logging.getLogger("raregistry").addHandler(Handler())
role = "parent"
names.begin_hold("web")
logs.wait(600)  # Without a timer, gevent would report a deadlock.
raregistry._log.warn("queued")
if child := os.fork():
    os.waitpid(child, 0)
else:
    role = "child"
    raregistry.Client()
    raregistry._log.warn("own")
may_finish.set()
"""
        source = UNDER_GEVENT + source
        printed = self.output(source, LEASE="600", PYTHONWARNINGS="ignore")
        expected = "child own True\nparent the True\nparent queued True\n"
        self.assertEqual(printed, expected)

    def test_greenlets_take_turns_over_tls(self) -> None:
        self.use_gevent()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        page = pathlib.Path(os.environ["TLS_PAGE"]).read_text()
        recipe = page[page.index("    openssl req -x509"):].partition("\n\n")[0]
        command = ["bash", "-ec", recipe.replace("10.0.0.1", "127.0.0.1")]
        subprocess.run(command, cwd=directory.name, check=True, capture_output=True)
        cluster = start_cluster(f"client_tls = {directory.name}\n")
        self.addCleanup(cluster.close)
        source = """
def work():
    with names.locked("job", "x" * 65536) as lock:
        gevent.sleep(0.01)
        return lock.token
workers = [gevent.spawn(work) for _ in range(10)]
print(len({worker.get() for worker in workers}))
lock = names.lock("job")
gevent.spawn_later(0.01, lock.release)
print(lock.wait_lost())
names.lock("job")  # The exit releases it.
"""
        printed = self.output(
            UNDER_GEVENT + source,
            LEASE="600",
            RAREGISTRY_HTTP=endpoints_of(cluster),
            RAREGISTRY_TLS=directory.name,
        )
        self.assertEqual(printed, "10\nTrue\n")
        with raregistry.Client(endpoints_of(cluster), tls=directory.name) as client:
            self.assertTrue(client.unique(self.registry).lock("job", timeout=TIMEOUT))


if __name__ == "__main__":
    unittest.main()
