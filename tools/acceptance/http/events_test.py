"""Event streams, read as a browser reads them.

Arguments: registryd, registryctl.
"""

import collections
import http.client
import json
import threading

from http_case import HttpCase, main
from cluster import TIMEOUT

Event = collections.namedtuple("Event", "id name data")


def read_events(response):
    """The events of a stream. An id stays in force until the next one."""
    last_id, fields = None, {}
    for line in response:
        if line.strip():
            field, _, text = line.decode().strip().partition(": ")
            fields[field] = text
            continue
        last_id = fields.get("id", last_id)
        if "data" in fields:
            yield Event(last_id, fields.get("event"), json.loads(fields["data"]))
        fields = {}


class EventsTest(HttpCase):
    def setUp(self):
        super().setUp()
        self.session = self.new_session()

    def change(self, method, key, value=""):
        path = f"names/{self.registry}/{key}?session={self.session}"
        self.ok(method, path, value)

    def watch(self, query="", headers=None):
        port = self.cluster.http["2"]
        connection = http.client.HTTPConnection("localhost", port, TIMEOUT)
        self.addCleanup(connection.close)
        path = f"/v1/changes/{self.registry}?output=stream{query}"
        connection.request("GET", path, headers=headers or {})
        response = connection.getresponse()
        self.addCleanup(response.close)
        self.assertEqual(response.status, 200)
        return read_events(response)

    def assert_next(self, events, *expected):
        """`expected`: the name and data["event"] of each next event."""
        seen = [next(events) for _ in expected]
        kinds = [(one.name, one.data["event"]) for one in seen]
        self.assertEqual(kinds, list(expected))
        return seen

    def test_reset_and_complete_come_with_and_without_a_name(self):
        self.change("PUT", "a")
        seen = self.assert_next(
            self.watch("&after=99999999"),
            ("reset", "reset"),
            (None, "reset"),
            (None, "registered"),
            (None, "complete"),
            ("complete", "complete"),
        )
        self.assertEqual(seen[3].data, seen[4].data)
        self.assertEqual(seen[4].id, str(seen[4].data["revision"]))

    def test_denied_comes_with_and_without_a_name(self):
        admin = self.cluster.administrator()
        account = "accounts/reader"
        secret = self.ok("PUT", f"{account}?allow=read:*", secret=admin)["secret"]
        events = self.watch(headers={"Authorization": f"Bearer {secret}"})
        self.assert_next(events, (None, "complete"), ("complete", "complete"))
        self.ok("DELETE", account, secret=admin)
        self.change("PUT", "a")
        self.assert_next(events, ("denied", "denied"), (None, "denied"))
        self.assertEqual(list(events), [])

    def test_a_list_that_was_interrupted_begins_again_after_a_reset(self):
        for key in "ab":
            self.change("PUT", key)
        (first,) = self.assert_next(self.watch(), (None, "registered"))
        self.assertEqual(first.id, "list")
        self.change("DELETE", "a")
        seen = self.assert_next(
            self.watch(headers={"Last-Event-ID": first.id}),
            ("reset", "reset"),
            (None, "reset"),
            (None, "registered"),
            (None, "complete"),
        )
        self.assertEqual(seen[2].data["key"], "b")

    def test_a_list_of_many_pages_under_writes_adds_up_to_the_state(self):
        keys = [f"{number:02}" for number in range(60)]
        for key in keys:
            self.change("PUT", key, "first")

        def write():
            for low, high in zip(keys[:20], reversed(keys)):
                self.change("DELETE", low)
                self.change("PUT", high, "second")
            self.change("PUT", "last")

        writer = threading.Thread(target=write)
        events = self.watch("&limit=1")
        writer.start()
        self.addCleanup(writer.join)
        copy, complete = {}, False
        while not (complete and "last" in copy):
            data = next(events).data
            if data["event"] == "complete":
                complete = True
            elif data["event"] == "unregistered":
                del copy[data["key"]]
            else:
                self.assertEqual(data["key"] in copy, data["event"] == "updated")
                copy[data["key"]] = data["registration"]
        state = self.ok("GET", f"names/{self.registry}")["registrations"]
        self.assertEqual(copy, {one["key"]: one["registration"] for one in state})


if __name__ == "__main__":
    main()
