"""Subscriptions to actors, over Server-Sent Events. This module does no I/O."""

from __future__ import annotations

import base64
import dataclasses
import json
import zlib
from collections.abc import Iterator
from typing import Optional, Union

from raregistry._answers import Error, Invalid, NotFound, Unavailable, to_error
from raregistry._machine import CLOSED
from raregistry._nodes import Nodes
from raregistry._outages import Outages, Warn
from raregistry._requests import Exchange, Request, holds_too_much
from raregistry._tasks import NEVER, Signal, Steps, Wait

FIRST_EVENT_WAIT = 6.0  # a node reports an outage after 5 s
_SILENCE_MAX = 25.0  # a node sends a comment every 10 s
_PAUSE = 0.1  # before reconnecting
# While the nodes have no memory for the subscription, the pause doubles.
_REFUSED_PAUSE = 2.0
_REFUSED_PAUSE_MAX = 32.0
_REFUSED_INTERVAL = 0.2  # between the attempts of all refused subscriptions
# The details of two `waiting` events begin with these texts.
_NODE_STOPS = "this node did not relay the call: it is shutting down"
_SPARES_MAJORITY = "the actor's host may have crashed, and another crash could cost"


class EventReader:
    """Splits a node's stream, whose lines end with a newline, into events."""

    def __init__(self) -> None:
        self._partial = bytearray()
        self._name = b""
        self._data: list[bytes] = []

    def feed(self, received: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Yields the name and the data of each complete event."""
        *lines, rest = received.split(b"\n")
        if lines:
            lines[0] = bytes(self._partial) + lines[0]
            self._partial.clear()
        self._partial += rest
        for line in lines:
            field, _, value = line.partition(b":")
            if field == b"event":
                self._name = value.strip()
            elif field == b"data":
                self._data.append(value.removeprefix(b" "))
            elif not line:
                name, data, self._name, self._data = self._name, self._data, b"", []
                if data:
                    yield name, b"\n".join(data)


class Subscription:
    """Keeps only the latest result, so a slow reader skips results."""

    def __init__(self, request: Request, warn: Warn) -> None:
        place = f"{request.parameters['registry']}/{request.parameters['key']}"
        self._outages = Outages(f"the subscription to {place!r}", warn)
        # A node that is embedded in the actor's host dies with its knowledge of the
        # crash, so the next node must be told.
        if request.parameters.get("max_host_crashes") == 1:
            request = dataclasses.replace(request, after_loss={"after_crash": "true"})
        self._request = request
        self._ends_orderly = False
        self._refused_pause = _REFUSED_PAUSE
        self._changed = Signal()
        self._last: Optional[tuple[bytes, bytes]] = None  # the last response's event
        self._end: Optional[Exception] = None
        self._unread: Union[None, bytes, Error] = None
        self.taken: Union[None, bytes, Error] = None  # the reader resets it
        self.waiting: Optional[Error] = None

    def follow(self, nodes: Nodes) -> Steps[None]:
        """Reconnects forever, and raises the error that ends the subscription."""
        while True:
            try:
                reply = yield from nodes.send(self._request, nodes.calls)
            except Unavailable as error:
                self._wait(error)
            else:
                try:
                    reply.accepted()
                    yield from self._read(nodes, reply.exchange)
                finally:
                    nodes.abort(reply.exchange)
                nodes.leave(reply.exchange.node)
            yield from nodes.scheduler.sleep(self._next_pause())
            if holds_too_much(self.waiting):
                with nodes.resubscriptions.ticket() as ticket:
                    while not ticket.admitted:
                        yield Wait(NEVER, ticket)
                    yield from nodes.scheduler.sleep(_REFUSED_INTERVAL)

    def _next_pause(self) -> float:
        """Subscriptions that were refused together must not return together."""
        if not holds_too_much(self.waiting):
            return _PAUSE
        pause = self._refused_pause
        self._refused_pause = min(2 * pause, _REFUSED_PAUSE_MAX)
        key = repr(self._request.parameters["key"]).encode()
        return pause * (1 - zlib.crc32(self._request.body, zlib.crc32(key)) / 2**33)

    def on_end(self, _: object, error: Optional[Exception]) -> None:
        self._end = error
        self._changed.notify()

    def fill(self) -> Steps[None]:
        """Waits until `taken` has a result, or raises the cause of the end."""
        while self._unread is None and self.taken is None:
            end = self._end
            if isinstance(end, (Unavailable, NotFound)) and end.name != CLOSED:
                # Readers continue after these errors, and would do so forever.
                text = f"the subscription has ended: {end}"
                self._end = Invalid(text, "invalid", detail=end.detail)
            if end is not None:
                raise end.with_traceback(None)
            yield Wait(NEVER, self._changed)
        if self._unread is not None:
            self.taken, self._unread = self._unread, None

    def _read(self, nodes: Nodes, exchange: Exchange) -> Steps[None]:
        clock, reader = nodes.scheduler, EventReader()
        exchange.overdue = False  # from now on, it means that the node is frozen
        self._ends_orderly = False
        heard = clock.now
        while True:
            if exchange.unread:
                heard = clock.now
                received = bytes(exchange.unread)
                exchange.unread.clear()
                for name, data in reader.feed(received):
                    self._on_event(name, data)
            if not exchange.open and not self._ends_orderly:
                self._note_crash()
            silent = clock.now >= heard + _SILENCE_MAX
            if silent or exchange.overdue or not exchange.open:
                return
            yield Wait(heard + _SILENCE_MAX, exchange.signal)

    def _on_event(self, name: bytes, data: bytes) -> None:
        result: Union[bytes, Error] = data
        if name == b"base64":
            result = base64.b64decode(data)
        elif name in (b"refusal", b"waiting", b"end"):
            result = to_error(json.loads(data), str(self._request.parameters["key"]))
            if name == b"end":
                raise result
            if name == b"waiting":
                stops = result.detail == _NODE_STOPS
                self._ends_orderly = stops or holds_too_much(result)
                if stops:
                    return
                if result.detail.startswith(_SPARES_MAJORITY):
                    self._note_crash()
                return self._wait(result)
        elif name:
            return  # of a later release
        self._request.parameters.pop("after_crash", None)
        self.waiting = None
        self._refused_pause = _REFUSED_PAUSE
        self._outages.on_update()
        if self._last != (name, data):
            self._last, self._unread = (name, data), result
            self._changed.notify()

    def _note_crash(self) -> None:
        self._request.parameters.update(self._request.after_loss)

    def _wait(self, error: Error) -> None:
        """Only the first wait is a result, because the type may be misspelled."""
        if self._last is None and self.waiting is None:
            self._unread = error
            self._changed.notify()
        elif self._last is not None:
            self._outages.on_failure(error)
        self.waiting = error
