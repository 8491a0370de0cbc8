"""Interruptions, cancellation, fork, exit, garbage collection and many waiters."""

import asyncio
import gc
import os
import signal
import socket
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import raregistry
import raregistry.aio
from cluster import TIMEOUT, freeze, until
from raregistry._network import Network
from support import ClusterTest, endpoints_of


def descriptors():
    return len(os.listdir("/proc/self/fd"))


class LifecycleTest(ClusterTest):
    def sessions(self):
        """The sessions of clients; the nodes' own have shorter leases."""
        found = self.cluster.get("/v1/sessions")["sessions"]
        return {one["session"] for one in found if one["ttl_ms"] == 601_000}

    def assert_nothing_is_left(self, use):
        gc.collect()
        threads, files = set(threading.enumerate()), descriptors()
        gc.disable()  # reference counting alone must find the client
        self.addCleanup(gc.enable)
        use(lambda: raregistry.Client(self.endpoints, lease=601, timeout=TIMEOUT))
        until(lambda: set(threading.enumerate()) <= threads and descriptors() <= files)
        self.assertEqual(self.sessions(), set())

    def test_dropped_client(self):
        def use(create):
            client = create()
            names = client.unique(self.registry)
            with names.hold("a"), names.locked("b"):
                self.assertFalse(names.lock("a", timeout=0))
                names.add("n", 1, create=True)
                self.assertTrue(self.sessions())
            self.assertRaises(raregistry.NotFound, names.lookup, "a")

        self.assert_nothing_is_left(use)

    def test_dropped_client_keeps_its_names_until_their_release(self):
        def use(create):
            held = create().unique(self.registry).hold("a")
            held.update("still here")
            held.release()

        self.assert_nothing_is_left(use)

    def test_close_interrupts_calls_and_the_client_stays_usable(self):
        self.names().hold("taken")
        client = self.client()
        names = client.unique(self.registry)
        lock, changes = names.lock("mine"), names.watch("none")
        with ThreadPoolExecutor(2) as threads:
            watcher = threads.submit(list, changes)
            waiter = threads.submit(names.lock, "taken")
            until(lambda: self.queue("taken") and changes.gi_running)
            client.close()
            self.assertIsInstance(waiter.exception(TIMEOUT), raregistry.Unavailable)
            self.assertEqual(watcher.result(TIMEOUT), [])
        self.assertFalse(lock)
        self.assertEqual(self.queue("taken"), [])
        self.assertTrue(names.hold("mine"))

    def test_exit_frees_locks_quietly(self):
        printed = self.output(
            """
import sys, threading, raregistry
names = raregistry.Client(lease=600).unique(sys.argv[1])
names.lock("job")
threading.Thread(target=names.lock, args=("job",), daemon=True).start()
names.lookup("job")
"""
        )
        self.assertEqual(printed, "")
        self.await_free("job")

    def test_top_counts_uncaught_exceptions_but_not_exits(self):
        start = """
import sys, raregistry
raregistry.Client(lease=600).unique(sys.argv[1]).hold("job")
"""
        for name, end in [("exits", "")] * 3 + [("raises", "raise ValueError")] * 3:
            process = self.program(start + end, RAREGISTRY_PROGRAM=name)
            process.communicate(timeout=TIMEOUT)
            self.await_free("job")
        until(lambda: "raises@" in str(self.cluster.get("/v1/top")["warnings"]))
        self.assertNotIn("exits@", str(self.cluster.get("/v1/top")["warnings"]))

    def test_earlier_exit_handler_still_has_the_client(self):
        printed = self.output(
            """
import atexit, sys, threading
def finish():
    lock.update("draining")
    names.hold("stop")
    worker.join()
    print(bool(lock))
atexit.register(finish)
import raregistry
names = raregistry.Client(lease=600, timeout=60).unique(sys.argv[1])
lock = names.lock("job")
worker = threading.Thread(target=names.wait, args=("stop", 600), daemon=True)
worker.start()
"""
        )
        self.assertEqual(printed, "True\n")
        self.await_free("job")

    def test_multiprocessing_child_frees_its_lock_after_its_threads(self):
        printed = self.output(
            """
import multiprocessing, sys, threading, raregistry
def work(lock):
    threading.main_thread().join()
    lock.update("still working")
    print(bool(lock))
def child():
    lock = raregistry.Client(lease=600, timeout=60).unique(sys.argv[1]).lock("job")
    threading.Thread(target=work, args=(lock,)).start()
multiprocessing.get_context("fork").Process(target=child).start()
"""
        )
        self.assertEqual(printed, "True\n")
        self.await_free("job")

    def test_calls_work_when_no_thread_can_start(self):
        """That is so in Python 3.12 once the main thread has returned."""
        names = self.names(f"localhost:{self.cluster.http['1']}")
        with mock.patch.object(threading.Thread, "start", side_effect=RuntimeError):
            self.assertEqual(names.add("n", 2, create=True), 2)
            self.assertEqual(names.lookup("n").value, 2)
            self.assertRaises(raregistry.Unavailable, names.lock, "job")
        self.assertEqual(names.count(), 1)

    def test_tasks_share_one_holding(self):
        async def run():
            client = raregistry.aio.Client(self.endpoints, lease=600, timeout=TIMEOUT)
            async with client:
                names = client.unique(self.registry)
                shared = names.lock("job", timeout=0)
                self.assertRaisesRegex(TypeError, "async with", bool, shared)

                async def fail():
                    with self.assertRaises(raregistry.LockTimeout):
                        async with shared:
                            self.fail("the block ran without the lock")

                async with shared as lock:
                    await asyncio.create_task(fail())
                    self.assertTrue(lock)
                self.assertEqual(await names.count(), 0)

        asyncio.run(run())

    def test_watch_survives_cancellation(self):
        async def run():
            client = raregistry.aio.Client(self.endpoints, lease=600, timeout=TIMEOUT)
            async with client:
                names = client.unique(self.registry)
                changes = names.watch()
                for key in "ab":
                    # The task is cancelled although its change has arrived.
                    step = changes.__anext__()
                    arrival = step.send(None)
                    await names.hold(key)
                    await asyncio.wait([arrival])
                    step.close()
                    self.assertEqual((await changes.__anext__()).registration.key, key)
                    with self.assertRaises(asyncio.TimeoutError):
                        await asyncio.wait_for(changes.__anext__(), 0.01)

        asyncio.run(run())

    def test_forked_child_neither_frees_nor_keeps_names(self):
        parent = self.program(
            """
import os, sys, warnings, raregistry
warnings.simplefilter("ignore", DeprecationWarning)
names = raregistry.Client(lease=600).unique(sys.argv[1])
held, lock = names.hold("web"), names.lock("job")
if os.fork() == 0:
    print(bool(held), bool(lock), bool(raregistry.Client().unique("own").hold("a")))
    lock.release()
    sys.exit()
os.wait()
if os.fork() != 0:
    print(bool(held), bool(lock), names.count())
sys.stdin.read()
"""
        )
        self.assertEqual(parent.stdout.readline(), "False False True\n")
        self.assertEqual(parent.stdout.readline(), "True True 2\n")
        parent.kill()
        self.await_free("web")
        self.assertEqual(self.names().count_holders("job"), 1)

    def test_interruption_at_every_line(self):
        """KeyboardInterrupt is raised at the first line, then the second, and so on."""
        names, package = self.names(), os.path.dirname(raregistry.__file__)
        left = 0

        def trace(frame, event, _):
            nonlocal left
            if not frame.f_code.co_filename.startswith(package):
                return None
            left -= event in ("call", "line")
            if left == 0:
                raise KeyboardInterrupt
            return trace

        def interrupted():
            sys.settrace(trace)
            try:
                with names.locked("job"):
                    pass
                return False
            except KeyboardInterrupt:
                return True
            finally:
                sys.settrace(None)

        # An interruption of the finalizer is reported, not raised.
        with mock.patch.object(sys, "unraisablehook"):
            for lines in range(1, 1000):
                left = lines
                if not interrupted():
                    break
                with names.locked("job", timeout=TIMEOUT):
                    pass
        self.assertTrue(50 < lines < 999, lines)

    def test_signal_handler_may_close_the_client(self):
        self.names().hold("job")
        waiter = self.program(
            """
import signal, sys, raregistry
client = raregistry.Client()
signal.signal(signal.SIGTERM, lambda *_: client.close())
try:
    client.unique(sys.argv[1]).lock("job")
except raregistry.Unavailable as error:
    print(error)
"""
        )
        until(lambda: self.queue("job"))
        waiter.terminate()
        printed = waiter.communicate(timeout=TIMEOUT)[0]
        self.assertEqual(printed, "the client was closed\n")

    def test_cancellation_at_every_await(self):
        async def cancel_at(step, names):
            """Throws in the cancellation before or after the awaited work is done."""

            async def work():
                async with names.locked("job") as lock:
                    await lock.update("busy")

            coroutine = work()
            try:
                for awaits in range(step // 2 + 1):
                    awaited = coroutine.send(None)
                    if awaits < step // 2 or step % 2:
                        await asyncio.wait([awaited])
                coroutine.throw(asyncio.CancelledError)
            except StopIteration:
                return False
            except asyncio.CancelledError:
                return True
            await asyncio.sleep(0)
            coroutine.close()  # it was releasing the lock after the cancellation
            return True

        async def run():
            async with raregistry.aio.Client(self.endpoints, lease=600) as cluster:
                step = 0
                while await cancel_at(step, cluster.unique(self.registry)):
                    step += 1
                    other.lock("job", timeout=TIMEOUT).update("free again")
                    observer.close()
                self.assertGreaterEqual(step, 4)

        observer = self.client()
        other = observer.unique(self.registry)
        asyncio.run(run())

    def test_thousands_of_waiters_need_few_sockets_and_no_threads(self):
        holder = self.names().hold("job")

        async def run():
            client = raregistry.aio.Client(self.endpoints, timeout=TIMEOUT)
            async with client:
                names = client.unique(self.registry)
                threads, files = threading.active_count(), descriptors()
                locks = [asyncio.ensure_future(names.lock("job")) for _ in range(3000)]
                waits = [
                    asyncio.ensure_future(names.wait("late", 10 * TIMEOUT))
                    for _ in range(300)
                ]
                while not self.queue("job"):
                    await names.count()
                await names.count()
                self.assertLessEqual(threading.active_count(), threads + 1)
                self.assertLess(descriptors(), files + 250)
                for task in locks[:-1]:
                    task.cancel()
                holder.release()
                self.assertTrue(await locks[-1])
                await names.hold("late", 7)
                found = await asyncio.gather(*waits)
                self.assertEqual({one.value for one in found}, {7})

        asyncio.run(run())

    def test_stalled_name_resolution_does_not_stall_renewals(self):
        resolve, resume = socket.getaddrinfo, threading.Event()
        self.addCleanup(resume.set)

        def stall(host, port, **options):
            if host == "stalled.invalid":
                if not options["flags"]:
                    resume.wait()
                raise socket.gaierror("no such name")
            return resolve(host, port, **options)

        endpoints = f"stalled.invalid,localhost:{self.cluster.http['1']}"
        with mock.patch.object(socket, "getaddrinfo", stall):
            self.assertTrue(self.names(endpoints, timeout=8).hold("web"))

    def test_waiter_leaves_a_frozen_node(self):
        follower = self.cluster.roles()[-1]
        other = endpoints_of(self.cluster, "2" if follower == "1" else "1")
        held = self.names(other).lock("job")
        names = self.names(endpoints_of(self.cluster, follower), timeout=4)
        with ThreadPoolExecutor(1) as threads:
            waiter = threads.submit(names.lock, "job", timeout=TIMEOUT)
            until(lambda: self.queue("job"))
            process = self.cluster.nodes[follower].process
            freeze(process)
            self.addCleanup(process.send_signal, signal.SIGCONT)
            held.release()
            self.assertTrue(waiter.result())

    def test_failure_of_the_thread_ends_the_names(self):
        names = self.names()
        held = names.hold("web")
        with mock.patch.object(threading, "excepthook") as reported:
            with mock.patch.object(Network, "poll", side_effect=MemoryError):
                self.assertRaises(raregistry.Unavailable, names.wait, "none", TIMEOUT)
                until(lambda: reported.called)
        self.assertFalse(held)
        self.await_free("web")
        self.assertTrue(names.hold("web"))


if __name__ == "__main__":
    unittest.main()
