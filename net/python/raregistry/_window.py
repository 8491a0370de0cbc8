"""Limits the bytes that large requests have on the link. This module does no I/O.

Each request has its own connection, but all connections share the link. Without a
limit, a burst would advance so slowly that all its requests time out, and renewals
would wait behind it in the routers' queues.

The window is what the link has delivered in the last `horizon` seconds, plus a
constant. It always admits one request. The size of a response is guessed from earlier
responses. That guess counts only while the link is slow, because a response may also
be waiting for a disk or a handler.
"""

from __future__ import annotations

import collections

from raregistry._requests import LARGE, Exchange, Request
from raregistry._tasks import NEVER, Gate, Scheduler, Signal

_EXTRA_BYTES = 256 * 1024
_EXTRA_BYTES_IF_SLOW = 32 * 1024
_SLOW_SECONDS = 60.0  # after a transfer has taken longer than the horizon
_KINDS_MAX = 1024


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

    def applies_to(self, request: Request) -> bool:
        return len(request.body) >= LARGE or self._expected(request) >= LARGE

    def has_room(self, request: Request) -> bool:
        self._forget_deliveries()
        receiving = any(one.missing for one in self._open)
        load = sum(self._load(one, receiving) for one in self._open)
        size = len(request.body) + self._expected(request)
        extra = _EXTRA_BYTES_IF_SLOW if self.slow else _EXTRA_BYTES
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
        self.changed.notify()
        if self._response_sizes and exchange.result and not exchange.received:
            self._note_size(exchange.request, 0)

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
        if self.slow and exchange in self._open and self._outstanding(exchange):
            for other in self._open:
                if other.started <= exchange.started:
                    exchange.advanced = max(exchange.advanced, other.advanced)

    @property
    def slow(self) -> bool:
        return self._clock.now < self._slow_until

    def _expected(self, request: Request) -> int:
        if not self.slow or request.wait:
            return 0
        return self._response_sizes.get(_kind(request), 0)

    def _load(self, exchange: Exchange, receiving: bool) -> int:
        """Neither a dead node nor a slow handler may keep the link idle."""
        now = self._clock.now
        advanced = self.advanced if self.slow else exchange.advanced
        if now >= max(exchange.started, advanced) + 2 * self.horizon:
            return 0
        is_call = exchange.request.path == "/v1/calls"
        if is_call and not receiving and now >= exchange.started + self.moment:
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


def _kind(request: Request) -> object:
    """Requests of one kind are assumed to have responses of similar size."""
    target = request.parameters.get("registry"), request.parameters.get("method")
    return request.method, request.path, request.page, target
