"""A world whose clients share one link of limited bandwidth, with unlimited queues."""

from __future__ import annotations

from typing import Callable

from raregistry._requests import Response
from world import Link, World

_HEADERS = 200
_SEGMENT = 8192
_SEGMENTS_IN_FLIGHT = 8  # for each connection


class Direction:
    def __init__(self, world: World, rate: float) -> None:
        self._world = world
        self._rate = rate
        self._busy_until = 0.0
        self.carried = 0

    def carry(self, link: Link, size: int, arrived: Callable[[int], None]) -> None:
        """After each segment, `arrived` gets the number of bytes that are missing."""
        world, unsent = self._world, size + _HEADERS

        def send_segment() -> None:
            nonlocal unsent
            if not unsent or not link.exchange.open:
                return
            count = min(unsent, _SEGMENT)
            missing = unsent = unsent - count
            self.carried += count
            self._busy_until = max(self._busy_until, world.now) + count / self._rate
            world.at(self._busy_until, lambda: arrived(missing))
            world.at(self._busy_until, send_segment)

        for _ in range(_SEGMENTS_IN_FLIGHT):
            send_segment()


class SlowWorld(World):
    """`rate` is in bytes per second, for each direction."""

    def __init__(self, seed: int, rate: float) -> None:
        super().__init__(seed)
        self.up, self.down = Direction(self, rate), Direction(self, rate)

    def _upload(self, link: Link) -> None:
        def arrived(missing: int) -> None:
            if link.exchange.open:
                link.client.do(lambda: link.exchange.on_acknowledged(missing))
            if not missing:
                self._arrive(link)

        self.up.carry(link, len(link.exchange.request.body), arrived)

    def _deliver(self, link: Link, response: Response) -> None:
        exchange, size = link.exchange, len(response.body)

        def arrived(missing: int) -> None:
            if exchange.open and response.status == 200:
                link.client.do(lambda: exchange.on_receiving(size - missing, missing))
            if not missing:
                World._deliver(self, link, response)

        self.down.carry(link, size, arrived)
