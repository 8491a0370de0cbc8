"""Limits the bytes that large requests have on the link. This module does no I/O.

Each request has its own connection, but all connections share the link. Without a
limit, a burst would advance so slowly that all its requests time out, and renewals
would wait behind it in the routers' queues.

The window is what the link has delivered in the last `horizon` seconds, plus a
constant. It always admits one request. The size of a response is guessed from earlier
responses. That guess counts in full only while the link is slow, because a response may
also be waiting for a disk or a handler. A read counts as large until a response has
shown otherwise, which limits the first burst.
"""

from __future__ import annotations

import collections

from raregistry._requests import LARGE, Exchange, Request, Response
from raregistry._tasks import NEVER, Gate, Scheduler, Signal

_EXTRA_BYTES = 256 * 1024
_EXTRA_BYTES_FOR_READS = 128 * 1024
_EXTRA_BYTES_IF_SLOW = 32 * 1024
_SLOW_SECONDS = 60.0  # after a transfer has taken longer than the horizon
_KINDS_MAX = 1024
_READ_BYTES = 64 * 1024  # the first guess, and the highest unless the link is slow


class Window:
    def __init__(self, clock: Scheduler, horizon: float) -> None:
        self._clock = clock
        self.horizon = horizon
        self.moment = horizon / 8  # after this, there may be room without any event
        self.turns = Gate(1)  # only the first request in line waits for room
        self.changed = Signal()
        self.advanced = -NEVER  # when a transfer in the window last advanced
        self._open: dict[Exchange, None] = {}
        self._deliveries: collections.deque[tuple[float, int]] = collections.deque()
        self._delivered = 0  # the sum of `_deliveries`
        self._slow_until = -NEVER
        self._response_sizes: dict[object, int] = {}
        self._latest_reads: dict[tuple[str, bool], int] = {}  # sizes, by path and page

    def applies_to(self, request: Request) -> bool:
        return len(request.body) >= LARGE or self._expected(request) >= LARGE

    def has_room(self, request: Request) -> bool:
        self._forget_deliveries()
        receiving = any(one.missing for one in self._open)
        load = sum(self._load(one, receiving) for one in self._open)
        size = len(request.body) + self._expected(request)
        extra = _EXTRA_BYTES_FOR_READS if _is_read(request) else _EXTRA_BYTES
        if self.slow:
            extra = _EXTRA_BYTES_IF_SLOW
        if not load or load + size <= self._delivered + extra:
            return True
        if self.slow:  # transfers may look quick only because of the window
            self._slow_until = self._clock.now + _SLOW_SECONDS
        return False

    def add(self, exchange: Exchange) -> None:
        self._open[exchange] = None

    def remove(self, exchange: Exchange) -> None:
        if exchange not in self._open:
            return
        del self._open[exchange]
        if exchange.received:  # the next response may not have begun yet
            for other in self._open:
                if other.started >= exchange.started and self._is_queued(other):
                    other.advanced = max(other.advanced, exchange.advanced)
        self.changed.notify()
        request = exchange.request
        if _is_read(request) and isinstance(exchange.result, Response):
            self._latest_reads[request.path, request.page] = exchange.received
        if self._response_sizes and exchange.result and not exchange.received:
            self._note_size(request, 0)

    def on_progress(self, exchange: Exchange, count: int) -> None:
        """`count` more bytes of the request or of its response have arrived."""
        if exchange not in self._open:
            return
        self.advanced = now = self._clock.now
        self._deliveries.append((now, count))
        self._delivered += count
        self._forget_deliveries()
        began = exchange.started
        if exchange.received:
            began = exchange.response_began = min(exchange.response_began, now)
            self._note_size(exchange.request, exchange.received + exchange.missing)
        if now > began + self.horizon:
            self._slow_until = now + _SLOW_SECONDS
        self.changed.notify()

    def share_progress(self, exchange: Exchange) -> None:
        """A large transfer may be queued behind earlier transfers. Later transfers do
        not count, because they could hide a lost request forever."""
        if exchange in self._open and self._is_queued(exchange):
            for other in self._open:
                if other.started <= exchange.started:
                    exchange.advanced = max(exchange.advanced, other.advanced)

    @property
    def slow(self) -> bool:
        return self._clock.now < self._slow_until

    def _shares_progress(self, exchange: Exchange) -> bool:
        return self.slow or _is_read(exchange.request)

    def _is_queued(self, exchange: Exchange) -> bool:
        return self._shares_progress(exchange) and self._outstanding(exchange) > 0

    def _expected(self, request: Request) -> int:
        if request.wait and not request.page:
            return 0
        if self.slow and (size := self._response_sizes.get(_kind(request))):
            return size
        if not _is_read(request):
            return 0
        if request.page and (request.path, True) not in self._latest_reads:
            return _READ_BYTES
        # On a slow link, a read that has never been large must not wait for others.
        latest = self._latest_reads.get((request.path, request.page), _READ_BYTES)
        return 0 if self.slow else min(latest, _READ_BYTES)

    def _load(self, exchange: Exchange, receiving: bool) -> int:
        """No dead node, slow handler or quiet watch may keep the link idle."""
        now = self._clock.now
        shares = self._shares_progress(exchange)
        advanced = self.advanced if shares else exchange.advanced
        if now >= max(exchange.started, advanced) + 2 * self.horizon:
            return 0
        waits = exchange.request.wait or exchange.request.path == "/v1/calls"
        if waits and not receiving and now >= exchange.started + self.moment:
            return exchange.unacknowledged
        return self._outstanding(exchange)

    def _outstanding(self, exchange: Exchange) -> int:
        expected = self._expected(exchange.request) - exchange.received
        return exchange.unacknowledged + max(exchange.missing, expected)

    def _note_size(self, request: Request, size: int) -> None:
        sizes, kind = self._response_sizes, _kind(request)
        size = max(size, sizes.pop(kind, 0) // 2)
        if size >= LARGE:
            sizes[kind] = size
        if len(sizes) > _KINDS_MAX:
            del sizes[next(iter(sizes))]

    def _forget_deliveries(self) -> None:
        oldest = self._clock.now - self.horizon
        while self._deliveries and self._deliveries[0][0] < oldest:
            self._delivered -= self._deliveries.popleft()[1]


def _is_read(request: Request) -> bool:
    """Whether the request is a read to which the node responds at once."""
    return request.method == "GET" and not (request.wait or request.stream)


def _kind(request: Request) -> object:
    """Requests of one kind are assumed to have responses of similar size."""
    target = request.parameters.get("registry"), request.parameters.get("method")
    return request.method, request.path, request.page, target
