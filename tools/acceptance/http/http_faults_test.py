"""Tests what an HTTP client sees when nodes, connections or the client fail.

The programs are found below the working directory.
"""

import concurrent.futures
import ctypes
import http.client
import json
import signal
import socket
import struct
import subprocess
import unittest

import skip
from cluster import Cluster, freeze, until

ME, OTHER = "session=11111111-aaaa", "session=22222222-bbbb"


def lose_power(link):
    """The socket drops every packet from now on, and acknowledges nothing."""
    so_attach_filter, return_constant = 26, 6
    program = ctypes.create_string_buffer(struct.pack("HBBI", return_constant, 0, 0, 0))
    whole = struct.pack("HP", 1, ctypes.addressof(program))
    try:
        link.sock.setsockopt(socket.SOL_SOCKET, so_attach_filter, whole)
    except PermissionError:
        skip.require(False, "the permission to filter a socket")


def events(stream):
    """The last id, and the data, of each event that `onmessage` receives."""
    last, named = None, False
    for line in stream:
        field, _, text = line.decode().strip().partition(": ")
        if field == "id":
            last = text
        elif field == "event":
            named = True
        elif field == "data":
            if not named:
                yield last, json.loads(text)
            named = False


class ClusterCase(unittest.TestCase):
    KEYS = ""

    def setUp(self):
        self.members = Cluster(more=self.KEYS)
        self.addCleanup(self.members.close)
        self.members.ctl("create", "s", "--kind=unique")
        self.ask = self.members.ask
        self.leader, self.follower, self.third = self.members.roles()

    def ok(self, *request, **more):
        status, body = self.ask(*request, **more)
        self.assertEqual(status, 200, body)
        return body

    def open(self, *request, **more):
        link = self.members.send(*request, **more)
        self.addCleanup(link.close)
        response = link.getresponse()
        self.addCleanup(response.close)
        return response

    def signal(self, how, *nodes):
        for node in nodes:
            process = self.members.nodes[node].process
            if how == signal.SIGSTOP:
                freeze(process)
            else:
                process.send_signal(how)

    def goes(self, key):
        self.assertEqual(
            self.ok("GET", f"names/s/{key}?gone&wait=50s")["registrations"], []
        )


class MembersFailTest(ClusterCase):
    def test_the_leader_dies_before_it_responds(self):
        self.ok("PUT", f"names/s/n?{ME}&ttl=60s&integer", "0")

        def add(number):
            if number == 100:
                self.members.end(self.leader)
            return self.ok("POST", "names/s/n?add=1", node=self.follower)["previous"]

        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            self.assertEqual(sorted(pool.map(add, range(200))), list(range(200)))

    def test_a_write_without_a_majority_may_be_repeated(self):
        self.ok("PUT", f"names/s/first?{OTHER}&ttl=60s", node=self.leader)
        self.signal(signal.SIGSTOP, self.follower, self.third)
        put = ("PUT", f"names/s/a?{ME}&ttl=60s", "x", self.leader)
        status, body = self.ask(*put)
        # The status is 503 if the leader stepped down before the request arrived.
        self.assertIn(
            (status, body["error"]), [(504, "outcome_unknown"), (503, "unavailable")]
        )
        self.assertIn("age_ms", self.ok("GET", "names/s?at_least=0", node=self.leader))
        self.signal(signal.SIGCONT, self.follower, self.third)
        self.assertEqual(self.ok(*put)["registration"]["value"], "x")

    def test_the_asked_member_dies(self):
        put = ("PUT", f"names/s/a?{ME}&ttl=60s", "x")
        self.addCleanup(self.members.send(*put, self.follower).close)
        done = self.ok("GET", "names/s/a?wait=50s", node=self.leader)
        self.members.end(self.follower)
        again = self.ok(*put, self.third)
        self.assertEqual([again["registration"]], done["registrations"])
        for removed in (1, 0):
            body = self.ok("DELETE", f"names/s/a?{ME}", node=self.third)
            self.assertEqual(body["removed"], removed)

    def test_a_member_that_is_cut_off_breaks_the_transfer_off(self):
        held = self.open("PUT", "names/s/a?hold&ttl=2s", node=self.follower)
        self.assertTrue(json.loads(held.readline())["held"])
        self.signal(signal.SIGSTOP, self.leader, self.third)
        with self.assertRaises(http.client.IncompleteRead):
            held.read()

    def names_outlive_their_member(self, how):
        path = f"names/s/a?{ME}&hold&ttl=60s"
        held = self.open("PUT", path, node=self.follower)
        first = json.loads(held.readline())
        self.members.end(self.follower, how)
        with self.assertRaises(http.client.IncompleteRead):
            held.read()
        taken = self.ask("PUT", f"names/s/a?{OTHER}&ttl=9s", node=self.third)
        self.assertEqual(taken[0], 409)
        again = self.open("PUT", path, node=self.third)
        self.assertEqual(json.loads(again.readline()), first)

    def test_a_member_is_upgraded(self):
        self.names_outlive_their_member(signal.SIGTERM)

    def test_a_member_is_killed(self):
        self.names_outlive_their_member(signal.SIGKILL)


class ClientsFailTest(ClusterCase):
    def test_heartbeats_in_a_duplicate_registry(self):
        for node in "123123":
            self.ok("PUT", f"names/d/a?{ME}&ttl=60s&create=duplicate", "x", node)
        self.assertEqual(self.ok("GET", "names/d?count")["count"], 1)

    def test_a_put_arrives_after_its_delete(self):
        put = ("PUT", f"names/s/a?{ME}&ttl=1s", "x")
        self.ok(*put)
        self.ok("DELETE", "sessions/11111111-aaaa")
        self.ok(*put)
        self.goes("a")

    def test_the_holder_of_a_lock_is_paused(self):
        self.ok("PUT", f"names/s/lock?{ME}&ttl=1s")
        second = self.ok("PUT", f"names/s/lock?{OTHER}&ttl=60s&wait=50s")
        self.ok("DELETE", f"names/s/lock?{OTHER}")
        status, body = self.ask("PUT", f"names/s/lock?{ME}")
        self.assertEqual((status, body["error"]), (409, "session_expired"))
        third = self.ok("PUT", f"names/s/lock?{ME}&ttl=60s")
        tokens = [one["registration"]["revision"] for one in (second, third)]
        self.assertLess(*tokens)

    def test_a_request_that_names_a_session_renews_it(self):
        self.open("PUT", "names/s/renewed?hold&ttl=2s").readline()
        self.open("PUT", f"names/s/stopped?{ME}&hold&ttl=3s").readline()
        self.goes("stopped")
        self.ok("GET", "names/s/renewed")

    def test_the_machine_of_a_holder_loses_power(self):
        link = self.members.send("PUT", "names/s/a?hold&ttl=2s")
        self.addCleanup(link.close)
        self.ok("GET", "names/s/a?wait=50s")
        lose_power(link)
        self.goes("a")

    def test_a_stream_goes_on_behind_each_event(self):
        """A stream also resumes within one revision, and at another node."""
        after = self.ok("GET", "names/s")["revision"]
        for key in "abc":
            self.ok("PUT", f"names/s/{key}?{ME}&ttl=60s")
        self.ok("DELETE", "sessions/11111111-aaaa")
        self.ok("PUT", f"names/s/d?{OTHER}&ttl=60s")
        seen = ""
        for node in "1231231":
            path = f"changes/s?output=stream&after={after}"
            after, change = next(events(self.open("GET", path, node=node)))
            seen += change["key"]
        self.assertEqual(seen, "abcabcd")

    def test_a_stream_that_cannot_go_on_begins_again(self):
        after = self.ok("GET", "names/s")["revision"]
        self.ok("DELETE", "registries/s")
        self.ok("PUT", f"names/s/a?{ME}&ttl=60s&create=unique")
        self.assertEqual(self.ask("GET", f"changes/s?after={after}")[0], 410)
        stream = events(self.open("GET", f"changes/s?output=stream&after={after}"))
        kinds = [next(stream)[1]["event"] for _ in range(3)]
        self.assertEqual(kinds, ["reset", "registered", "complete"])

    def test_a_revision_that_was_never_given_out(self):
        self.assertEqual(self.ask("GET", "changes/s?after=999999&wait=1s")[0], 410)

    def test_a_reader_stops_reading(self):
        """The reader falls behind by more than the kernel and the node buffer."""
        stream = events(self.open("GET", "changes/s?output=stream"))
        self.assertEqual(next(stream)[1]["event"], "complete")
        keys = [str(number) for number in range(200)]
        for key in keys:
            self.ok("PUT", f"names/s/{key}?{ME}&ttl=60s", "x" * 60_000)
        self.assertEqual([next(stream)[1]["key"] for _ in keys], keys)

    def test_many_watchers_come_back_one_by_one(self):
        streams = [self.open("GET", "changes/s?output=stream") for _ in range(200)]
        self.assertEqual(streams[0].headers["X-Accel-Buffering"], "no")
        retries = {int(stream.readline().split()[1]) // 500 for stream in streams}
        self.assertEqual(retries, {1, 2, 3, 4, 5})
        self.ok("PUT", f"names/s/a?{ME}&ttl=60s")
        for stream in map(events, streams):
            self.assertEqual([next(stream)[1].get("key") for _ in "12"], [None, "a"])


class SeenFromOutsideTest(ClusterCase):
    def test_metrics_follow_what_clients_do_and_name_none_of_it(self):
        def measured_peers():
            names = self.members.metrics(self.leader)
            return sum(name.startswith("peer_round_trip") for name in names)

        until(lambda: measured_peers() == 2)
        before = set(self.members.metrics(self.leader))
        self.ok("PUT", f"names/%22%7D%0A/a?{ME}&ttl=60s&create=unique")
        self.ask("PUT", f"names/%22%7D%0A/a?{OTHER}&ttl=60s&wait=1ms")
        until(lambda: self.members.metrics(self.leader)["waiting"] == 1)
        now = self.members.metrics(self.leader)
        self.assertEqual(set(now), before)
        self.assertEqual(now["registries"], 2)
        self.assertEqual(now['connections{listener="peer"}'], 2)
        self.assertGreater(now["commit_seconds_count"], 2)
        self.assertGreater(now["turn_seconds_count"], now["commit_seconds_count"])

    def test_each_limit_is_named(self):
        for path, size, status, words in (
            (f"names/s/a?{ME}&ttl=9s", 65_537, 413, "64 KiB"),
            (f"names/s/{'k' * 1025}?{ME}&ttl=9s", 1, 413, "key"),
            (f"names/{'r' * 256}/a?{ME}&ttl=9s", 1, 413, "registry"),
            (f"names/s/{'k' * 17_000}", 1, 431, "16 KiB"),
            (f"names/s/a?session={'s' * 65}&ttl=9s", 1, 400, "64"),
            (f"names/s/a?{ME}&ttl=25h", 1, 400, "24h"),
            ("calls/s/a", 1_000_001, 413, "1,000,000"),
        ):
            with self.subTest(words):
                actual, body = self.ask("PUT", path, "x" * size)
                self.assertEqual(actual, status, body)
                self.assertIn(words, body["title"] + body["detail"])


class AccountsTest(ClusterCase):
    KEYS = "requests_per_second = 50\nsessions_per_account = 3\n"

    def setUp(self):
        super().setUp()
        self.admin = self.members.administrator(self.KEYS)
        made = self.ok("PUT", "accounts/web?allow=write:s:web/", secret=self.admin)
        self.web = made["secret"]

    def test_a_stream_ends_with_its_account(self):
        path = "changes/s?prefix=web/&output=stream"
        stream = events(self.open("GET", path, secret=self.web))
        last, _ = next(stream)
        self.ok("DELETE", "accounts/web", secret=self.admin)
        self.ok("PUT", f"names/s/web/1?{ME}&ttl=60s")
        self.assertEqual([one for _, one in stream], [{"event": "denied"}])
        again = self.ask("GET", f"{path}&after={last}", secret=self.web)
        self.assertEqual(again[0], 401)
        wrong = 'denied_total{reason="wrong_secret"}'
        until(lambda: any(self.members.metrics(node)[wrong] for node in "123"))

    def test_a_range_needs_permission_for_all_of_it(self):
        status, body = self.ask("GET", "names/s?prefix=we", secret=self.web)
        self.assertEqual(status, 403)
        self.assertIn("has write:s:web/", body["detail"])

    def test_a_session_passes_to_the_first_account(self):
        put = ("PUT", f"names/s/web/1?{ME}&ttl=60s")
        token = self.ok(*put, "a")["registration"]["revision"]
        mine = self.ok(*put, "b", secret=self.web)
        self.assertEqual(mine["registration"]["revision"], token)
        self.assertEqual(self.ask(*put, "c")[1]["error"], "permission_denied")

    def allow_anonymous(self, permission):
        self.ok("PUT", f"accounts/anonymous?allow={permission}", secret=self.admin)

    def test_anonymous_renews_and_holds_at_any_node(self):
        self.allow_anonymous("write:s")
        for node in "12":
            self.ok("PUT", f"names/s/a?{ME}&ttl=60s", node=node)
        held = self.open("PUT", "sessions/11111111-aaaa?ttl=60s&hold", node="2")
        self.assertEqual(held.status, 200)

    def test_a_restarted_node_is_not_open(self):
        self.allow_anonymous("none")
        until(lambda: self.ask("GET", "status")[0] == 401)
        for node in "123":
            self.members.end(node, signal.SIGTERM)
        self.members.start("1", "tools/registryd")
        until(lambda: "starting" not in str(self.ask("GET", "status")))
        status, body = self.ask("GET", "status")
        self.assertEqual(status, 503)
        self.assertIn("change of accounts", body["detail"])

    def test_a_recording_has_no_secret_and_needs_a_permission(self):
        for port in (self.members.clients["1"], self.members.peers["1"]):
            link = http.client.HTTPConnection("127.0.0.1", port)
            self.addCleanup(link.close)
            link.request("GET", "/", headers={"Authorization": f"Bearer {self.web}"})
            self.assertIn(b"own protocol", link.getresponse().read())
        peer = f"--endpoints=127.0.0.1:{self.members.peers['1']}"
        subprocess.run(
            ["tools/registryctl", peer, "registries"],
            env={"RAREGISTRY_SECRET": self.web},
            capture_output=True,
            check=False,
        )
        subprocess.run(
            ["tools/registryctl", f"--endpoints={self.members.endpoints}"]
            + ["debug", "dump"],
            env={"RAREGISTRY_SECRET": self.web},
            capture_output=True,
            check=False,
        )
        status = self.members.ctl("status", "--output=json", secret=self.admin)
        self.assertIn('"recorder"', status)
        self.assertNotRegex(status, '"saved":[1-9]|"saving":true')
        self.members.ctl("debug", "dump", secret=self.admin)
        for recording in until(self.recordings):
            self.assertFalse(self.web.encode() in recording.read_bytes())

    def recordings(self):
        return list((self.members.directory / "n1").rglob("*.trace"))

    def test_a_secret_is_never_in_a_url_or_a_flag(self):
        status, body = self.ask("GET", f"registries?secret={self.web}")
        self.assertEqual(status, 400)
        output = self.members.ctl("registries", f"--secret={self.web}", code=2)
        self.assertNotIn(self.web, output + json.dumps(body))

    def test_a_lost_secret_is_made_anew(self):
        secret = self.ok("POST", "accounts/web", secret=self.admin)["secret"]
        self.assertNotEqual(secret, self.web)
        self.ok("GET", "registries", secret=secret)

    def test_one_account_has_too_many_sessions(self):
        def open_session(number, secret):
            return self.ask("PUT", f"sessions/session-{number}?ttl=60s", secret=secret)

        # The node that serves the requests uses one of the three sessions.
        responses = [open_session(number, self.web) for number in (1, 2, 3, 1)]
        self.assertEqual([status for status, _ in responses], [200, 200, 507, 200])
        self.assertIn("sessions_per_account = 3", responses[2][1]["detail"])
        words = ("register", "s", "web/1", "x", "--ttl=9s")
        output = self.members.ctl(*words, secret=self.web, code=1)
        self.assertIn("sessions_per_account = 3", output)
        self.assertEqual(open_session(3, self.admin)[0], 200)
        self.ok("DELETE", "sessions/session-1", secret=self.web)
        self.members.ctl(*words, secret=self.web)

    def test_one_account_asks_too_often(self):
        path = "names/s/web/1"
        self.ok("PUT", f"{path}?{ME}&ttl=60s")
        links = [self.members.send("GET", path, secret=self.web) for _ in range(600)]
        for link in links:
            self.addCleanup(link.close)
        self.ok("GET", path, secret=self.admin)
        bodies = [json.load(link.getresponse()) for link in links]
        refused = [one for one in bodies if "error" in one]
        self.assertLessEqual(len(refused), 550)
        self.assertIn("requests_per_second = 50", refused[0]["detail"])


if __name__ == "__main__":
    unittest.main()
