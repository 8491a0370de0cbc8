"""Lookups, counters, messages, calls and watches. This module does no I/O."""

from __future__ import annotations

import collections
import dataclasses
import urllib.parse
from collections.abc import Sequence
from typing import Optional

from raregistry._answers import Change, Json, NotFound, Registration, Unavailable
from raregistry._answers import to_registration, unknown_outcome
from raregistry._nodes import Nodes
from raregistry._outages import Outages, Warn
from raregistry._requests import Parameters, Reply, Request, duration, lookup_request
from raregistry._requests import call_timeout
from raregistry._sessions import RETRY_PAUSE, Purpose, Sessions
from raregistry._tasks import NEVER, Gate, Steps

_CALL_OVERTIME_MAX = 0.5  # seconds
_State = dict[tuple[str, int], Registration]  # by key and token


def perform(nodes: Nodes, request: Request) -> Steps[Reply]:
    """Sends a request that needs no session, and raises its refusal."""
    gate = nodes.requests if request.repeatable and not request.wait else nodes.calls
    reply = yield from nodes.send(request, gate)
    if reply.refusal is not None:
        raise unknown_outcome(reply.refusal) if reply.doubtful else reply.refusal
    return reply


def call_server(nodes: Nodes, request: Request) -> Steps[bytes]:
    where: Parameters = {**request.parameters, "timeout": call_timeout(nodes.timeout)}
    # The node names the cause of a failure only when that timeout has expired.
    overtime = min(_CALL_OVERTIME_MAX, nodes.timeout / 4)
    timed = dataclasses.replace(request, parameters=where, overtime=overtime)
    return (yield from perform(nodes, timed)).body


def cancel_message(nodes: Nodes, where: Parameters) -> Steps[bool]:
    try:
        yield from perform(nodes, Request("DELETE", "/v1/messages", where, b"", "id"))
    except NotFound as error:
        if error.detail != "message":
            raise
        return False
    return True


def wait(nodes: Nodes, name: Parameters, timeout: float) -> Steps[Registration]:
    end = nodes.scheduler.now + timeout
    reply = yield from nodes.send(lookup_request(name))
    while reply.refused("not_found") and nodes.scheduler.now < end:
        reply = yield from nodes.poll(lambda left: lookup_request(name, left), end)
    return to_registration(name["key"], reply.accepted()["registrations"][0])


def count_holders(nodes: Nodes, name: Parameters) -> Steps[int]:
    request = Request("GET", "/v1/names", {**name, "count": ""}, expects="count")
    return int((yield from nodes.send(request)).accepted()["count"])


@dataclasses.dataclass(frozen=True)
class Page:
    registrations: Sequence[Registration]
    revision: int
    next: Optional[Parameters]


def list_page(nodes: Nodes, where: Parameters) -> Steps[Page]:
    request = dataclasses.replace(lookup_request(where), page=True)
    fields = (yield from nodes.send(request)).accepted()
    found = [
        to_registration(one["key"], one["registration"])
        for one in fields["registrations"]
    ]
    if fields["next"] is None:
        return Page(found, fields["revision"], None)
    query = fields["next"].partition("?")[2]
    start = dict(urllib.parse.parse_qsl(query, errors="surrogateescape"))["from"]
    return Page(found, fields["revision"], {**where, "from": start})


class Counters:
    """Changes that the cluster applies once, however often they are sent.

    The cluster recognizes a repetition by its session and sequence number, and
    remembers only the latest number. The changes therefore go out one at a time.
    """

    def __init__(self, nodes: Nodes, sessions: Sessions) -> None:
        self._nodes = nodes
        self._sessions = sessions
        self._turns = Gate(1)

    def change(self, request: Request) -> Steps[Registration]:
        # A conflict is final: the cluster would have recognized an applied attempt,
        # and an attempt that is still under way will meet the same conflict.
        fields = yield from self._apply_once(request, ("conflict", "modified"))
        return to_registration(request.parameters["key"], fields["registration"])

    def send_message(self, request: Request) -> Steps[str]:
        return str((yield from self._apply_once(request, ("too_large", None)))["id"])

    def _apply_once(
        self, request: Request, final: tuple[str, Optional[str]]
    ) -> Steps[Json]:
        """`final` is the error and detail of a refusal that holds for all attempts."""
        with self._turns.ticket() as ticket:
            yield from self._nodes.admission(ticket)
            reply = yield from self._send(request)
            if reply.refused("session_expired") and not reply.doubtful:
                reply = yield from self._send(request)
        if reply.refusal and reply.doubtful and not reply.refused(*final):
            raise unknown_outcome(reply.refusal)
        if reply.refused("session_expired"):
            raise Unavailable("the session expired repeatedly", "session_expired")
        return reply.accepted()

    def _send(self, request: Request) -> Steps[Reply]:
        session = yield from self._sessions.join(Purpose.COUNTERS)
        try:
            where: Parameters = {**request.parameters, "session": session.name}
            where["sequence"] = next(session.numbers)
            if request.path == "/v1/messages":
                # `reply.doubtful` says better than the node whether this is a repeat.
                where.update(session_number=session.number, first="true")
                session.orders_messages = True
            request = dataclasses.replace(request, parameters=where)
            reply = yield from self._nodes.send(request)
            self._sessions.confirm(session, reply, None)
            return reply
        finally:
            self._sessions.leave(session)


class Watch:
    """The position of one watch. Its changes always add up to a state that existed."""

    def __init__(self, where: Parameters, warn: Warn = lambda _: None) -> None:
        place = f"{where['registry']}/{where.get('prefix', '')}"
        self._outages = Outages(f"the watch of {place!r}", warn)
        self._warn = warn
        self._where = where  # the registry and the prefix
        self._state: _State = {}
        self._after: Optional[int] = None  # None: the names must be listed
        self._generation = 0  # of the cluster that `_after` refers to
        self.unread: collections.deque[Change] = collections.deque()

    def fill(self, nodes: Nodes) -> Steps[None]:
        """Waits until `unread` has a change. A cancelled caller thus loses none."""
        if not self.unread:
            self.unread.extend((yield from self.next_changes(nodes)))

    def next_changes(self, nodes: Nodes) -> Steps[Sequence[Change]]:
        """Waits for at least one change, through any outage."""
        while True:
            try:
                if self._after is None:
                    changes = yield from self._synchronize(nodes)
                else:
                    changes = yield from self._follow(nodes, self._after)
                if self._after is not None:
                    self._outages.on_update()
                if changes:
                    return changes
            except Unavailable as error:
                self._outages.on_failure(error)
                yield from nodes.scheduler.sleep(RETRY_PAUSE)

    def _request(self, after: int, seconds: float) -> Request:
        where: Parameters = {**self._where, "after": after, "wait": duration(seconds)}
        return Request(
            "GET",
            "/v1/changes",
            where,
            expects="changes",
            wait=seconds,
            page=True,
            generation=self._generation,
        )

    def _follow(self, nodes: Nodes, after: int) -> Steps[Sequence[Change]]:
        # Only a request that does not wait shows promptly that an outage has ended.
        end = nodes.scheduler.now if self._outages.stale else NEVER
        reply = yield from nodes.poll(lambda left: self._request(after, left), end)
        if self._generation != nodes.cluster.generation:
            self._warn("a watch lists its names again: the cluster was recreated")
            self._after = None
            return ()
        if reply.refused("compacted"):
            self._warn(f"a watch lists its names again: {reply.refusal}")
        if reply.refused("compacted") or reply.refused("not_found"):
            self._after = None
            yield from nodes.scheduler.sleep(RETRY_PAUSE)
            return ()
        self._after = reply.accepted()["revision"]
        return _apply(self._state, reply.fields)

    def _synchronize(self, nodes: Nodes) -> Steps[Sequence[Change]]:
        """Lists the names, and returns how they differ from the known state."""
        self._generation = nodes.cluster.generation
        # This lookup reports a revision even if the registry does not exist yet.
        name = {"registry": self._where["registry"], "gone": ""}
        request = lookup_request({**name, "key": self._where["prefix"] or "-"})
        after = newest = (yield from nodes.send(request)).fields.get("revision", 0)
        state: _State = {}
        where: Optional[Parameters] = self._where
        while where is not None:
            try:
                page = yield from list_page(nodes, where)
            except NotFound:
                if where is not self._where:  # the registry was dropped meanwhile
                    return ()
                break
            state.update(((one.key, one.revision), one) for one in page.registrations)
            if where is self._where:
                after = page.revision
            newest, where = page.revision, page.next
        # Later pages show later revisions. The changes in between align them.
        while after < newest:
            reply = yield from nodes.send(self._request(after, 0))
            if self._generation != nodes.cluster.generation:
                break
            if reply.refused("compacted") or reply.refused("not_found"):
                return ()
            _apply(state, reply.accepted())
            after = reply.fields["revision"]
        if self._generation != nodes.cluster.generation:
            return ()
        before, self._state, self._after = self._state, state, after
        return _differences(before, state)


def _apply(state: _State, response: Json) -> list[Change]:
    """Applies the changes in a response, and returns those that `state` lacked."""
    changes = []
    for fields in response["changes"]:
        one = to_registration(fields["key"], fields["registration"])
        known = state.get((one.key, one.revision))
        if fields["event"] == "unregistered":
            if state.pop((one.key, one.revision), None) is None:
                continue
        elif known is None or known.modified < one.modified:
            state[one.key, one.revision] = one
        else:
            continue
        changes.append(
            Change(fields["event"], one, fields["revision"], fields.get("reason"))
        )
    return changes


def _differences(before: _State, after: _State) -> list[Change]:
    changes = [
        Change("unregistered", one, one.modified, "unknown")
        for place, one in before.items()
        if place not in after
    ]
    for place, one in after.items():
        if place not in before:
            changes.append(Change("registered", one, one.modified))
        elif before[place] != one:
            changes.append(Change("updated", one, one.modified))
    return changes
