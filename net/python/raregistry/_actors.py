"""Calls actors. This module does no I/O.

A call carries a session, a slot and a sequence number. The cluster keeps the response
to the latest write in each slot, so the call can be repeated through another node.
"""

from __future__ import annotations

import dataclasses
import heapq
from typing import Optional

from raregistry._answers import Error, NoSpace, OutcomeUnknown, Unavailable
from raregistry._answers import Refused, unknown_outcome
from raregistry._nodes import Nodes
from raregistry._requests import Parameters, Reply, Request, call_timeout
from raregistry._sessions import Purpose, Session, Sessions
from raregistry._tasks import NEVER, Steps

_SESSION_PAUSE = 10.0  # after the cluster has refused a session
_SESSION_ENDED = "the caller's session has ended"
# The node must give up a call first, or the cause of a failure would be lost.
_SHARE_OF_TIMEOUT = 0.9


class ActorCalls:
    def __init__(self, nodes: Nodes, sessions: Sessions) -> None:
        self._nodes = nodes
        self._clock = nodes.scheduler
        self._sessions = sessions
        # A heap, because every slot that was ever used costs the cluster memory.
        self._free_slots = list(range(nodes.calls.free))
        self._no_session_until = -NEVER

    def call(self, request: Request) -> Steps[bytes]:
        with self._nodes.calls.ticket() as ticket:
            deadline = yield from self._nodes.admission(ticket)
            reply = yield from self._send_in_session(request, deadline)
            if reply is None:  # a session that has just expired is replaced once
                reply = yield from self._send_in_session(request, deadline)
            if reply is None:
                reply = yield from self._send(request, {}, deadline)
        error = reply.refusal
        if error is None:
            return reply.body
        # An actor's refusal holds for all attempts. A node's refusal has no detail.
        from_actor = isinstance(error, Refused) or (
            error.name == "invalid" and error.detail
        )
        raise unknown_outcome(error) if reply.doubtful and not from_actor else error

    def _send_in_session(
        self, request: Request, deadline: float
    ) -> Steps[Optional[Reply]]:
        """Returns None if there is no usable session, and the call had no effect."""
        session = yield from self._join(deadline - self._nodes.timeout / 2)
        if session is None:
            return None
        slot = heapq.heappop(self._free_slots)
        try:
            identity: Parameters = {
                "session": session.name,
                "session_number": session.number,
                "sequence": next(session.numbers),
                "slot": slot,
            }
            reply = yield from self._send(request, identity, deadline)
            self._sessions.confirm(session, reply, None)
            unusable = reply.refused("session_expired") or reply.refused("no_space")
            return None if unusable and not reply.doubtful else reply
        except OutcomeUnknown as error:
            if error.detail == _SESSION_ENDED:
                self._sessions.retire(session)
            raise
        finally:
            heapq.heappush(self._free_slots, slot)
            self._sessions.leave(session)

    def _join(self, until: float) -> Steps[Optional[Session]]:
        if self._clock.now < self._no_session_until:
            return None
        try:
            session = yield from self._sessions.join(Purpose.COUNTERS, until)
        except Error as error:
            if isinstance(error, NoSpace) or not isinstance(error, Unavailable):
                self._no_session_until = self._clock.now + _SESSION_PAUSE
            return None
        if session.valid(self._clock.now):
            return session
        self._sessions.retire(session)
        self._sessions.leave(session)
        return None

    def _send(
        self, request: Request, identity: Parameters, deadline: float
    ) -> Steps[Reply]:
        def attempt(end: float) -> Request:
            left = (end - self._clock.now) * _SHARE_OF_TIMEOUT
            where = {**request.parameters, **identity}
            where["timeout"] = call_timeout(left)
            return dataclasses.replace(
                request, parameters=where, has_receipt=bool(identity)
            )

        return (yield from self._nodes.relay(request, attempt, deadline))
