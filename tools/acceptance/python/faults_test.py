"""Faults of the package in release 1.2.0.

These tests use only the API of that release, and each of them fails with its package.
"""

import os
import pathlib
import re
import resource
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import skip
import raregistry
from cluster import TIMEOUT, freeze, until
from support import EARLY_RELEASE, PACKAGE, ClusterTest, endpoints_of, start_cluster

RENEWAL = re.compile(rb"PUT /v1/sessions/[^? ]+(?:\?removed_after=\d+)? HTTP")
GATEWAY_PAGE = b"HTTP/1.1 504 Gateway Timeout\r\nContent-Length: 6\r\n\r\n<html>"


class FaultsTest(ClusterTest):
    def renewals(self, **filters):
        """A proxy, and an event that is set when two renewals have passed it."""
        seen, renewed = [], threading.Event()

        def count(data):
            seen.extend(RENEWAL.findall(data))
            if len(seen) >= 2:
                renewed.set()
            return data

        return self.proxy(requests=count, **filters), renewed

    def test_next_thread_waits_for_the_release(self):
        def slow_delete(data):
            time.sleep(0.2 * data.startswith(b"DELETE"))
            return data

        names = self.names(self.proxy(requests=slow_delete).endpoint)

        def token(_):
            with names.lock("job") as lock:
                return lock.token

        with ThreadPoolExecutor(3) as threads:
            self.assertEqual(len(set(threads.map(token, range(3)))), 3)

    def test_lock_outlives_its_connections(self):
        proxy = self.proxy()
        first = self.names(proxy.endpoint, lease=3).lock("job")
        proxy.close()
        self.assertTrue(self.names().lock("job", timeout=TIMEOUT))
        self.assertFalse(first)

    @EARLY_RELEASE
    def test_hold_is_false_when_its_stream_breaks(self):
        proxy = self.proxy()
        held = self.names(proxy.endpoint, timeout=3).hold("web")
        proxy.close()
        until(lambda: not held)

    def test_more_descriptors_than_select_takes(self):
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 2048), hard))
        for _ in range(1030):
            self.addCleanup(os.close, os.open(os.devnull, os.O_RDONLY))
        proxy, renewed = self.renewals()
        names = self.names(proxy.endpoint, lease=3)
        names.hold("web")
        self.assertTrue(renewed.wait(TIMEOUT))

    def test_hundreds_of_tasks_wait_for_one_lock(self):
        printed = self.output(
            """
import asyncio, sys, threading, raregistry.aio
async def main():
    async with raregistry.aio.Client(timeout=60) as cluster:
        names = cluster.unique(sys.argv[1])
        first = await names.lock("job")
        async def work():
            async with names.lock("job"):
                pass
        tasks = [asyncio.create_task(work()) for _ in range(300)]
        await asyncio.sleep(0)
        print(threading.active_count())
        await first.release()
        await asyncio.gather(*tasks[:20])
        for task in tasks:
            task.cancel()
asyncio.run(main())
"""
        )
        self.assertEqual(printed, "2\n")

    def test_program_ends_after_a_cancelled_watch(self):
        self.names().hold("a")
        printed = self.output(
            """
import asyncio, contextlib, sys, raregistry.aio
async def main():
    async with raregistry.aio.Client() as cluster:
        changes = cluster.unique(sys.argv[1]).watch()
        print((await changes.__anext__()).event)
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(changes.__anext__(), 0.2)
asyncio.run(main())
"""
        )
        self.assertEqual(printed, "registered\n")

    def test_interrupted_lock_leaves_the_queue(self):
        self.names().lock("job")
        waiter = self.program(
            """
import signal, sys, raregistry
signal.signal(signal.SIGINT, signal.default_int_handler)
names = raregistry.Client(lease=600).unique(sys.argv[1])
try:
    names.lock("job")
except KeyboardInterrupt:
    print("interrupted")
sys.stdin.read()
"""
        )
        until(lambda: self.queue("job"))
        waiter.send_signal(signal.SIGINT)
        self.assertEqual(waiter.stdout.readline(), "interrupted\n")
        until(lambda: not self.queue("job"))

    def test_hold_with_an_unknown_outcome_frees_the_name(self):
        def hide_registration(data):
            return GATEWAY_PAGE if b'"registration"' in data else data

        names = self.names(self.proxy(responses=hide_registration).endpoint, timeout=2)
        self.assertRaises(raregistry.Error, names.hold, "web")
        self.await_free("web")

    def test_frozen_node_costs_no_name_and_no_call(self):
        follower = self.cluster.roles()[-1]
        endpoints, lease = endpoints_of(self.cluster, follower), 6
        held = self.names(endpoints, lease=lease).hold("web", "here")
        process = self.cluster.nodes[follower].process
        freeze(process)
        self.addCleanup(process.send_signal, signal.SIGCONT)
        names = self.names(endpoints, timeout=8)
        self.assertEqual(names.lookup("web").value, "here")
        path = {"registry": self.registry, "key": "web", "gone": "", "wait": "5s"}
        other = self.client(endpoints_of(self.cluster, "2" if follower == "1" else "1"))
        self.assertTrue(other.ask("GET", "names", path, wait=5)["registrations"])
        self.assertTrue(held)

    def test_gateway_page_leaves_the_outcome_unknown(self):
        def replace(data):
            return GATEWAY_PAGE if b'"previous"' in data or b" 404 " in data else data

        names = self.names(self.proxy(responses=replace).endpoint, timeout=3)
        self.names().add("n", 0, create=True)
        self.assertRaises(raregistry.OutcomeUnknown, names.add, "n", 1)
        self.assertEqual(names.lookup("n").value, 1)
        self.assertRaises(raregistry.OutcomeUnknown, names.call, "nobody", "hello")

    def test_actor_call_is_not_repeated_after_a_response(self):
        calls, responses = [], []

        def note(data):
            if data.startswith(b"POST /v1/calls"):
                calls.append(data)
            return data

        def replace(data):
            if len(calls) == len(responses) or not data.startswith(b"HTTP/1.1 400"):
                return data  # about the session
            responses.append(data)
            body = b'{"error": "%s", "detail": "", "title": ""}' % name
            return b"HTTP/1.1 503 \r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)

        names = self.names(self.proxy(requests=note, responses=replace).endpoint)
        for name, error in (
            (b"unavailable", raregistry.Unavailable),
            (b"outcome_unknown", raregistry.OutcomeUnknown),
        ):
            # A node responds to an empty method immediately.
            self.assertRaises(error, names.call, "k", method="")
        self.assertEqual(len(calls), 2)

    def test_proxy_that_closes_after_each_response(self):
        def close(data):
            return data.replace(b" OK\r\n", b" OK\r\nConnection: close\r\n", 1)

        proxy, renewed = self.renewals(responses=close)
        self.names(proxy.endpoint, lease=3).hold("web")
        self.assertTrue(renewed.wait(TIMEOUT))

    def test_lease_runs_while_the_machine_sleeps(self):
        lock, read = self.names().lock("job"), time.clock_gettime

        def after_sleep(clock):
            return read(clock) + 86400 * (clock == time.CLOCK_BOOTTIME)

        with mock.patch.object(time, "clock_gettime", after_sleep):
            self.assertFalse(lock)
        self.assertFalse(lock)

    def test_endpoints_may_have_spaces(self):
        names = self.names(f" {self.endpoints.replace(',', ' , ')} ", timeout=5)
        self.assertRaises(raregistry.NotFound, names.lookup, "nobody")

    def test_endpoint_may_have_a_path(self):
        def strip(data):
            return data.replace(b" /v1/", b" /none/").replace(b" /registry/", b" /")

        names = self.names(f"http://{self.proxy(requests=strip).endpoint}/registry/")
        self.assertTrue(names.hold("web"))

    def test_strings_are_utf_8_in_any_locale(self):
        self.output(
            "import sys, raregistry\n"
            "raregistry.Client().unique(sys.argv[1]).add('caf\\xe9', 1, create=True)",
            LC_ALL="C",
            PYTHONCOERCECLOCALE="0",
            PYTHONUTF8="0",
        )
        self.assertEqual(self.names().lookup("café").value, 1)

    def test_watch_waits_for_its_registry(self):
        polled = threading.Event()

        def notice(data):
            if b"/v1/changes" in data:
                polled.set()
            return data

        client = self.client(self.proxy(requests=notice).endpoint)
        with ThreadPoolExecutor(1) as threads:
            change = threads.submit(next, client.unique(self.registry).watch())
            until(lambda: polled.is_set() or change.done())
            self.names().hold("first")
            self.assertEqual(change.result(TIMEOUT).registration.key, "first")

    def test_watch_in_a_forked_child_raises(self):
        printed = self.output(
            """
import os, signal, sys, raregistry
names = raregistry.Client().unique(sys.argv[1])
if os.fork() == 0:
    signal.alarm(30)
    try:
        next(names.watch())
    except raregistry.Unavailable:
        print("refused")
    os._exit(0)
os.wait()
"""
        )
        self.assertEqual(printed, "refused\n")

    def test_asyncio_held_has_a_key(self):
        printed = self.output(
            """
import asyncio, sys, raregistry.aio
async def main():
    async with raregistry.aio.Client().unique(sys.argv[1]).hold("web") as held:
        print(held.key)
asyncio.run(main())
"""
        )
        self.assertEqual(printed, "web\n")

    def test_holder_is_known_within_one_program(self):
        names = self.names()
        names.hold("web", "mine")
        with self.assertRaises(raregistry.AlreadyRegistered) as taken:
            names.hold("web")
        self.assertEqual(taken.exception.holder, names.lookup("web"))


class SecretTest(ClusterTest):
    def test_killed_program_with_a_secret_frees_its_name(self):
        holder = self.program(
            """
import sys, raregistry
print(bool(raregistry.Client(lease=600).unique(sys.argv[1]).hold("web")))
sys.stdin.read()
""",
            RAREGISTRY_SECRET=self.cluster.administrator(),
        )
        self.assertEqual(holder.stdout.readline(), "True\n")
        holder.kill()
        self.await_free("web")


class TypingTest(unittest.TestCase):
    def setUp(self):
        skip.program("mypy")

    def test_holder_of_a_taken_name_is_not_optional(self):
        source = (
            "import raregistry\n"
            "def value(taken: raregistry.AlreadyRegistered) -> raregistry.Value:\n"
            "    return taken.holder.value\n"
        )
        run = subprocess.run(
            ["mypy", "--strict", f"--cache-dir={os.devnull}", "-c", source],
            env={"PATH": os.environ["PATH"], "MYPYPATH": PACKAGE},
            capture_output=True,
            text=True,
            check=False,
        )
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)


class CertificateTest(unittest.TestCase):
    """Python 3.13 checks certificates strictly. Older versions can be told to."""

    def strict_context(self, create=ssl.create_default_context, **options):
        context = create(**options)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    def cluster_of_the_recipe(self, change):
        page = pathlib.Path(os.environ["TLS_PAGE"]).read_text()
        recipe = re.search(r"^    openssl req -x509.*?\n\n", page, re.S | re.M)[0]
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        script = change(recipe.replace("10.0.0.1", "127.0.0.1"))
        subprocess.run(
            ["bash", "-ec", script], cwd=directory.name, check=True, capture_output=True
        )
        cluster = start_cluster(f"client_tls = {directory.name}\n")
        self.addCleanup(cluster.close)
        return cluster, directory.name

    def test_ca_without_key_usage(self):
        def without_key_usage(script):
            script, count = re.subn(r'-addext "keyUsage[^"]*"', "", script)
            self.assertEqual(count, 1)
            return script

        cluster, directory = self.cluster_of_the_recipe(without_key_usage)
        with mock.patch.object(ssl, "create_default_context", self.strict_context):
            with raregistry.Client(endpoints_of(cluster), tls=directory) as client:
                names, value = client.unique("names"), "x" * 65536
                with names.hold("web", value):
                    self.assertEqual(names.lookup("web").value, value)
        # The certificate names 127.0.0.1, and the system does not know its CA.
        for host, tls in (("localhost", directory), ("127.0.0.1", None)):
            endpoint = f"https://{host}:{cluster.http['1']}"
            with raregistry.Client(endpoint, tls=tls, timeout=1) as client:
                self.assertRaises(raregistry.Unavailable, client.unique("a").hold, "b")

    def test_recipe_passes_strict_checks(self):
        """This one tests the manual, so it passes with any package."""
        cluster, directory = self.cluster_of_the_recipe(str)
        context = self.strict_context(cafile=f"{directory}/ca.crt")
        with socket.create_connection(("127.0.0.1", cluster.http["1"])) as link:
            context.wrap_socket(link, server_hostname="127.0.0.1").close()


if __name__ == "__main__":
    unittest.main()
