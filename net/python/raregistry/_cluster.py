"""Decides which cluster a client belongs to. This module does no I/O.

A client with several addresses chooses the cluster to which most of them lead, by the
`Votes` that its survey collects. With one address, it keeps the IDs of the first
response that states them. It never uses a node with another cluster ID. If the user has
named the cluster, it uses only nodes that state that ID.

Another founding ID can mean that the cluster was recreated, but also that an address
leads to the wrong machine, where a lock would get a second holder. The client therefore
moves only if every address has another founding ID, or if its own cluster has not
responded at any address for a whole lease. A single address may be a load balancer with
one wrong node, and a long poll looks like silence. There the client needs both the
silence and many refusals in a row. Silence never moves the client to a cluster that has
lost the vote, because that cluster is known to be a different one.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Callable, Optional

from raregistry._answers import Error, Unavailable
from raregistry._requests import ClusterIds, Exchange, Request, Response
from raregistry._requests import foreign_page, not_named
from raregistry._tasks import NEVER, Scheduler

_SILENCE_WITHOUT_LEASE = 10.0  # replaces the lease, as in the C++ client
REFUSALS_MAX = 16  # in a row by another cluster, each over a new connection
# The reasons of /readyz with which a node may not know a leader.
_LEADERLESS = (b"no_leader", b"not_a_member", b"starting", b"stuck")


class Votes:
    """Counts the latest finished probe of each address."""

    def __init__(self, addresses: Sequence[str], named: int) -> None:
        self.probes: dict[int, Exchange] = {}
        self._addresses = addresses
        self._named = named

    def winner(self, complete: bool, patient: bool) -> Optional[ClusterIds]:
        """`complete`: no further response is worth waiting for.

        While `patient`, an election in another cluster postpones the choice, because
        that cluster may be the client's own.
        """
        ranking, electing = self.ranking(), self._groups(with_leader=False)
        for ids, nodes in electing.items():  # No election could change this result.
            agreeing = nodes + dict(ranking).get(ids, [])
            if ids.founding and len(agreeing) == len(self._addresses):
                return ids
        if not ranking:
            return None
        ids, nodes = ranking[0]
        if ids.founding and 2 * len(nodes) > len(self._addresses):
            return ids
        rivals = [others for _, others in ranking[1:]]
        if patient:
            rivals += [electing[one] for one in electing if one.founding and one != ids]
        wins = complete and all(len(others) < len(nodes) for others in rivals)
        return ids if wins else None

    def failure(self) -> Error:
        """Why there is no winner yet."""
        clusters = dict(self.ranking())
        for ids, nodes in self._groups(with_leader=False).items():
            if clusters and ids.founding:
                clusters.setdefault(ids, nodes)
        if len(clusters) > 1:
            listed = " and ".join(self._describe(*one) for one in clusters.items())
            return Unavailable(
                "the endpoints lead to different clusters, and this client cannot"
                f" choose between {listed}; correct the endpoints"
            )
        silent = [
            Unavailable(f"{address} did not respond in time")
            for node, address in enumerate(self._addresses)
            if node not in self.probes or self.probes[node].result is None
        ]
        errors = [*filter(None, map(self._error, self.probes.values())), *silent]
        # A node's own explanation is more useful than another node's closed port.
        late = Unavailable("the endpoints did not respond in time")
        return min(errors, key=lambda error: not error.name, default=late)

    def leaderless(self) -> bool:
        """Whether all responses come from one cluster, which has no leader."""
        seen = self._groups(with_leader=False)
        agree = all(one.matches(other) for one in seen for other in seen)
        return agree and any(ids.cluster for ids in seen) and not self.ranking()

    def first_address_of(self, ids: ClusterIds) -> int:
        return self._groups(with_leader=True).get(ids, [0])[0]

    def _describe(self, ids: ClusterIds, nodes: list[int]) -> str:
        kind = "founding" if ids.founding else "cluster"
        addresses = ", ".join(self._addresses[node] for node in nodes)
        return f"{kind} ID {ids.founding or ids.cluster:016x} at {addresses}"

    def _groups(self, with_leader: bool) -> dict[ClusterIds, list[int]]:
        groups: dict[ClusterIds, list[int]] = {}
        for node in sorted(self.probes):
            result = self.probes[node].result
            if isinstance(result, Response) and self._named in (0, result.ids.cluster):
                if _knows_leader(result) == with_leader:
                    groups.setdefault(result.ids, []).append(node)
        return groups

    def ranking(self) -> list[tuple[ClusterIds, list[int]]]:
        """The clusters that count, with their addresses. The largest comes first."""
        groups = self._groups(with_leader=True)
        seen = (*groups, *self._groups(with_leader=False))
        # A cluster that release 1.0 has created has no founding ID. A gateway may drop
        # all IDs, or respond to the probe itself.
        for ids in [one for one in groups if one.founding]:
            groups.pop(ClusterIds(ids.cluster), None)
        if any(ids.cluster for ids in seen):
            groups.pop(ClusterIds(), None)
        return sorted(groups.items(), key=lambda group: -len(group[1]))

    def _error(self, probe: Exchange) -> Optional[Error]:
        address, result = self._addresses[probe.node], probe.result
        if not isinstance(result, Response):
            return result and Unavailable(f"{address}: {result}")
        if not result.ids.cluster and result.status >= 500:
            return Unavailable(foreign_page(result, address))
        if self._named not in (0, result.ids.cluster):
            return Unavailable(f"{address}: {not_named(result, self._named)}")
        if _knows_leader(result):
            return None
        reasons = "; ".join(result.body.decode(errors="replace").splitlines())
        return Unavailable(f"{address} is unavailable: {reasons}", "unavailable")


def _knows_leader(response: Response) -> bool:
    if not response.ids.cluster:
        return response.status < 500
    return not any(line.startswith(_LEADERLESS) for line in response.body.splitlines())


class OwnCluster:
    def __init__(
        self, clock: Scheduler, addresses: int, lease: float, timeout: float, named: int
    ) -> None:
        self.named = named  # the cluster ID that the user has set, or 0
        self.ids = ClusterIds(named)
        self.chosen = addresses == 1
        self.outvoted: set[ClusterIds] = set()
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
        self._recreated: dict[int, ClusterIds] = {}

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
        if not self.chosen:  # Any cluster may respond, as no names are concerned.
            return True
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
        self._recreated[exchange.node] = stated
        too_few = self._addresses == 1 and exchange.refusals < REFUSALS_MAX
        if too_few or not self._is_replaced_by(stated):
            exchange.inconclusive = self._addresses == 1
            return False
        self._former.append(own)
        self.ids = stated
        self._end_silence()
        self.on_replaced()
        return True

    def _is_replaced_by(self, other: ClusterIds) -> bool:
        if other in self.outvoted:
            return list(self._recreated.values()).count(other) == self._addresses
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
