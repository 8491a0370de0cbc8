"""What watches, subscriptions and held names tell their owners, on virtual time."""

import json
import unittest
from typing import Any

from raregistry import Invalid, Unavailable
from raregistry._holds import Hold
from raregistry._machine import CLOSED, Call, Machine
from raregistry._nodes import LONG_POLL
from raregistry._operations import Watch, _apply
from raregistry._requests import Exchange, Parameters, Request, Response, Send
from raregistry._subscriptions import Subscription
from world import LEASE, TIMEOUT, Client, World


class NamesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.world = World(0)
        self.client = Client(self.world, "client")
        self.reports: list[str] = []
        self.client.machine.holds.on_lost = lambda hold: self.reports.append(hold.key)

    def hold(self, client: Client, key: str) -> None:
        hold = Hold("r", "unique", key, "", register_again=True)
        call = Call(lambda machine: machine.holds.acquire(hold), lambda *_: None)
        client.do(lambda: client.machine.start(call))
        self.world.run(1)

    def test_a_watch_reports_an_outage_and_its_end_once(self) -> None:
        self.hold(Client(self.world, "other"), "name")
        watch = Watch({"registry": "r", "prefix": "quiet"}, self.reports.append)
        call = Call(lambda machine: watch.fill(machine.nodes), lambda *_: None)
        self.client.do(lambda: self.client.machine.start(call))
        self.world.run(2 * LONG_POLL)
        self.assertEqual(self.reports, [])
        self.world.outage_until = self.world.now + 5 * LONG_POLL
        self.world.run(5 * LONG_POLL)
        self.assertIn("the watch of 'r/quiet' is not current", self.reports.pop())
        self.world.run(TIMEOUT)
        self.assertEqual(self.reports, ["the watch of 'r/quiet' is current again"])

    def test_a_watch_lists_its_names_again_after_compacted(self) -> None:
        other, cluster = Client(self.world, "other"), self.world.cluster
        self.hold(other, "removed")
        self.hold(other, "kept")
        watch = Watch({"registry": "r", "prefix": ""}, self.reports.append)

        def read() -> list[tuple[str, str]]:
            call = Call(lambda machine: watch.fill(machine.nodes), lambda *_: None)
            watch.unread.clear()
            self.client.do(lambda: self.client.machine.start(call))
            self.world.run(1)
            return [(one.event, one.registration.key) for one in watch.unread]

        self.assertEqual(len(read()), 2)
        cluster.force_out("removed")
        for _ in range(1000):
            cluster.rewrite("kept")
        self.assertEqual(read(), [("unregistered", "removed"), ("updated", "kept")])
        self.assertIn("lists its names again", self.reports[0])

    def test_a_change_of_a_later_release_is_understood(self) -> None:
        holder = {"value": "v", "session": 2, "revision": 3, "modified": 3, "new": 1}
        added = {"event": "registered", "key": "k", "revision": 3, "new": 1}
        added["registration"] = holder
        removed = {**added, "event": "unregistered", "revision": 4, "reason": "new"}
        state: dict[Any, Any] = {}
        changes = _apply(state, {"changes": [added, removed], "new": 1})
        self.assertEqual([one.reason for one in changes], [None, "new"])
        self.assertEqual(state, {})

    def test_a_name_is_reported_unless_it_is_registered_again(self) -> None:
        for key in ("removed", "taken", "regained"):
            self.hold(self.client, key)
        self.world.cluster.force_out("removed")
        self.world.run(LEASE)
        self.client.paused_until = self.world.now + 3 * LEASE
        self.world.run(2 * LEASE)
        self.hold(Client(self.world, "other"), "taken")
        self.world.run(3 * LEASE)
        self.assertEqual(self.reports, ["removed", "taken"])


class SubscriptionTest(unittest.TestCase):
    def setUp(self) -> None:
        self.reports: list[str] = []
        self.machine = machine = Machine(["a"], LEASE, TIMEOUT, "secret", {})
        where: Parameters = {"registry": "r", "key": "k"}
        request = Request("POST", "/", where, expects=None, stream=True, events=True)
        self.state = state = Subscription(request, self.reports.append)
        machine.start(Call(lambda _: state.follow(machine.nodes), state.on_end))
        (send,) = (one for one in machine.run(0) if isinstance(one, Send))
        self.exchange = send.exchange
        self.exchange.on_response(Response(200, b"data: 1\n\n"))
        self.assertEqual(self.next(), b"1")

    def receive(self, event: str) -> None:
        problem = json.dumps({"error": "unavailable", "title": "the cause"})
        data = problem if event else "1"
        self.exchange.unread += f"event: {event}\ndata: {data}\n\n".encode()
        self.exchange.signal.notify()
        self.machine.run(0)

    def next(self) -> Any:
        errors: list[Any] = []
        call = Call(lambda _: self.state.fill(), lambda _, error: errors.append(error))
        self.machine.start(call)
        self.machine.run(0)
        taken, self.state.taken = self.state.taken, None
        return errors[0] or taken

    def test_an_outage_and_its_end_are_reported_once(self) -> None:
        for event in ("waiting", "waiting", "", ""):
            self.receive(event)
        began, ended = self.reports
        self.assertRegex(began, "'r/k' is not current.*the cause")
        self.assertEqual(ended, "the subscription to 'r/k' is current again")

    def test_the_end_invites_only_one_retry(self) -> None:
        self.receive("end")
        self.assertIs(type(self.next()), Unavailable)
        for _ in range(2):
            error = self.next()
            self.assertIs(type(error), Invalid)
            self.assertRegex(str(error), "has ended.*the cause")

    def test_a_closed_subscription_stays_closed(self) -> None:
        self.machine.close(1, lambda *_: None)
        self.assertEqual([self.next().name, self.next().name], [CLOSED, CLOSED])


class LostRelayTest(unittest.TestCase):
    """A node may be embedded in the host that a subscription crashes."""

    STOPS = "this node did not relay the call: it is shutting down"
    SPARES = "the actor's host may have crashed, and another crash could cost"

    def subscribe(self, **options: int) -> None:
        self.reports: list[str] = []
        self.machine = machine = Machine(["a"], LEASE, TIMEOUT, "secret", {})
        where: Parameters = {"registry": "r", "key": "k", **options}
        request = Request("POST", "/", where, expects=None, stream=True, events=True)
        state = Subscription(request, self.reports.append)
        machine.start(Call(lambda _: state.follow(machine.nodes), state.on_end))
        self.exchange = self.next_attempt()

    def next_attempt(self) -> Exchange:
        now = self.machine.scheduler.now
        while True:
            for effect in self.machine.run(now):
                if isinstance(effect, Send):
                    return effect.exchange
            now = max(now, self.machine.next_time())

    def is_after_crash(self, *events: str, sent: bool = True) -> bool:
        """Ends the connection after responses ("") and waits (their details)."""
        self.exchange.sent = sent
        for detail in events:
            problem = json.dumps({"error": "unavailable", "detail": detail})
            event = f"event: waiting\ndata: {problem}" if detail else "data: 1"
            self.exchange.on_response(Response(200, f"{event}\n\n".encode()))
        self.exchange.on_failure(Unavailable("closed"))
        self.exchange = self.next_attempt()
        return "after_crash" in self.exchange.request.parameters

    def test_a_crash_is_passed_on_until_the_next_response(self) -> None:
        self.subscribe(max_host_crashes=1)
        self.assertFalse(self.is_after_crash(sent=False))
        self.assertFalse(self.is_after_crash("", self.STOPS))
        self.assertEqual(self.reports, [])
        for crash in ((), ("",), (self.SPARES, self.STOPS)):
            self.assertTrue(self.is_after_crash(*crash))
            self.assertTrue(self.is_after_crash(self.STOPS))
            self.assertFalse(self.is_after_crash("", self.STOPS))

    def test_a_lack_of_memory_is_no_crash_and_slows_the_attempts(self) -> None:
        self.subscribe(max_host_crashes=1)
        detail = "this client holds too much of the node's memory"
        self.assertFalse(self.is_after_crash("", detail))
        self.assertIn(detail, self.reports[0])
        problem = {"error": "unavailable", "detail": detail, "title": ""}
        times = [self.exchange.started]
        for _ in range(8):
            self.exchange.on_response(Response(503, json.dumps(problem).encode()))
            self.exchange = self.next_attempt()
            times.append(self.exchange.started)
        pauses = [later - earlier for earlier, later in zip(times, times[1:])]
        self.assertTrue(2 <= pauses[0] <= 4 and 16 <= pauses[-1] <= 32, pauses)
        self.is_after_crash("")
        self.assertLess(self.exchange.started - times[-1], 1)

    def test_refused_subscriptions_take_turns(self) -> None:
        machine = Machine(["a"], LEASE, TIMEOUT, "secret", {})
        detail = "too many long messages are under way"
        problem = json.dumps({"error": "unavailable", "detail": detail, "title": ""})

        def subscribe(key: int) -> None:
            where: Parameters = {"registry": "r", "key": key}
            request = Request("POST", "/", where, stream=True, events=True)
            state = Subscription(request, lambda _: None)
            machine.start(Call(lambda _: state.follow(machine.nodes), state.on_end))

        for key in range(100):
            subscribe(key)
        now, attempts = machine.scheduler.now, 0
        end = now + 10
        while now < end:
            effects = machine.run(now)
            for effect in effects:
                if isinstance(effect, Send):
                    attempts += 1
                    effect.exchange.on_response(Response(503, problem.encode()))
            if not effects:
                now = machine.next_time()
        self.assertIn(attempts, range(130, 150))

    def test_other_limits_add_no_parameter(self) -> None:
        for options in ({}, {"max_host_crashes": 2}):
            self.subscribe(**options)
            self.assertFalse(self.is_after_crash())
            self.assertFalse(self.is_after_crash(""))


if __name__ == "__main__":
    unittest.main()
