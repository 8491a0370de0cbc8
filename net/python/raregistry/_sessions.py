"""Sessions and their leases. This module does no I/O.

All locks of a client share one session and all holds share another. Each lock or hold
uses its own process number.

A session of holds is tied to a stream: the node ends the session when that connection
closes, which frees the names of a killed program immediately. A session of locks has
no stream, because a proxy may close the connection of a program that is still working.

A node that has noticed a proxy responds that only the lease releases the names. The
stream then has no purpose, and the session of holds continues like a session of locks.
"""

from __future__ import annotations

import collections
import copy
import enum
import itertools
import zlib
from typing import Callable, Optional

from raregistry._answers import Error, NoSpace, OutcomeUnknown, Unavailable
from raregistry._nodes import Nodes
from raregistry._requests import Exchange, Parameters, Reply, Request, duration
from raregistry._tasks import NEVER, Gate, Signal, Steps, Task, Wait

_LEASE_TRUSTED = 0.95  # the rest allows for clocks that run at different rates
_UNANSWERED_KEPT = 8  # stream attempts, when a later one is confirmed
_UNCONFIRMED_MAX = 64  # stream attempts; the client then gives the session up
RETRY_PAUSE = 0.2
_EARLY_RENEWAL_PAUSE = 1.0  # after the previous renewal; see `_await_renewal`
_EARLY_RENEWAL_SPREAD = 0.25  # the clients of a stopped node must not all dial at once


class Purpose(enum.Enum):
    LOCKS = enum.auto()
    HOLDS = enum.auto()
    COUNTERS = enum.auto()  # the session only numbers updates, calls and messages


class Session:
    def __init__(self, purpose: Purpose) -> None:
        self.purpose = purpose
        self.tied = purpose is Purpose.HOLDS
        self.name = ""
        self.number = 0  # 0 until the session is open
        self.users = 0
        self.used = False  # since the last renewal
        # It stays open while unused, because only its own messages keep their order.
        self.orders_messages = False
        self.early_pause = _EARLY_RENEWAL_PAUSE
        self.lease_end = -NEVER
        self.lapses = 0  # how often a renewal came after `lease_end`
        # Renewals report the processes that have lost a name, up to a revision.
        self.removals_known = 0
        self.removed: set[int] = set()
        self.gaps = 0  # how often that report was incomplete
        # The cluster ties the session to the stream request that it applied last, which
        # can be any of these. A proxy passes on even a reset as an orderly close.
        self.streams: tuple[Exchange, ...] = ()
        self.streams_changed = Signal()
        self.ended = False  # the client no longer uses or renews it
        self.gone = False  # the client has also finished deleting it
        self.error: Optional[Error] = None  # why it could not be opened
        self.changed = Signal()
        self.tasks: list[Task] = []
        self.numbers = itertools.count(1)  # for processes and sequences
        self.saves = Gate(1)  # the cluster remembers only the latest sequence

    def valid(self, now: float) -> bool:
        """Whether the cluster certainly still has the session. Any thread may call."""
        return self.connected and now < self.lease_end

    @property
    def connected(self) -> bool:
        return all(stream.open or not stream.sent for stream in self.streams)

    def next_change(self, now: float, until: float, *signals: Signal) -> Wait:
        """Also ends whenever the result of `valid` may have changed."""
        if now < self.lease_end:
            until = min(until, self.lease_end)
        streams = (stream.signal for stream in self.streams)
        return Wait(until, self.changed, self.streams_changed, *streams, *signals)

    @property
    def path(self) -> str:
        return f"/v1/sessions/{self.name}"


class Sessions:
    def __init__(
        self, nodes: Nodes, lease: float, secret_prefix: str, identity: Parameters
    ) -> None:
        self.lease = lease
        self._nodes = nodes
        self._clock = nodes.scheduler
        self._patience = min(nodes.patience, lease / 8)
        self._names = (f"{secret_prefix}-{number}" for number in itertools.count(1))
        self._identity = identity
        self._joinable: dict[Purpose, Session] = {}
        self.disconnected = Signal()  # a node has closed an idle connection
        self.live: dict[Session, None] = {}
        self.keep_unused = True
        self.crashed = False  # the program is exiting after an uncaught exception
        # The numbers of the latest sessions whose end the cluster has not confirmed.
        self.abandoned: collections.deque[int] = collections.deque(maxlen=1024)

    def join(self, purpose: Purpose, until: float = NEVER) -> Steps[Session]:
        """Returns an open session, which the caller must `leave`."""
        deadline = self._clock.now + self._nodes.timeout
        while True:
            session = self._joinable.get(purpose) or self._create(purpose)
            session.users += 1
            session.used = True
            joined = False
            try:
                while not session.number and not session.ended:
                    if self._clock.now >= until:
                        raise Unavailable("the session did not open in time")
                    yield Wait(until, session.changed)
                if not session.ended:
                    joined = True
                    return session
            finally:
                if not joined:
                    self.leave(session)
            error = session.error
            refused = isinstance(error, NoSpace) or not isinstance(error, Unavailable)
            if error and (refused or self._clock.now >= deadline):
                raise copy.copy(error)

    def leave(self, session: Session) -> None:
        session.users -= 1
        self._end_if_unused(session)

    def retire(self, session: Session) -> None:
        """The session accepts no new users, and ends with its last one."""
        if self._joinable.get(session.purpose) is session:
            del self._joinable[session.purpose]
        self._end_if_unused(session)

    def retire_all(self) -> None:
        self.keep_unused = False
        for session in tuple(self.live):
            self.retire(session)

    def any_open(self) -> bool:
        return any(one.number and not one.ended for one in self.live)

    def abandon_all(self) -> None:
        """The cluster may have been replaced. If not, the sessions expire there."""
        for session in tuple(self.live):
            if session.number and not session.ended:
                self.abandoned.append(session.number)
                self.end(session, delete=False)

    def lose_all(self) -> None:
        """The cluster was replaced. A session that is still opening opens there."""
        self.abandoned.clear()
        for session in tuple(self.live):
            if session.number:
                self._nodes.cluster.lose_session(session.name)
                self.end(session, delete=False)

    def confirm(self, session: Session, reply: Reply, number: Optional[int]) -> bool:
        """Ends the session if `reply`, which shows session `number`, says it expired.

        A different number means that a request has reopened the expired session.
        """
        if reply.refused("session_expired"):
            self.end(session, delete=False)
        elif number not in (None, session.number):
            self.end(session)
        return not session.ended

    def verify(self, session: Session) -> Steps[None]:
        """Returns when the session has ended, or the cluster has just renewed it."""
        request = self._request(session.path, opens=False, stream=False)
        while not session.ended and not (yield from self._keep_alive(session, request)):
            yield Wait(self._clock.now + RETRY_PAUSE, session.changed)

    def end(self, session: Session, delete: bool = True) -> None:
        if session.ended:
            return
        session.ended = True
        session.lease_end = -NEVER
        self.retire(session)
        for task in session.tasks:
            task.cancel()
        for stream in session.streams:
            self._nodes.abort(stream, orderly=True)
        session.changed.notify()
        self._clock.spawn(self._delete(session, delete))

    def _end_if_unused(self, session: Session) -> None:
        kept = self.keep_unused and self._joinable.get(session.purpose) is session
        if session.number and not session.users and not kept:
            self.end(session)

    def _create(self, purpose: Purpose) -> Session:
        session = self._joinable[purpose] = Session(purpose)
        self.live[session] = None
        session.tasks.append(self._clock.spawn(self._open(session)))
        return session

    def _request(self, path: str, opens: bool, stream: bool) -> Request:
        parameters: Parameters = {"ttl": duration(self.lease)} if opens else {}
        if stream:
            parameters["hold"] = ""
        return Request("PUT", path, parameters, expects="session", stream=stream)

    def _send_opening(self, session: Session) -> Steps[Reply]:
        # Each attempt has its own name. A late attempt then opens an empty session
        # that expires, instead of reopening or taking over the one that is in use.
        def attempt() -> Request:
            path = f"/v1/sessions/{next(self._names)}"
            request = self._request(path, opens=True, stream=session.tied)
            request.parameters.update(self._identity)
            return request

        # The first attempt stays open until the timeout, because a node names a
        # cluster version that is too low only shortly before then.
        return (yield from self._nodes.send(attempt, open_max=4))

    def _open(self, session: Session) -> Steps[None]:
        try:
            reply = yield from self._send_opening(session)
            fields = reply.accepted()
        except Error as error:
            if isinstance(error, OutcomeUnknown):  # no name can have been registered
                cause = str(error).partition(": ")[2]
                error = Unavailable(
                    f"cannot open a session: {cause}", detail=error.detail
                )
            session.error = error
            self.end(session, delete=False)
            return
        session.name = reply.exchange.request.path.rpartition("/")[2]
        session.number = fields["session"]
        if session.tied:
            session.streams = (reply.exchange,)
            self._untie(session, reply)
        if session.tied:
            session.tasks.append(self._clock.spawn(self._keep_stream(session)))
        self._extend(session, reply)
        session.tasks.append(self._clock.spawn(self._renew(session, reply)))
        self._joinable.setdefault(session.purpose, session)
        self._end_if_unused(session)

    def _untie(self, session: Session, reply: Reply) -> None:
        """Drops the stream of `reply` if its end releases nothing.

        Only the node can tell. An older node, or one with an explicit setting, ends the
        session when a proxy closes the stream, and a `Held` must be false by then.
        """
        if reply.fields.get("release") == "lease":
            stream = reply.exchange
            session.streams = tuple(one for one in session.streams if one is not stream)
            session.tied = bool(session.streams)
            self._nodes.abort(stream)

    def _extend(self, session: Session, reply: Reply) -> None:
        """The lease counts from the moment at which the request was sent."""
        lease = min(self.lease, reply.fields.get("ttl_ms", NEVER) / 1000)
        # Other threads read `lease_end` before `lapses`, so the order matters.
        session.lapses += self._clock.now >= session.lease_end
        end = reply.exchange.started + lease * _LEASE_TRUSTED
        session.lease_end = max(session.lease_end, end)
        session.changed.notify()

    def _renew(self, session: Session, opened: Reply) -> Steps[None]:
        due = opened.exchange.started + self.lease / 3
        node = opened.exchange.node
        while not session.ended:
            yield from self._await_renewal(session, due)
            if not (session.users or session.used or session.orders_messages):
                return self.end(session)
            session.used = session.users > 0
            request = self._request(session.path, opens=False, stream=False)
            if session.purpose is not Purpose.COUNTERS:
                known = session.removals_known or session.number
                request.parameters["removed_after"] = known
            reply = yield from self._keep_alive(session, request)
            if reply is None or reply.exchange.node != node:  # the node had stopped
                session.early_pause = _EARLY_RENEWAL_PAUSE
            if reply is None:
                due = self._clock.now + min(RETRY_PAUSE, self._patience)
                continue
            due = reply.exchange.started + self.lease / 3
            node = reply.exchange.node
            if removals := reply.fields.get("removals"):
                session.removals_known = removals["through"]
                session.removed.update(removals["processes"])
                session.gaps += removals["incomplete"]
                session.changed.notify()

    def _await_renewal(self, session: Session, due: float) -> Steps[None]:
        """A closed connection may mean that the cluster is being recreated. A session
        without a stream must learn that before the new cluster gives out its names.

        A proxy or a full node may keep closing connections, so the pause doubles until
        a whole interval passes without that.
        """
        earliest = due - self.lease / 3 + session.early_pause
        disturbed = False
        while self._clock.now < due:
            yield Wait(due, self.disconnected)
            if self._clock.now < due and session.users and not session.tied:
                disturbed = True
                spread = zlib.crc32(session.name.encode()) / 2**32
                soon = self._clock.now + spread * _EARLY_RENEWAL_SPREAD
                due = min(due, max(soon, earliest))
        doubled = min(2 * session.early_pause, self.lease)
        session.early_pause = doubled if disturbed else _EARLY_RENEWAL_PAUSE

    def _renewal_patience(self, session: Session) -> float:
        """Attempts get more frequent as the lease runs out, because a load balancer
        may send any of them to a frozen node."""
        left = session.lease_end - self._clock.now
        if left <= 0:
            return self._patience
        return min(self._patience, max(left / 6, self.lease / 40))

    def _keep_alive(
        self,
        session: Session,
        request: Request,
        adopt: Optional[Callable[[Exchange], None]] = None,
    ) -> Steps[Optional[Reply]]:
        """Sends a request that renews the lease, and returns its reply if it did."""
        nodes = self._nodes
        try:
            reply = yield from nodes.renew(
                request, lambda: self._renewal_patience(session), adopt
            )
        except Error:
            return None
        alive = self.confirm(session, reply, reply.fields.get("session"))
        if not alive or reply.refusal is not None:
            nodes.abort(reply.exchange)
            return None
        self._extend(session, reply)
        return reply

    def _keep_stream(self, session: Session) -> Steps[None]:
        """Replaces the stream when it breaks, or when its node stops responding.

        Only a new stream proves that the session has survived: it makes the cluster
        ignore the end of the old one. A renewal could be overtaken by that end.
        """
        nodes = self._nodes
        (latest,) = session.streams
        while session.tied and not session.ended:
            silent = nodes.silent[latest.node] > nodes.responded[latest.node]
            if session.connected and not (silent and nodes.current != latest.node):
                signals = (stream.signal for stream in session.streams)
                yield Wait(NEVER, session.changed, *signals)
                continue
            yield Wait(latest.started + RETRY_PAUSE)
            reply = yield from self._replace_streams(session)
            if reply is not None:
                latest = reply.exchange
            elif sum(stream.open for stream in session.streams) > _UNCONFIRMED_MAX:
                self.end(session)
            else:
                # One broken stream is enough to keep the session invalid.
                broken = [one for one in session.streams if one.sent and not one.open]
                kept = [one for one in session.streams if one.open]
                session.streams = (*broken[:1], *kept)
                # Stream attempts stay open, so an outage is probed with renewals.
                yield from self._clock.sleep(RETRY_PAUSE)
                yield from self.verify(session)

    def _replace_streams(self, session: Session) -> Steps[Optional[Reply]]:
        """Opens a stream, and closes those that the cluster applied before it."""
        finished_before: dict[Exchange, list[Exchange]] = {}

        def adopt(attempt: Exchange) -> None:
            streams = [one for one in session.streams if one.open or one.sent]
            finished_before[attempt] = [
                one for one in streams if one.result is not None
            ]
            session.streams = (*streams, attempt)
            session.streams_changed.notify()

        request = self._request(session.path, opens=True, stream=True)
        reply = yield from self._keep_alive(session, request, adopt)
        session.streams_changed.notify()
        if reply is not None:
            unanswered = [one for one in session.streams if one.result is None]
            replaced = finished_before[reply.exchange] + unanswered[:-_UNANSWERED_KEPT]
            session.streams = tuple(
                one for one in session.streams if one not in replaced
            )
            for stream in replaced:
                self._nodes.abort(stream)
            self._untie(session, reply)
            session.changed.notify()
        return reply

    def _outlives_stream(self, session: Session) -> Steps[bool]:
        """A session that only its stream has ended counts as a death in `top`."""
        yield from self._clock.sleep(RETRY_PAUSE)
        request = self._request(session.path, opens=False, stream=False)
        try:
            reply = yield from self._nodes.send(
                request, self._nodes.releases, RETRY_PAUSE
            )
        except Error:
            return True
        return not reply.refused("session_expired")

    def _delete(self, session: Session, exists: bool) -> Steps[None]:
        """Tries to delete the session until its lease has ended it anyway."""
        deadline = self._clock.now + self.lease
        request = Request("DELETE", session.path)
        if exists and self.crashed and session.tied:
            exists = yield from self._outlives_stream(session)
        while exists and self._clock.now < deadline:
            try:
                yield from self._nodes.send(request, self._nodes.releases)
                exists = False
            except Error:
                yield from self._clock.sleep(RETRY_PAUSE)
        if exists:
            self.abandoned.append(session.number)
        session.gone = True
        del self.live[session]
        session.changed.notify()
