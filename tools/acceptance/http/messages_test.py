"""Sends and manages durable messages through HTTP, Python and registryctl.

Arguments: registryd, registryctl and examples/users.
"""

import asyncio
import datetime
import json
import subprocess
import sys

import raregistry
import raregistry.aio
from http_case import HttpCase, main
from cluster import TIMEOUT, Cluster, until


class MessagesTest(HttpCase):
    def setUp(self):
        super().setUp()
        self.await_version()
        self.ok("PUT", f"registries/{self.registry}.hosts?kind=duplicate")
        self.address = f"localhost:{self.cluster.http['1']}"
        self.client = raregistry.Client(self.address, timeout=TIMEOUT)
        self.addCleanup(self.client.close)

    def start_host(self):
        """The host drains when its input is closed at the end of the test."""
        environment = {"RAREGISTRY_ENDPOINTS": self.cluster.endpoints}
        self.enterContext(
            subprocess.Popen([sys.argv[3]], env=environment, stdin=subprocess.PIPE)
        )
        self.ok("GET", "names/users.hosts/host?wait=50s")
        self.addCleanup(self.cluster.ctl, "messages", "discard", "users")
        return self.client.unique("users")

    def messages(self, *words):
        return json.loads(self.cluster.ctl("messages", *words, "--output=json"))

    def test_every_interface_reaches_the_actor(self):
        users = self.start_host()

        async def send():
            async with raregistry.aio.Client(self.address, timeout=TIMEOUT) as client:
                return await client.unique("users").send("aio", "aio", method="set")

        self.ok("POST", "messages/users/http?method=set&delay=10ms", "http", node="2")
        self.cluster.ctl("send", "users", "ctl", "set", "ctl")
        self.assertTrue(asyncio.run(send()).isdigit())
        for value in ("first", "second", "python"):
            users.send("python", value, method="set")
        until(lambda: not self.messages("list", "users")["messages"])
        for key in ("http", "ctl", "aio", "python"):
            self.assertEqual(users.call(key, "", method="get"), key)

    def test_retry_leaves_delayed_messages_alone(self):
        users = self.start_host()
        later = users.send("k", "v", method="set", delay=datetime.timedelta(days=7))
        failing = users.send("k", method="\x1b[2Jrename")
        (found,) = until(lambda: self.ok("GET", "messages/users?failing")["messages"])
        self.assertEqual(found["id"], failing)
        self.assertIn("rename", found["last_error"])
        table = self.cluster.ctl("messages", "list", "users", "--failing")
        self.assertIn(r"\x1b[2Jrename", table)
        self.assertNotIn("\x1b", table)
        self.assertNotIn("wait because", table)
        until(lambda: self.cluster.metrics("3").get('messages_failing{type="users"}'))

        until(lambda: self.messages("retry", "users")["retried"] == 1)
        (timer,) = self.messages("list", "users", f"--id={later}")["messages"]
        self.assertEqual(timer["state"], "scheduled")
        self.assertEqual(timer["due_ms"] - timer["sent_ms"], 7 * 86_400_000)
        self.assertEqual(self.messages("discard", "users", "--failing")["discarded"], 1)
        self.assertEqual(self.messages("retry", "users", f"--id={later}")["retried"], 1)
        until(lambda: users.call("k", method="get") == b"v")
        gone = self.cluster.ctl("messages", "retry", "users", f"--id={later}", code=1)
        self.assertIn("no such message", gone)

    def test_discard_goes_through_all_pages(self):
        name = self.registry
        for _ in range(21):
            send = f"messages/{name}/many?method=m"
            for link in [self.start("POST", send) for _ in range(50)]:
                self.assertEqual(self.finish(link)[0], 200)
                link.close()
        last = self.cluster.ctl("send", name, "z", "m", "--output=value").strip()
        listed = self.messages("list", name)
        self.assertEqual(len({one["id"] for one in listed["messages"]}), 1051)
        (found,) = self.messages("list", name, f"--id={last}")["messages"]
        self.assertEqual(found["key"], "z")
        self.assertEqual(self.messages("retry", name)["retried"], 0)
        self.assertEqual(self.messages("discard", name, "--method=x")["discarded"], 0)
        self.assertEqual(self.messages("discard", name, "many")["discarded"], 1050)
        self.assertEqual(self.messages("list", name)["totals"]["pending"], 1)

    def test_a_message_is_canceled_by_its_id(self):
        actors = self.client.unique(self.registry)
        first, second = (actors.send("a/k", method="m", delay=60) for _ in range(2))

        async def cancel():
            async with raregistry.aio.Client(self.address, timeout=TIMEOUT) as client:
                return await client.unique(self.registry).cancel("a/k", second)

        self.assertIs(actors.cancel("other", first), False)
        self.assertIs(actors.cancel("a/k", first), True)
        self.assertIs(actors.cancel("a/k", first), False)
        self.assertEqual([asyncio.run(cancel()) for _ in range(2)], [True, False])
        self.assertEqual(self.keys_with_messages(), [])
        with self.assertRaisesRegex(raregistry.Invalid, "`id`"):
            actors.cancel("a/k", "")

    def keys_with_messages(self, *flags):
        listed = self.messages("list", self.registry, *flags)
        return [one["key"] for one in listed["messages"]]

    def test_messages_are_selected_by_method(self):
        name = self.registry
        for key, method in ("a", "old"), ("b", "new"), ("c", "old"):
            self.ok("POST", f"messages/{name}/{key}?method={method}")
        self.assertEqual(self.keys_with_messages("--method=old"), ["a", "c"])
        self.assertEqual(self.keys_with_messages("--timer=old"), [])
        listed = self.messages("list", name)["revision"]
        done = self.messages("discard", name, "--method=old")
        self.assertGreaterEqual(done.pop("revision_before"), listed)
        self.assertEqual(
            done,
            {"registry": name, "discarded": 2, "skipped": 0, "remaining": 0},
        )
        self.assertEqual(self.keys_with_messages(), ["b"])

    def test_deleting_a_record_mentions_or_discards_its_messages(self):
        name = self.registry
        for key in ("a", "b/free", "b/held", "c"):
            self.ok("PUT", f"records/{name}/{key}", "state")
            self.ok("POST", f"messages/{name}/{key}?method=m&delay=1h")
        self.ok("PUT", f"names/{name}/b/held?session={self.new_session()}")

        def delete(*words, code=0):
            words = ("records", "delete", name, *words, "--output=json")
            return self.cluster.run_ctl(*words, code=code, text=True)

        self.assertIn("the actor has 1 message", delete("a").stderr)
        self.assertIn("actors have 1 message", delete("--prefix=c").stderr)
        self.assertEqual(delete("b").stderr, "")
        done = json.loads(delete("a", "--discard-messages").stdout)
        self.assertEqual((done["key"], done["discarded"]), ("a", 1))
        # An actor that keeps its record also keeps its messages.
        delete("b/held", "--discard-messages", code=1)
        done = json.loads(delete("--prefix=b/", "--discard-messages", code=1).stdout)
        self.assertEqual((done["removed"], done["held"], done["discarded"]), (1, 1, 1))
        self.assertEqual(self.keys_with_messages(), ["b/held", "c"])
        self.assertEqual(delete("--all", "--force", "--discard-messages").stderr, "")
        self.assertEqual(self.keys_with_messages(), [])

    def test_list_says_why_messages_wait(self):
        name, session = self.registry, self.new_session()
        self.cluster.ctl("send", name, "k", "m")
        self.assertIn("no program hosts", self.cluster.ctl("messages", "list", name))
        causes = {
            "a volatile": "volatile",
            "c durable": "RAREGISTRY_TAKE_MESSAGES",
            "d durable messages stuck": "hang",
        }
        for process, (entry, cause) in enumerate(causes.items(), 1):
            host = f"names/{name}.hosts/host?session={session}&process={process}"
            self.ok("PUT", host, entry)
            self.assertIn(cause, self.messages("list", name)["waiting_because"])
        # Only the leader knows that a host which looks healthy takes nothing.
        host = f"names/{name}.hosts/host?session={session}"
        self.ok("PUT", host, "e durable messages")
        until(lambda: "no host asks" in self.cluster.ctl("messages", "list", name))

    def test_a_type_moves_with_its_messages(self):
        name, session = self.registry, self.new_session()
        actors = self.client.unique(name)
        for request in b"first", b"\xff\x00":
            actors.send("k", request, method="m")
        self.ok("POST", f"messages/{name}/%FF?method=m&delay=1h")
        self.ok("PUT", f"records/{name}/k", "state")
        export = ("export", name, "--records", "--messages")
        host = f"names/{name}.hosts/host?session={session}"
        self.ok("PUT", host)
        self.assertIn("has hosts", self.cluster.ctl(*export, code=1))
        self.ok("DELETE", host)
        # A host that drains has only its actors left.
        self.ok("PUT", f"names/{name}/k?session={session}", "actor")
        self.assertIn("has hosts", self.cluster.ctl(*export, code=1))
        self.ok("DELETE", f"sessions/{session}")
        file = self.cluster.ctl(*export)
        self.assertIn("already has", self.cluster.ctl("import", "-", text=file, code=1))

        other = Cluster(sys.argv[1], sys.argv[2], "cluster_version = 5\n", size=1)
        self.addCleanup(other.close)
        until(lambda: other.metrics("1").get("cluster_version") == 5)
        refusal = other.ctl("import", "-", "--timeout=3s", text=file, code=3)
        self.assertIn("version 6", refusal)
        other.end("1")
        other.configure("1")
        other.start("1")
        until(lambda: other.metrics("1").get("cluster_version") == self.VERSION)
        done = other.ctl("import", "-", text=file)
        self.assertIn("stored 3 messages, with new IDs", done)
        self.assertIn("skipped 3 messages", other.ctl("import", "-", text=file))
        self.assertEqual(other.ctl(*export), file)

        def listed(cluster):
            all_ = cluster.get(f"/v1/messages/{name}")["messages"]
            return [one | {"id": None, "from_session": None} for one in all_]

        self.assertEqual(listed(other), listed(self.cluster))
        other.ask("PUT", f"{host}&ttl=1m")
        self.assertIn("has hosts", other.ctl("import", "-", text=file, code=1))

    def timer_line(self, key, sent_ms, delay_ms):
        timer = {"registry": self.registry, "key": key, "timer": "t", "method": "m"}
        times = {"sent_us": sent_ms * 1000, "due_us": (sent_ms + delay_ms) * 1000}
        return json.dumps(timer | times | {"request": "", "parked": False}) + "\n"

    def test_messages_are_added_once(self) -> None:
        self.ok("POST", f"messages/{self.registry}/other?method=m")
        file, add = self.timer_line("k", 1, 1), ("import", "-", "--add-messages")
        self.assertIn(add[-1], self.cluster.ctl("import", "-", text=file, code=1))
        self.assertIn("only one", self.cluster.ctl(*add, "--force", text=file, code=2))
        self.assertIn("stored 1 message", self.cluster.ctl(*add, text=file))
        self.assertEqual(self.keys_with_messages(), ["k", "other"])
        self.messages("discard", self.registry)
        self.assertIn("skipped 1 message", self.cluster.ctl(*add, text=file))
        self.assertEqual(self.keys_with_messages(), [])

    def test_messages_wait_for_the_records_of_their_file(self):
        self.ok("PUT", f"records/{self.registry}/k", "old")
        file = self.timer_line("k", 1, 1)
        file += json.dumps({"registry": self.registry, "key": "k", "record": "new"})
        refusal = self.cluster.ctl("import", "-", text=file, code=1)
        self.assertIn("1 message must still be imported", refusal)
        self.assertEqual(self.keys_with_messages(), [])
        done = self.cluster.ctl("import", "-", "--force", "--output=json", text=file)
        counts = {"stored": 1, "already_there": 0, "remaining": 0}
        self.assertEqual(json.loads(done)["messages"], counts)

    def test_timers_from_the_future_are_reported_and_rescheduled(self):
        name, hour = self.registry, 3_600_000
        now = self.messages("list", name)["now_ms"]
        sent = {"a": now + hour, "b": now + hour, "c": now}
        file = "".join(self.timer_line(key, at, hour) for key, at in sent.items())
        self.cluster.ctl("import", "-", text=file)
        self.assertIn("clock", self.cluster.ctl("messages", "list", name))
        totals = self.ok("GET", f"messages/{name}")["totals"]
        self.assertEqual(totals["sent_in_future"], 2)
        until(lambda: "messages reschedule" in self.cluster.ctl("status"))
        series = f'messages_sent_in_future{{type="{name}"}}'
        until(lambda: self.cluster.metrics("2").get(series) == 2)
        for words, count, warns in (["a", "--timer=t"], 1, 0), ([], 1, 1), ([], 0, 0):
            run = self.cluster.run_ctl("messages", "reschedule", name, *words)
            self.assertIn(b"rescheduled %d message" % count, run.stdout)
            self.assertEqual(run.stderr.count(b"SetTimerAt"), warns)
        self.assertEqual(self.messages("reschedule", name)["rescheduled"], 0)
        listed = self.messages("list", name)
        self.assertEqual(listed["totals"]["sent_in_future"], 0)
        delays = [one["due_ms"] - one["sent_ms"] for one in listed["messages"]]
        self.assertEqual(delays, [hour] * 3)

    def test_drop_and_export_mention_messages(self):
        name = self.registry
        self.cluster.ctl("send", name, "k", "m", "--delay=1h")
        for registry in name, f"{name}.hosts":
            hint = self.cluster.ctl("drop", registry, code=1)
            self.assertIn(f"messages discard {name}`", hint)
        refusal = self.refused(409, "conflict", "DELETE", f"registries/{name}")
        self.assertIn("messages or timers", refusal["title"])
        until(lambda: all(self.counts_messages(node) for node in "123"))
        export = [sys.argv[2], f"--endpoints={self.cluster.endpoints}", "export", name]
        run = subprocess.run(export, capture_output=True, text=True, check=True)
        self.assertIn("has messages or timers", run.stderr)
        self.assertIn("--messages", run.stderr)
        self.cluster.ctl("messages", "discard", name)
        self.cluster.ctl("drop", name)

    def counts_messages(self, node):
        return f'messages{{type="{self.registry}"}}' in self.cluster.metrics(node)

    def test_failures_name_their_cause(self):
        name = self.registry
        for words, code, cause in (
            (("send", name[1:], "k", "m"), 1, f"did you mean {name}"),
            (("send", name, "k"), 2, "METHOD is missing"),
            (("send", name, "k", "m" * 65), 1, "64 bytes"),
            (("send", name, "k", "m", "--delay=4000d"), 1, "10 years"),
            (("messages", "retyr", name), 2, "did you mean retry"),
            (("messages", "list"), 2, "TYPE is missing"),
            (("messages", "discard", name, ""), 2, "KEY is empty"),
            (("messages", "discard", name, "--method="), 2, "is empty"),
            (("messages", "discard", name, "--timer="), 2, "is empty"),
            (("records", "list", name, "--discard-messages"), 2, "only to `delete`"),
        ):
            self.assertIn(cause, self.cluster.ctl(*words, code=code))
        with self.assertRaisesRegex(raregistry.NotFound, "ever hosted"):
            self.client.unique("nobody").send("k", method="m")
        with self.assertRaisesRegex(raregistry.Invalid, "10 years"):
            self.client.unique(name).send("k", method="m", delay=float("inf"))

    def test_an_older_cluster_names_the_version(self):
        old = Cluster(sys.argv[1], sys.argv[2], "cluster_version = 4\n", size=1)
        self.addCleanup(old.close)
        until(lambda: old.metrics("1").get("cluster_version") == 4)
        status, refusal = old.ask("POST", "messages/t/k?method=m")
        self.assertEqual(status, 503)
        self.assertIn("version 5", refusal["detail"])
        sent = old.ctl("send", "t", "k", "m", "--timeout=3s", code=3)
        self.assertIn("version 5", sent)
        self.assertEqual(old.ask("DELETE", "messages/t/k?id=1")[0], 503)
        old.ctl("create", "t", "--kind=unique")
        for words in "k", "k --discard-messages", "--all --discard-messages":
            done = old.run_ctl("records", "delete", "t", *words.split())
            self.assertEqual(done.stderr, b"")
        with raregistry.Client(f"localhost:{old.http['1']}") as client:
            with self.assertRaisesRegex(raregistry.Unavailable, "version 5"):
                client.unique("t").send("k", method="m")


if __name__ == "__main__":
    main()
