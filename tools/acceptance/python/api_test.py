"""The API of the Python package against three nodes, and its page in the manual."""

import asyncio
import contextlib
import decimal
import enum
import os
import pathlib
import pickle
import re
import subprocess
import threading
import unittest
from unittest import mock

import raregistry
import raregistry.aio
from cluster import TIMEOUT, until
from support import ClusterTest, endpoints_of, start_cluster


def examples():
    page = pathlib.Path(os.environ["PYTHON_PAGE"]).read_text()
    return re.findall(r"```python\n(.*?)```", page, re.S)


class ApiTest(ClusterTest):
    def test_page(self):
        """Each example prints what its comments say."""
        self.assertGreater(len(examples()), 1)
        for example in examples():
            printed = re.findall(r"#> (.*)", example)
            self.assertEqual(self.output(example).splitlines(), printed, example)

    def test_names(self):
        names = self.client().unique("every/name ?&")
        values = {"a//b": "é", "..": 7, "x\udcff": "\udcfe\n", "big": 2**62, "": None}
        with contextlib.ExitStack() as held:
            for key, value in values.items():
                if value is None:
                    self.assertRaises(raregistry.Invalid, names.hold, key)
                    continue
                held.enter_context(names.hold(key, value))
                self.assertEqual(names.lookup(key).value, value)
            listed = {one.key: one.value for one in names.list()}
            self.assertEqual(listed, {k: v for k, v in values.items() if k})
        self.assertEqual(list(names.list()), [])
        self.assertRaises(LookupError, names.lookup, "a//b")

    def test_many_names(self):
        names = self.client().duplicate("many")
        other = self.client().duplicate("many")
        held = [names.hold(f"{i:04}") for i in range(1100)] + [other.hold("0000", 1)]
        self.assertEqual(len(list(names.list())), 1101)
        self.assertEqual([one.value for one in names.lookup_all("0000")], ["", 1])
        self.assertTrue(all(held))
        changes = names.watch()
        self.assertEqual([next(changes).registration for _ in held], [*names.list()])

    def test_lock_passes_on(self):
        first = self.client().unique("locks")
        second = self.client().unique("locks")
        held = first.lock("job")
        self.assertFalse(second.lock("job", timeout=0.1))
        got = []
        waits = threading.Thread(target=lambda: got.append(second.lock("job")))
        waits.start()
        until(lambda: self.cluster.get("/v1/queue/locks/job")["waiting"])
        self.assertTrue(held)
        held.release()
        waits.join()
        self.assertTrue(got[0])
        self.assertFalse(held)
        self.assertGreater(got[0].token, 0)

    def test_threads_take_turns(self):
        locks = self.client().unique("locks")
        inside = []

        def work():
            for _ in range(5):
                with locks.lock("turns") as held:
                    inside.append(bool(held))
                    self.assertEqual(len(inside), 1)
                    inside.clear()

        threads = [threading.Thread(target=work) for _ in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        with locks.hold("turns"):
            self.assertRaises(raregistry.AlreadyRegistered, locks.hold, "turns")
            self.assertFalse(locks.lock("turns", timeout=0))
        self.assertRaises(TypeError, locks.hold, "turns", 1.5)
        self.assertEqual(locks.add("made", 2, create=True), 2)

    def test_taken_away(self):
        names = self.client(lease=3).unique("services")
        held = names.hold("taken", "mine")
        self.cluster.ctl("unregister", "services", "taken", "--force")
        until(lambda: not held)
        self.assertRaises(raregistry.Lost, held.update, "again")
        self.assertRaises(raregistry.NotFound, names.lookup, "taken")

    def test_a_renewal_reports_a_removed_name(self):
        # Periodic checks are as rare as with 100,000 names.
        rare = mock.patch("raregistry._holds._CHECKS_PER_RENEWAL", 0.001)
        rare.start()
        self.addCleanup(rare.stop)
        names = self.client(lease=3).unique("reported")
        kept, taken = names.hold("kept"), names.hold("taken")
        self.cluster.ctl("unregister", "reported", "taken", "--force")
        until(lambda: not taken)
        self.assertTrue(kept)

    def test_counts_each_once(self):
        counters = self.client().unique("counters")
        with counters.hold("visits", 0):

            def add():
                for _ in range(5):
                    counters.add("visits", 1)

            threads = [threading.Thread(target=add) for _ in range(4)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
            self.assertEqual(counters.lookup("visits").value, 20)

    def test_watch(self):
        names = self.client().unique("watched")
        held = names.hold("a", 1)
        changes = names.watch()
        self.assertEqual(next(changes).registration.key, "a")
        held.update(2)
        held.release()
        seen = [next(changes) for _ in range(2)]
        self.assertEqual([one.event for one in seen], ["updated", "unregistered"])
        self.assertEqual(seen[1].reason, "unregistered")

    def test_asyncio(self):
        async def run():
            async with raregistry.aio.Client(self.endpoints) as cluster:
                names = cluster.unique("async")
                async with names.hold("one", 1) as held:
                    self.assertTrue(held)
                    await held.update(2)
                    self.assertEqual((await names.lookup("one")).value, 2)
                    with self.assertRaises(raregistry.AlreadyRegistered):
                        async with raregistry.aio.Client(self.endpoints) as other:
                            await other.unique("async").hold("one")
                    self.assertFalse(await names.lock("one", timeout=0))
                    with self.assertRaises(raregistry.LockTimeout):
                        await names.locked("one", timeout=0)
                    (found,) = await names.list()
                    await names.compare_and_set("one", found, 1)
                    self.assertEqual(await names.add("one", 1), 2)
                    self.assertEqual(await names.count(), 1)
                    self.assertEqual(await names.count_holders("one"), 1)
                    self.assertEqual(len(await cluster.members()), 3)
                    async for change in names.watch("one"):
                        self.assertEqual(change.registration.value, 2)
                        break

        asyncio.run(run())

    def test_outage(self):
        """An outage never looks like a result."""
        client = raregistry.Client("http://127.0.0.1:1", timeout=0.1)
        self.assertRaises(raregistry.Unavailable, client.unique("x").lookup, "y")
        self.assertRaises(ConnectionError, client.unique("x").hold, "y")
        self.assertRaises(ValueError, raregistry.Client, "ftp://x")

    def test_locked_raises_after_the_timeout(self):
        self.names().hold("job", "theirs")
        with self.assertRaises(raregistry.LockTimeout) as late:
            with self.names().locked("job", timeout=0.1):
                self.fail("the block ran without the lock")
        self.assertEqual(late.exception.holder.value, "theirs")
        self.assertEqual(self.queue("job"), [])

    def test_one_client_holds_a_duplicate_key_twice(self):
        names = self.client().duplicate(self.registry)
        first, second = names.hold("key", 1), names.hold("key", 2)
        self.assertEqual((names.count_holders("key"), names.count("k")), (2, 2))
        second.update("")
        first.release()
        self.assertEqual([one.value for one in names.lookup_all("key")], [""])
        self.assertEqual(names.count_holders("free"), 0)
        self.assertRaises(raregistry.Invalid, self.names().hold, "other kind")
        self.assertEqual(names.count(), 1)

    def test_holds_share_a_session(self):
        names = self.names()
        self.assertTrue(names.hold("a") and names.hold("b"))
        self.assertEqual(names.lookup("a").session, names.lookup("b").session)

    def test_compare_and_set(self):
        names = self.names()
        held = names.hold("key", "a")
        before = names.lookup("key")
        after = self.names().compare_and_set("key", before, "b")
        with self.assertRaises(raregistry.Conflict) as conflict:
            names.compare_and_set("key", before.modified, "c")
        error = pickle.loads(pickle.dumps(conflict.exception))
        self.assertEqual((error.detail, error.holder), ("modified", after))
        held.update("d")
        self.assertEqual(names.lookup("key").value, "d")

    def test_update_never_touches_the_next_holder(self):
        names = self.names()
        for value in ("mine", ""):
            held = names.hold("key")
            self.cluster.ctl("unregister", self.registry, "key", "--force")
            with self.names().hold("key", "theirs"):
                self.assertRaises(raregistry.Lost, held.update, value)
                self.assertFalse(held)
                held.release()
                self.assertEqual(names.lookup("key").value, "theirs")

    def test_register_again(self):
        proxy = self.proxy()
        names = self.names(proxy.endpoint, lease=6)
        once, again = names.hold("once", register_again=False), names.hold("again")
        again.update("latest")
        token, observer = again.token, self.names()
        for session in {one.session for one in observer.list()}:
            self.assertEqual(self.cluster.ask("DELETE", f"sessions/{session}")[0], 200)
        proxy.close_connections()
        until(lambda: again and again.token > token and not once)
        self.assertEqual([one.value for one in observer.list()], ["latest"])

    def test_errors_carry_the_detail(self):
        names = self.names()
        with self.assertRaises(raregistry.NotFound) as missing:
            names.lookup("key")
        self.assertEqual(missing.exception.detail, "registry")
        names.hold("key", "text")
        with self.assertRaises(raregistry.Invalid) as refused:
            names.add("key", 1)
        self.assertEqual(refused.exception.detail, "value")
        self.assertRaises(raregistry.Invalid, names.hold, "large", "x" * 70_000)

    def test_arguments_are_converted_or_refused(self):
        client = raregistry.Client(
            self.endpoints.split(","), lease=decimal.Decimal(600), timeout=TIMEOUT
        )
        self.addCleanup(client.close)
        names = client.unique(self.registry)
        lock = names.lock(b"caf\xc3\xa9", timeout=decimal.Decimal(1))
        lock.update("caf\udcc3\udca9")
        self.assertEqual(names.wait("café", decimal.Decimal(1)).value, "café")
        for key in (enum.Enum("Keys", {"A": "café"}, type=str).A, pathlib.Path("café")):
            self.assertEqual(names.lookup(key).revision, lock.token)
        self.assertRaises(TypeError, names.lock, "job", timeout="1")
        self.assertRaises(TypeError, names.lookup, None)
        self.assertRaises(TypeError, raregistry.Client, self.endpoints, secret=7)
        self.assertRaisesRegex(raregistry.Invalid, "key is empty", names.hold, "")
        self.assertIn("members", client.ask("GET", "/members", {}))
        self.assertTrue(lock)

    def test_locked_is_only_for_one_with(self):
        names = self.names()
        names.hold("job")
        locked = names.locked("job", timeout=0)
        self.assertRaisesRegex(TypeError, "with", bool, locked)
        self.assertRaises(raregistry.LockTimeout, locked.__enter__)
        self.assertRaises(RuntimeError, locked.__enter__)

    def test_holder_of_a_large_duplicate_key_notices_its_removal(self):
        others = self.client().duplicate(self.registry)
        for _ in range(20):
            others.hold("key", "x" * 65536)
        self.assertRaises(raregistry.Invalid, others.lookup_all, "key")
        checks = []

        def record(data):
            checks.extend(re.findall(b'"registrations".*', data))
            return data

        client = self.client(self.proxy(responses=record).endpoint, lease=6)
        held = client.duplicate(self.registry).hold("key", "mine")
        until(lambda: checks)
        self.assertEqual(re.findall(b'"value":"(.*?)"', checks[0]), [b"mine"])
        self.cluster.ctl("unregister", self.registry, "key", "--force")
        until(lambda: not held.key)

    def test_update_while_others_add(self):
        other = self.names()

        def add_first(data):
            if data.startswith(b"POST"):
                other.add("n", 1)
            return data

        held = self.names(self.proxy(requests=add_first).endpoint).hold("n", 0)
        for value in (-7, -9):
            held.update(value)
            self.assertEqual(other.lookup("n").value, value)

    def test_members(self):
        found = {(one.node, one.role) for one in self.client().members()}
        self.assertEqual(found, {("n1", "voter"), ("n2", "voter"), ("n3", "voter")})

    def test_records_before_the_registry_exists(self):
        for force in (False, True):
            records = self.client().unique(f"{self.registry}-{force}")
            self.assertEqual(records.load("k"), raregistry.Record("k", b"", 0))
            records.save("k", "v", force=force)
            self.assertEqual(records.load("k").value, b"v")

    def test_calls(self):
        self.cluster.ctl("create", "counters", "--kind=unique")
        counters = self.client().unique("counters")
        self.assertRaises(raregistry.NotFound, counters.call, "visits", "one more")
        server = subprocess.Popen(
            [os.environ["CALL_BY_NAME"], "serve"],
            env={"RAREGISTRY_ENDPOINTS": self.cluster.endpoints},
        )
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        self.assertIn("127.0.0.1:", counters.wait("visits", TIMEOUT).host)
        self.assertEqual(counters.call("visits", "one more"), "1")
        self.assertEqual(counters.call("visits", b"one more"), b"2")


class AccountTest(ClusterTest):
    def test_lock_that_cannot_be_verified_is_lost(self):
        admin = self.client(secret=f"{self.cluster.administrator()}\n".encode())

        def allow(permission):
            return admin.ask("PUT", "accounts/worker", {"allow": permission})

        secret = allow(f"write:{self.registry}:job")["secret"]
        checked = []

        def count(data):
            checked.extend(re.findall(b"GET /v1/names", data))
            return data

        proxy = self.proxy(requests=count)
        lock = self.names(proxy.endpoint, secret=secret, lease=6).lock("job")
        until(lambda: len(checked) >= 2)
        self.assertTrue(lock)
        allow("write:other")
        until(lambda: not lock)


class QuotaTest(unittest.TestCase):
    def test_used_up_quota_is_unavailable_and_invalid(self):
        cluster = start_cluster("sessions_per_account = 5\n")
        self.addCleanup(cluster.close)
        with self.assertRaises(raregistry.NoSpace) as refused:
            for key in "abcdefgh":
                client = raregistry.Client(endpoints_of(cluster), timeout=TIMEOUT)
                self.addCleanup(client.close)
                client.unique("names").lock(key)
        self.assertIsInstance(refused.exception, raregistry.Unavailable)
        self.assertIsInstance(refused.exception, raregistry.Invalid)
        self.assertIn("sessions_per_account", str(refused.exception))


class FailoverTest(ClusterTest):
    def test_names_survive_their_node(self):
        leader = self.cluster.roles()[0]
        names = self.names(endpoints_of(self.cluster, leader))
        held, lock = names.hold("web", "here"), names.lock("job")
        self.cluster.end(leader)
        held.update("there")
        self.assertTrue(lock)
        until(lambda: held)
        self.assertEqual(names.lookup("web").value, "there")


if __name__ == "__main__":
    unittest.main()
