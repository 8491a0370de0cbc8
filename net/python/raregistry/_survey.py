"""Probes all addresses in the background. This module does no I/O.

A survey answers two questions, like registry/client/node_survey.h. Before the first
request, it finds the cluster to which most addresses lead. After a failure has moved
the client, it looks for a much nearer node. Requests and responses drive it, so an idle
client sends no probes.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Callable, Optional

from raregistry._answers import Unavailable
from raregistry._cluster import Votes
from raregistry._requests import PROBE, ClusterIds, Exchange, Response
from raregistry._tasks import NEVER, Signal, Steps, Task, Wait

if TYPE_CHECKING:
    from raregistry._nodes import Nodes

_SILENT_AFTER = 0.5  # a vote waits no longer for an address
_ELECTION = 2.0  # nor for a cluster without a leader
_VOTE_PAUSE = 0.05  # after the first round without a winner; it then doubles
_VOTE_PAUSE_MAX = 0.4
_NEAR = 0.01  # no node can be much nearer than this round trip
_ROUND = 2.0
_PAUSE_MIN = 1.0
_PAUSE_MAX = 300.0
_STAYS = 60.0  # a return that lasts less than this does not shorten the pauses

Results = dict[int, tuple[float, Response]]  # by node, with the round trip


class Survey:
    def __init__(self, nodes: Nodes) -> None:
        self.warn: Callable[[str], None] = lambda _: None
        self.closed = False  # until the next call begins
        self._nodes = nodes
        self._clock = nodes.scheduler
        self._votes = Votes(nodes.addresses, nodes.cluster.named)
        self._waiting = 0  # requests, for the choice of the cluster
        self._leaderless_at = -NEVER  # when a round last found no leader
        self._changed = Signal()
        self._task: Optional[Task] = None
        self._due = NEVER  # of the next round of the search
        self._moved_at = self._returned_at = -NEVER
        self._previous: Results = {}

    def await_choice(self, deadline: float, stale: bool = False) -> Steps[None]:
        """Returns when the client has chosen its cluster, or raises Unavailable.

        A `stale` read also proceeds if only one cluster responds, without a leader.
        """
        self._waiting += 1
        began = self._clock.now
        try:
            while not self._nodes.cluster.chosen:
                if self.closed:
                    raise Unavailable("the client was closed")
                if stale and self._leaderless_at >= began:
                    return
                if self._task is None:
                    self._start(self._choose())
                if self._clock.now >= deadline:
                    raise self._votes.failure()
                yield Wait(deadline, self._changed)
        finally:
            self._waiting -= 1

    def on_moved(self) -> None:
        """A failure has changed the current node."""
        now = self._clock.now
        if now >= self._returned_at + _STAYS:
            self._moved_at = now
        self._previous = {}
        self._schedule()

    def on_response(self) -> None:
        """A node of the client's cluster has responded."""
        due = self._nodes.cluster.chosen and self._clock.now >= self._due
        if due and self._task is None and not self.closed:
            self._start(self._search())

    def close(self) -> None:
        """The ends of the sessions start no further survey."""
        self.closed = True
        self._changed.notify()
        if self._task is not None:
            self._task.cancel()
            self._task = None

    def _start(self, steps: Steps[None]) -> None:
        def done(_: None, error: Optional[Exception]) -> None:
            self._task = None
            if error is not None:
                raise error

        self._task = self._clock.spawn(steps, done)

    def _schedule(self) -> None:
        """The pauses grow, so a dead address costs little and nothing flaps."""
        now = self._clock.now
        self._due = now + min(max((now - self._moved_at) / 4, _PAUSE_MIN), _PAUSE_MAX)

    def _collect(
        self,
        probes: list[Exchange],
        signal: Signal,
        on_response: Callable[[Exchange, Response], None],
    ) -> Steps[None]:
        end = self._clock.now + _ROUND
        try:
            while probes and self._clock.now < end:
                yield Wait(end, signal)
                for probe in [one for one in probes if one.result is not None]:
                    probes.remove(probe)
                    if isinstance(probe.result, Response):
                        on_response(probe, probe.result)
        finally:
            for probe in probes:
                self._nodes.abort(probe)

    def _choose(self) -> Steps[None]:
        nodes, cluster, signal = self._nodes, self._nodes.cluster, Signal()
        probes: list[Exchange] = []  # without a result
        try:
            ids = yield from self._vote(probes, signal)
            if ids is None:
                return
            cluster.ids, cluster.chosen = ids, True
            self._changed.notify()
            nodes.current = used = self._votes.first_address_of(ids)
            warned: set[int] = set()

            def check(probe: Exchange, response: Response) -> None:
                node = probe.node
                if cluster.ids.matches(response.ids):
                    if cluster.accepts(probe, response):
                        nodes.responded[node] = probe.started
                    # An earlier address was only slower than the majority.
                    serves = response.status == 200 and response.ids == ids
                    if serves and node < nodes.current <= used:
                        nodes.current = node
                elif node not in warned:
                    warned.add(node)
                    self._reject(node, response.ids, used)

            for probe in self._votes.probes.values():
                if isinstance(probe.result, Response):
                    check(probe, probe.result)
            yield from self._collect(probes, signal, check)
            if nodes.current:
                self.on_moved()
        finally:
            for probe in probes:
                nodes.abort(probe)

    def _vote(
        self, probes: list[Exchange], signal: Signal
    ) -> Steps[Optional[ClusterIds]]:
        """Probes in rounds until a cluster wins, or no request waits any longer."""
        nodes, clock = self._nodes, self._clock
        votes = self._votes = Votes(nodes.addresses, nodes.cluster.named)
        # The waits begin with the first vote, because all addresses may be far away.
        first_vote = NEVER
        # A restart or an election in one cluster must not end a tie at once.
        tied, tied_until = 0, -NEVER
        patience = min(_ELECTION, nodes.timeout / 2)
        next_round, pause = clock.now, _VOTE_PAUSE
        while True:
            for probe in tuple(probes):
                expired = clock.now >= probe.started + max(nodes.timeout, _ROUND)
                if probe.result is not None or expired:
                    probes.remove(probe)
                    nodes.abort(probe)
                    # A probe that was lost must not void the vote of a later probe.
                    if votes.probes.get(probe.node, probe).started <= probe.started:
                        votes.probes[probe.node] = probe
            if clock.now >= next_round:
                if not self._waiting:
                    return None
                # As for any request, an overdue attempt stays open beside the next.
                recently = clock.now - max(nodes.patience, 2 * _SILENT_AFTER)
                busy = {probe.node for probe in probes if probe.started > recently}
                for node in range(len(nodes.addresses)):
                    if node not in busy:
                        probes.append(nodes.start(node, PROBE, signal))
                next_round = NEVER
            sizes = [len(group) for _, group in votes.ranking()]
            if sizes:
                first_vote = min(first_vote, clock.now)
            if len(sizes) > 1 and sizes[0] == sizes[1]:
                tied, tied_until = max(tied, sizes[0]), clock.now + patience
            patient_until = first_vote + patience
            silent_at = probes[-1].started + _SILENT_AFTER if probes else clock.now
            if probes and first_vote != NEVER:
                silent_at = max(silent_at, first_vote + _SILENT_AFTER)
            complete, patient = clock.now >= silent_at, clock.now < patient_until
            if (ids := votes.winner(complete, patient)) is not None:
                if not sizes or sizes[0] > tied or clock.now >= tied_until:
                    return ids
            if complete and votes.leaderless():
                self._leaderless_at = clock.now
                self._changed.notify()
            if complete and next_round == NEVER:
                next_round, pause = clock.now + pause, min(2 * pause, _VOTE_PAUSE_MAX)
            until = next_round if complete else silent_at
            yield Wait(min(until, patient_until if patient else NEVER), signal)

    def _reject(self, node: int, ids: ClusterIds, used: int) -> None:
        cluster, addresses = self._nodes.cluster, self._nodes.addresses
        if cluster.named in (0, ids.cluster):
            cluster.outvoted.add(ids)
            self.warn(
                f"the endpoints lead to different clusters: this client uses the"
                f" cluster at {addresses[used]}, but {addresses[node]} belongs to"
                " another; correct the endpoints, and set RAREGISTRY_CLUSTER_ID"
            )

    def _measure(self, targets: Sequence[int]) -> Steps[Results]:
        results: Results = {}
        signal = Signal()

        def note(probe: Exchange, response: Response) -> None:
            results[probe.node] = (self._clock.now - probe.started, response)

        probes = [self._nodes.start(node, PROBE, signal) for node in targets]
        yield from self._collect(probes, signal, note)
        return results

    def _search(self) -> Steps[None]:
        nodes, current = self._nodes, self._nodes.current
        results = yield from self._measure([current])
        if results.get(current, (_ROUND,))[0] > _NEAR:
            others = [node for node in range(len(nodes.addresses)) if node != current]
            results |= yield from self._measure(others)
        if nodes.current == current:
            self._conclude(results)

    def _conclude(self, results: Results) -> None:
        """The first probe of a node may have had to connect, so two rounds count."""
        nodes, previous = self._nodes, self._previous
        self._previous = results

        def trip(node: int) -> float:
            trips = [one[node][0] for one in (results, previous) if node in one]
            return min(trips, default=math.inf)

        def serves(node: int) -> bool:
            return all(
                node in one
                and one[node][1].status == 200
                and one[node][1].ids == nodes.cluster.ids
                for one in (results, previous)
            )

        own = trip(nodes.current)
        if own == math.inf:  # A node that serves may be too full to accept a probe.
            return self._schedule()
        nearer = [node for node in results if 3 * trip(node) + _NEAR <= own]
        all_known = len(results) == len(previous) == len(nodes.addresses)
        self._due = NEVER
        if serving := [node for node in nearer if serves(node)]:
            nodes.current = min(serving, key=trip)
            self._returned_at = self._clock.now
        elif own > _NEAR and (nearer or not all_known):
            self._schedule()
