"""Processes, fences, kinds, counts and boolean parameters, on a real cluster.

Arguments: registryd, registryctl.
"""

import json
import signal

from http_case import HttpCase, main
from cluster import until

# A waiting PUT looks at its queue position three times in each lease.
SHORT_LEASE = "ttl=6s"


class WritesCase(HttpCase):
    def setUp(self):
        self.await_version()
        super().setUp()
        self.me, self.other = self.new_session(), self.new_session()
        self.mine = f"{self.name}?session={self.me}"
        self.theirs = f"{self.name}?session={self.other}"

    def queue(self):
        return self.ok("GET", f"queue/{self.registry}/k")["waiting"]

    def start_waiting(self, path):
        """A PUT at node 2 that has taken its queue position."""
        waiting = self.start("PUT", f"{path}&wait=50s", "waiter", node="2")
        until(self.queue)
        return waiting

    def assert_fenced(self, *request):
        self.assertEqual(self.refused(409, "conflict", *request)["detail"], "process")


class NamesTest(WritesCase):
    def test_a_session_tells_the_cluster_version(self):
        for node in "123":
            renewed = self.ok("PUT", f"sessions/{self.me}", node=node)
            self.assertEqual(renewed["cluster_version"], self.VERSION)
        with self.start("PUT", f"sessions/{self.me}?hold").getresponse() as held:
            first_line = json.loads(held.readline())
        self.assertEqual(first_line["cluster_version"], self.VERSION)

    def test_the_wrong_kind_changes_nothing(self):
        for kind, wrong in (("duplicate", "unique"), ("unique", "duplicate")):
            registry = self.new_registry(kind)
            self.ok("PUT", f"names/{registry}/mine?session={self.me}", "old")
            before = self.ok("GET", f"names/{registry}")
            for key, value in (("mine", "new"), ("mine", "old"), ("fresh", "new")):
                path = f"names/{registry}/{key}?session={self.me}&create={wrong}"
                self.refused(409, "kind_mismatch", "PUT", path, value)
            after = self.ok("GET", f"names/{registry}")
            self.assertEqual(after["registrations"], before["registrations"])
            since = f"changes/{registry}?after={before['revision']}&wait=1ms"
            self.assertEqual(self.ok("GET", since)["changes"], [])

    def test_a_refused_hold_leaves_a_named_session_open(self):
        kept = f"names/{self.registry}/kept"
        self.ok("PUT", f"{kept}?session={self.me}", "v")
        self.ok("PUT", self.theirs, "v")
        self.refused(409, "already_registered", "PUT", f"{self.mine}&hold", "v")
        # The node's commands are ordered, so this one follows any cleanup.
        self.ok("PUT", self.theirs, "w")
        self.assertEqual(len(self.holders(kept)), 1)

    def test_delete_cancels_a_waiting_put(self):
        self.ok("PUT", self.theirs, "holder")
        path = f"{self.name}?session={self.me}-waits"
        waiting = self.start_waiting(f"{path}&{SHORT_LEASE}")
        self.ok("DELETE", path)
        self.ok("DELETE", self.theirs)
        status, body = self.finish(waiting)
        self.assertEqual((status, body.get("error")), (409, "already_registered"))
        self.assertEqual((self.holders(), self.queue()), ([], []))

    def test_a_timeout_keeps_the_queue_position(self):
        self.ok("PUT", self.theirs, "holder")
        self.refused(409, "already_registered", "PUT", f"{self.mine}&wait=1ms", "next")
        self.ok("DELETE", self.theirs)
        self.assertEqual(self.holders()[0]["value"], "next")

    def test_the_holders_of_a_key_are_counted(self):
        registry = self.new_registry("duplicate")
        for key, session in (("k", self.me), ("k", self.other), ("k2", self.me)):
            self.ok("PUT", f"names/{registry}/{key}?session={session}", "v")
        counted = self.ok("GET", f"names/{registry}/k?count")
        self.assertGreater(counted.pop("revision"), 0)
        self.assertEqual(counted, {"registry": registry, "key": "k", "count": 2})
        self.assertEqual(self.ok("GET", f"names/{registry}/free?count")["count"], 0)
        self.refused(404, "not_found", "GET", "names/missing/k?count")

    def test_processes_of_one_session_exclude_each_other(self):
        first = self.ok("PUT", f"{self.mine}&process=1", "v")["registration"]
        self.assertEqual(first["process"], 1)
        second = f"{self.mine}&process=2"
        refusal = self.refused(409, "already_registered", "PUT", second, "v")
        self.assertEqual(refusal["holder"], first)
        again = self.ok("PUT", f"{self.mine}&process=1", "v", node="3")
        self.assertEqual(again["registration"], first)
        waiting = self.start_waiting(second)
        self.assertNotIn("token", self.queue()[0])
        self.assertEqual(self.ok("DELETE", f"{self.mine}&process=1")["removed"], 1)
        granted = self.finish(waiting)[1]["registration"]
        self.assertEqual(granted["process"], 2)
        self.assertGreater(granted["revision"], first["revision"])
        self.assertEqual(granted["token"], granted["revision"])
        late = self.ok("DELETE", f"{self.mine}&process=1")
        self.assertEqual((late["removed"], len(self.holders())), (0, 1))

    def test_one_session_holds_a_duplicate_key_twice(self):
        name = f"names/{self.new_registry('duplicate')}/k"
        for process in (1, 2, 2):
            self.ok("PUT", f"{name}?session={self.me}&process={process}", "v")
        self.assertEqual([one["process"] for one in self.holders(name)], [1, 2])
        self.ok("DELETE", f"{name}?session={self.me}&process=1")
        self.assertEqual([one["process"] for one in self.holders(name)], [2])

    def test_only_the_holding_process_changes_the_value(self):
        self.refused(404, "not_found", "POST", f"{self.mine}&process=1", "w")
        self.ok("PUT", f"{self.mine}&process=1", "v")
        self.refused(409, "not_owner", "POST", f"{self.mine}&process=2", "w")
        changed = self.ok("POST", f"{self.mine}&process=1", "x")
        self.assertEqual((changed["previous"], self.holders()[0]["value"]), ("v", "x"))

    def test_a_released_process_is_fenced_in_either_order(self):
        self.ok("PUT", f"{self.mine}&process=1", "v")
        for process in (1, 2):  # the PUT of process 2 is late
            path = f"{self.mine}&process={process}"
            self.assertEqual(self.ok("DELETE", path)["removed"], 2 - process)
            for query in ("", "&wait=50s", "&ttl=10m", "&hold"):
                self.assert_fenced("PUT", path + query, "v")
            self.assert_fenced("POST", path, "v")
        self.assertEqual(self.holders(), [])

    def test_delete_of_a_process_succeeds_with_nothing_to_remove(self):
        self.ok("PUT", self.theirs, "v")
        for path in (
            f"{self.mine}&process=1",
            f"names/missing/k?session={self.me}&process=2",
            f"{self.name}?session=never-opened&process=3",
        ):
            self.assertEqual(self.ok("DELETE", path)["removed"], 0)
        for process in (1, 2):
            self.assert_fenced("PUT", f"{self.mine}&process={process}", "v")
        self.assertEqual(len(self.holders()), 1)

    def test_delete_fences_a_waiting_process(self):
        self.ok("PUT", self.theirs, "holder")
        path = f"{self.name}?session={self.me}-waits&process=1"
        waiting = self.start_waiting(f"{path}&{SHORT_LEASE}")
        self.ok("DELETE", path)
        self.ok("DELETE", self.theirs)
        status, body = self.finish(waiting)
        self.assertEqual((status, body.get("detail")), (409, "process"))
        self.assertEqual((self.holders(), self.queue()), ([], []))

    def test_a_process_is_released_with_its_last_name_or_as_a_whole(self):
        def path(key, process=1):
            return f"names/{self.registry}/{key}?session={self.me}&process={process}"

        for key in "ab":
            self.ok("PUT", path(key), "v")
        self.ok("DELETE", path("a"))
        self.ok("PUT", path("c"), "v")
        self.ok("PUT", path("d", 2), "v")
        released = self.ok("DELETE", f"sessions/{self.me}?process=1")
        self.assertEqual((released["process"], released["removed"]), (1, 2))
        self.assert_fenced("PUT", path("a"), "v")
        self.assertEqual(self.ok("GET", f"keys/{self.registry}")["keys"], ["d"])

    def test_old_numbers_count_as_released_unless_they_have_a_name(self):
        self.ok("PUT", f"{self.mine}&process=1", "v")
        for process in range(3, 3 + 257):
            self.ok("DELETE", f"sessions/{self.me}?process={process}")
        free = f"names/{self.registry}/free?session={self.me}"
        for process in (2, 3, 259):
            self.assert_fenced("PUT", f"{free}&process={process}", "v")
        self.ok("PUT", f"{self.mine}&process=1", "w")
        self.ok("PUT", f"{free}&process=260", "v")

    def test_fences_end_with_the_session(self):
        path = f"{self.mine}&process=1"
        self.ok("DELETE", path)
        ended = self.ok("DELETE", f"sessions/{self.me}")["session"]
        self.refused(409, "session_expired", "PUT", path, "v")
        reopened = self.ok("PUT", f"{path}&ttl=10m", "v")["registration"]
        self.assertGreater(reopened["session"], ended)

    def test_a_process_is_a_number_in_a_named_session(self):
        for path in (
            f"{self.mine}&process=-1",
            f"{self.mine}&process={2**53}",
            f"{self.name}?hold&process=1",
        ):
            self.refused(400, "invalid", "PUT", path, "v")
        self.refused(400, "invalid", "DELETE", f"{self.name}?force&process=1")
        self.ok("PUT", f"{self.mine}&process={2**53 - 1}", "v")

    def test_the_spellings_of_a_boolean(self):
        on = ("", "=", "=true", "=1", "=yes", "=on", "=TRUE", "=On")
        off = ("=false", "=0", "=no", "=off", "=False", "=OFF")
        for word in on + off:
            value = self.ok("PUT", f"{self.mine}&integer{word}", "07")
            self.assertEqual(value["registration"]["value"], 7 if word in on else "07")

    def test_every_boolean_can_be_off_and_refuses_other_words(self):
        self.assertFalse(self.ok("PUT", f"{self.mine}&hold=false", "v")["held"])
        self.refused(400, "invalid", "DELETE", f"{self.name}?force=false")
        self.refused(409, "not_owner", "DELETE", f"{self.theirs}&force=false")
        self.assertEqual(len(self.holders()), 1)
        free = f"names/{self.registry}/free"
        self.refused(404, "not_found", "GET", f"{free}?gone=no")
        self.refused(404, "not_found", "POST", f"{free}?add=1&create=0")
        self.ok("POST", f"{free}?add=1&create=unique")
        for path in (self.name, f"names/{self.registry}"):
            self.assertIn("registrations", self.ok("GET", f"{path}?count=off"))
        voters = self.ok("PUT", "members/n3?learner=false")["members"]
        self.assertEqual({member["after"] for member in voters}, {"voter"})
        for method, path in (
            ("PUT", f"{self.mine}&hold"),
            ("PUT", f"{self.mine}&integer"),
            ("PUT", "members/n3?learner"),
            ("DELETE", f"{self.name}?force"),
            ("GET", f"{self.name}?gone"),
            ("GET", f"{self.name}?count"),
            ("POST", f"{free}?add=1&create"),
        ):
            body = self.refused(400, "invalid", method, f"{path}=maybe")
            self.assertIn("true or false", body["title"])


class OutageTest(WritesCase):
    def test_a_failure_after_the_queue_position_was_taken_is_unknown(self):
        self.ok("PUT", self.theirs, "holder")
        path = f"{self.name}?session={self.me}-waits&{SHORT_LEASE}"
        waiting = self.start_waiting(path)
        for node in "13":
            self.cluster.end(node, signal.SIGKILL)
        status, body = self.finish(waiting)
        self.assertEqual((status, body["error"]), (504, "outcome_unknown"))


if __name__ == "__main__":
    main()
