"""Decides which cluster a client belongs to. This module does no I/O.

The client keeps the IDs of the first node that states them. It never uses a node with
another cluster ID. If the user has named the cluster, it uses only nodes that state
that ID.

Another founding ID can mean that the cluster was recreated, but also that an address
leads to the wrong machine, where a lock would get a second holder. The client therefore
moves only if every address has another founding ID, or if its own cluster has not
responded at any address for a whole lease. A single address may be a load balancer with
one wrong node, and a long poll looks like silence. There the client needs both the
silence and many refusals in a row.
"""

from __future__ import annotations

from typing import Callable, Optional

from raregistry._requests import ClusterIds, Exchange, Request, Response
from raregistry._tasks import NEVER, Scheduler

_SILENCE_WITHOUT_LEASE = 10.0  # replaces the lease, as in the C++ client
REFUSALS_MAX = 16  # in a row by another cluster, each over a new connection


class OwnCluster:
    def __init__(
        self, clock: Scheduler, addresses: int, lease: float, timeout: float, named: int
    ) -> None:
        self.named = named  # the cluster ID that the user has set, or 0
        self.ids = ClusterIds(named)
        self._identified: set[int] = set()  # the addresses that last stated `named`
        self.on_replaced: Callable[[], None] = lambda: None
        # The only address keeps leading to another cluster, which may be recreated.
        self.on_doubt: Callable[[], None] = lambda: None
        self.has_lease: Callable[[], bool] = lambda: False
        self.refusals = 0  # of a request that ran out of time; the next one continues
        self._clock = clock
        self._addresses = addresses
        self._lease = lease
        self._idle_after = lease + timeout
        self._former: list[ClusterIds] = []  # by generation
        self._lost_sessions: dict[str, int] = {}  # their generations, by name
        self._first_miss = NEVER  # since the cluster's latest response
        self._last_miss = -NEVER
        self._had_lease = False  # at the first miss
        # The addresses that have failed recently, and those with another founding ID.
        self._missed: set[int] = set()
        self._recreated: set[int] = set()

    @property
    def generation(self) -> int:
        """How often the client has moved to a recreated cluster."""
        return len(self._former)

    def may_write_to(self, node: int) -> bool:
        return not self.named or node in self._identified

    def lose_session(self, name: str) -> None:
        """The session belongs to the cluster that was just replaced."""
        self._lost_sessions.setdefault(name, self.generation - 1)

    def former_ids(self, request: Request) -> Optional[ClusterIds]:
        """The IDs of the replaced cluster, if the request makes sense only there."""
        name = request.parameters.get("session")
        session = str(name or request.path.removeprefix("/v1/sessions/"))
        generation = self._lost_sessions.get(session, request.generation)
        if generation is None or generation == self.generation:
            return None
        return self._former[generation]

    def on_miss(self, exchange: Exchange) -> None:
        """The attempt has failed, or is overdue."""
        now, result = self._clock.now, exchange.result
        if not isinstance(result, Response):  # Another node may take over the address.
            self._identified.discard(exchange.node)
        if isinstance(result, Response) and result.ids == self.ids:
            return  # A node without a leader still shows that its cluster exists.
        # The cluster may have recovered while the client was idle. The silence goes on
        # only if the client found nothing but another cluster before.
        if now > self._last_miss + self._idle_after:
            if not (self._recreated and len(self._missed) == self._addresses):
                self._first_miss = NEVER
            self._missed.clear()
            self._recreated.clear()
        if self._first_miss == NEVER:
            self._first_miss, self._had_lease = now, self.has_lease()
        self._last_miss = now
        self._missed.add(exchange.node)

    def accepts(self, exchange: Exchange, response: Response) -> bool:
        """Learns from a response, and returns whether it is from this cluster."""
        own, stated = self.ids, response.ids
        if self.named and stated.cluster != self.named:
            self._identified.discard(exchange.node)
            return False
        self._identified.add(exchange.node)
        if own.matches(stated):
            self.ids = ClusterIds(
                own.cluster or stated.cluster, own.founding or stated.founding
            )
            # Other responses can come from a proxy or from an empty node.
            if stated.founding or response.status == 200:
                self._end_silence()
            return True
        # A late response from the former cluster must not bring the client back.
        if stated.cluster != own.cluster or exchange.expected != own:
            return False
        self.on_miss(exchange)
        self._recreated.add(exchange.node)
        too_few = self._addresses == 1 and exchange.refusals < REFUSALS_MAX
        if too_few or not self._is_replaced():
            exchange.inconclusive = self._addresses == 1
            return False
        self._former.append(own)
        self.ids = stated
        self._end_silence()
        self.on_replaced()
        return True

    def _is_replaced(self) -> bool:
        patience = self._lease
        if not (self._had_lease or self.has_lease()):
            patience = min(patience, _SILENCE_WITHOUT_LEASE)
        if self._clock.now >= self._first_miss + patience:
            return len(self._missed) == self._addresses
        return len(self._recreated) == self._addresses > 1

    def _end_silence(self) -> None:
        self.refusals = 0
        self._first_miss = NEVER
        self._missed.clear()
        self._recreated.clear()
