"""Probes all addresses in the background. This module does no I/O.

A survey answers two questions, like registry/client/node_survey.h. Once, it finds out
whether all addresses lead to the same cluster. After a failure has moved the client, it
looks for a much nearer node. Responses drive it, so an idle client sends no probes.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Callable, Optional

from raregistry._requests import PROBE, ClusterIds, Response
from raregistry._tasks import NEVER, Signal, Steps, Task, Wait

if TYPE_CHECKING:
    from raregistry._nodes import Nodes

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
        self._compared = bool(nodes.cluster.named) or len(nodes.addresses) == 1
        self._task: Optional[Task] = None
        self._due = NEVER  # of the next round of the search
        self._moved_at = self._returned_at = -NEVER
        self._previous: Results = {}

    def on_moved(self) -> None:
        """A failure has changed the current node."""
        now = self._clock.now
        if now >= self._returned_at + _STAYS:
            self._moved_at = now
        self._previous = {}
        self._schedule()

    def on_response(self, node: int) -> None:
        """A node of the client's cluster has responded."""
        if self._task is not None or self.closed:
            return
        if not self._compared and self._nodes.cluster.ids.cluster:
            self._compared = True
            self._start(self._compare(node, self._nodes.cluster.ids))
        elif self._clock.now >= self._due:
            self._start(self._search())

    def close(self) -> None:
        """The ends of the sessions start no further survey."""
        self.closed = True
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

    def _probe(
        self, targets: Sequence[int], on_result: Callable[[int, Response], None]
    ) -> Steps[None]:
        nodes, signal = self._nodes, Signal()
        probes = [nodes.start(node, PROBE, signal) for node in targets]
        end = self._clock.now + _ROUND
        try:
            while probes and self._clock.now < end:
                yield Wait(end, signal)
                for probe in [one for one in probes if one.result is not None]:
                    probes.remove(probe)
                    if isinstance(probe.result, Response):
                        on_result(probe.node, probe.result)
        finally:
            for probe in probes:
                nodes.abort(probe)

    def _compare(self, used: int, own: ClusterIds) -> Steps[None]:
        addresses = self._nodes.addresses

        def check(node: int, response: Response) -> None:
            if not own.matches(response.ids):
                self.warn(
                    f"the endpoints lead to different clusters: this client uses the"
                    f" cluster at {addresses[used]}, but {addresses[node]} belongs to"
                    " another; correct the endpoints, and set RAREGISTRY_CLUSTER_ID"
                )

        others = [node for node in range(len(addresses)) if node != used]
        yield from self._probe(others, check)

    def _measure(self, targets: Sequence[int]) -> Steps[Results]:
        results: Results = {}
        began = self._clock.now

        def note(node: int, response: Response) -> None:
            results[node] = (self._clock.now - began, response)

        yield from self._probe(targets, note)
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
