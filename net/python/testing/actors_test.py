"""When the client repeats an actor call or a message, with scripted nodes."""

import json
import unittest
from typing import Any, Optional, Union

from raregistry import Invalid, NotFound, OutcomeUnknown, Unavailable
from raregistry._machine import Call, Machine
from raregistry._operations import call_server, cancel_message
from raregistry._requests import PROBE, Exchange, Parameters, Request, Response, Send
from raregistry._tasks import Steps

Result = Union[None, Response, Unavailable]  # None: no response


def problem(status: int, error: str, detail: str = "cause") -> Response:
    fields = {"error": error, "detail": detail, "title": ""}
    return Response(status, json.dumps(fields).encode())


SESSION = Response(200, b'{"session":7}')
OK = Response(200, b"ok")
STORED = Response(200, b'{"id":"9216"}')
LOST = Unavailable("connection reset")
STOPPING = "this node did not relay the call: it is shutting down"


class ScriptedTest(unittest.TestCase):
    def setUp(self) -> None:
        self.machine = Machine(["a", "b", "c"], 10, 5, "secret", {})
        self.machine.nodes.cluster.chosen = True
        self.session = SESSION
        self.freezes = False
        self.options: Parameters = {}
        self.attempts: list[Parameters] = []

    def begin(self, machine: Machine) -> Steps[Any]:
        where = self.options
        request = Request("POST", "/v1/calls", where, b"", None, repeatable=False)
        return machine.actors.call(request)

    def call(self, *script: Result) -> Any:
        """Returns the result or the error. The call must use the whole script."""
        self.attempts = []
        outcome: list[Any] = []

        def done(result: Any, error: Optional[Exception]) -> None:
            outcome.append(error or result)

        self.machine.start(Call(self.begin, done))
        now = self.machine.scheduler.now
        while not outcome:
            effects = self.machine.run(now)
            for effect in effects:
                if isinstance(effect, Send):
                    self.respond(effect.exchange, script)
            if not effects:
                now = self.machine.next_time()
        self.assertEqual(len(self.attempts), len(script))
        return outcome[0]

    def respond(self, exchange: Exchange, script: tuple[Result, ...]) -> None:
        exchange.on_sending()
        result: Result = self.session
        if exchange.request is PROBE:
            result = None if self.freezes else OK
        elif exchange.request.path in ("/v1/calls", "/v1/messages"):
            result = script[len(self.attempts)]
            self.attempts.append(exchange.request.parameters)
        if isinstance(result, Response):
            exchange.on_response(result)
        elif result is not None:
            exchange.on_failure(result)

    def sent(self, parameter: str) -> list[Any]:
        return [attempt.get(parameter) for attempt in self.attempts]


class ActorCallsTest(ScriptedTest):
    def test_a_repeat_keeps_its_identity(self) -> None:
        script = (
            problem(503, "unavailable", STOPPING),
            LOST,
            problem(504, "outcome_unknown", STOPPING),
            problem(503, "unavailable", "no room for more connections"),
            Response(502, b"Bad Gateway"),
        )
        self.assertEqual(self.call(*script, OK), b"ok")
        self.assertEqual(self.sent("first"), ["true"] * 2 + [None] * 4)
        self.assertEqual(self.sent("sequence"), [1] * 6)
        self.call(OK)
        self.assertEqual((self.sent("slot"), self.sent("sequence")), ([0], [2]))

    def test_a_call_pauses_when_no_node_has_memory_for_it(self) -> None:
        detail = STOPPING.replace(
            "it is shutting down", "this client holds too much of the node's memory"
        )
        refusal, start = problem(503, "unavailable", detail), self.machine.scheduler.now
        self.assertEqual(self.call(*[refusal] * 6, OK), b"ok")
        self.assertAlmostEqual(self.machine.scheduler.now - start, 2)
        self.assertEqual(self.sent("first"), ["true"] * 7)

    def test_the_result_of_a_relayed_call_is_final(self) -> None:
        unknown = problem(504, "outcome_unknown")
        self.assertIsInstance(self.call(unknown), OutcomeUnknown)
        self.assertIsInstance(self.call(LOST, unknown), OutcomeUnknown)
        self.assertIsInstance(self.call(problem(503, "unavailable")), Unavailable)
        self.assertIsInstance(self.call(LOST, problem(400, "invalid")), Invalid)

    def test_a_refused_repeat_never_falls_back(self) -> None:
        for name in ("session_expired", "no_space", "permission_denied", "invalid"):
            refusal = problem(400, name, "")
            self.assertIsInstance(self.call(LOST, refusal), OutcomeUnknown)

    def test_a_call_stops_after_it_has_lost_three_nodes(self) -> None:
        self.assertIsInstance(self.call(LOST, LOST, LOST), OutcomeUnknown)

    def test_max_host_crashes_limits_the_lost_nodes(self) -> None:
        self.options["max_host_crashes"] = 1
        self.assertIsInstance(self.call(LOST), OutcomeUnknown)
        self.assertEqual(self.call(problem(503, "unavailable", STOPPING), OK), b"ok")
        self.options["max_host_crashes"] = 0
        self.assertEqual(self.call(*[LOST] * 5, OK), b"ok")
        self.assertEqual(self.sent("max_host_crashes"), [0] * 6)

    def test_a_slow_call_is_not_repeated(self) -> None:
        self.assertIsInstance(self.call(None), OutcomeUnknown)

    def test_a_call_leaves_a_frozen_node(self) -> None:
        self.freezes = True
        self.assertEqual(self.call(None, OK), b"ok")
        self.assertEqual(self.sent("first"), ["true", None])

    def test_a_first_attempt_replaces_an_expired_session(self) -> None:
        self.assertEqual(self.call(problem(409, "session_expired"), OK), b"ok")
        self.assertEqual(self.sent("session"), ["secret-1", "secret-2"])

    def test_a_call_without_a_session_is_sent_once(self) -> None:
        self.session = problem(507, "no_space")
        self.assertIsInstance(self.call(LOST), OutcomeUnknown)
        self.assertEqual(set(self.attempts[0]), {"timeout"})


class ServerCallsTest(unittest.TestCase):
    def call(self, late_response: Optional[Response]) -> Optional[Exception]:
        """The only attempt gets its response just after the timeout of 5 s."""
        machine = Machine(["a", "b"], 10, 5, "secret", {})
        request = Request("POST", "/v1/calls", {}, b"", None, repeatable=False)
        errors: list[Optional[Exception]] = []
        machine.start(
            Call(lambda m: call_server(m.nodes, request), lambda _, e: errors.append(e))
        )
        start, sent = machine.scheduler.now, []
        for seconds in (0, 0, 5, 5.1, 5.2, 5.6):
            for effect in machine.run(start + seconds):
                if isinstance(effect, Send):
                    effect.exchange.on_sending()
                    if effect.exchange.request is PROBE:
                        effect.exchange.on_response(OK)
                    else:
                        sent.append(effect.exchange)
            if seconds == 5.1 and late_response:
                sent[0].on_response(late_response)
        self.assertEqual(len(sent), 1)
        return errors[0]

    def test_the_cause_arrives_after_the_timeout(self) -> None:
        error = self.call(problem(503, "unavailable", "its server is gone"))
        self.assertIsInstance(error, Unavailable)
        self.assertIn("its server is gone", str(error))

    def test_a_silent_node_leaves_the_outcome_unknown(self) -> None:
        self.assertIsInstance(self.call(None), OutcomeUnknown)


class MessagesTest(ScriptedTest):
    def begin(self, machine: Machine) -> Steps[Any]:
        request = Request("POST", "/v1/messages", {}, b"", "id")
        return machine.counters.send_message(request)

    def test_a_repeat_keeps_its_identity(self) -> None:
        script = (LOST, problem(504, "outcome_unknown"), problem(503, "unavailable"))
        self.assertEqual(self.call(*script, STORED), "9216")
        self.assertEqual(self.attempts, self.attempts[:1] * 4)
        self.assertEqual(self.sent("session_number"), [7] * 4)
        self.call(STORED)
        self.assertEqual(self.sent("sequence"), [2])

    def test_only_a_first_attempt_is_refused_for_certain(self) -> None:
        self.assertIsInstance(self.call(problem(404, "not_found")), NotFound)
        self.assertIsInstance(self.call(LOST, problem(413, "too_large")), Invalid)
        for name in ("not_found", "no_space", "session_expired"):
            self.assertIsInstance(self.call(LOST, problem(400, name)), OutcomeUnknown)

    def test_a_first_attempt_replaces_an_expired_session(self) -> None:
        self.assertEqual(self.call(problem(409, "session_expired"), STORED), "9216")
        self.assertEqual(self.sent("session"), ["secret-1", "secret-2"])

    def test_an_idle_sender_keeps_its_session_and_so_its_order(self) -> None:
        self.call(STORED)
        now = 0.0
        while now < 10 * self.machine.sessions.lease:
            effects = self.machine.run(now)
            for effect in effects:
                if isinstance(effect, Send):
                    self.respond(effect.exchange, ())
            if not effects:
                now = self.machine.next_time()
        self.call(STORED)
        self.assertEqual(self.sent("session"), ["secret-1"])


class CancelTest(ScriptedTest):
    def begin(self, machine: Machine) -> Steps[Any]:
        return cancel_message(machine.nodes, {"id": "9216"})

    def test_a_lost_attempt_may_have_removed_the_message(self) -> None:
        gone = problem(404, "not_found", "message")
        self.assertIs(self.call(gone), False)
        self.assertIs(self.call(LOST, STORED), True)
        self.assertIsInstance(self.call(LOST, gone), OutcomeUnknown)
        self.assertIsInstance(self.call(problem(404, "not_found")), NotFound)


if __name__ == "__main__":
    unittest.main()
