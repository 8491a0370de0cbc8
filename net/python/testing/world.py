"""Virtual time and an unreliable network between client machines and the model."""

from __future__ import annotations

import dataclasses
import heapq
import itertools
import math
import random
from typing import Callable, Optional

from cluster_model import ClusterModel, Visit, problem
from raregistry._answers import Unavailable
from raregistry._machine import Machine
from raregistry._requests import ClusterIds, Exchange, Parameters, Request, Response
from raregistry._requests import PROBE, Send

NODES = 3
LEASE = 6.0
TIMEOUT = 4.0
DELAY_MAX = 2 * LEASE
_TICK = 0.25
_NO_LEADER = Response(503, b"no_leader: the cluster has no leader\n")


@dataclasses.dataclass
class Link:
    """The connection of one exchange."""

    client: Client
    exchange: Exchange
    visit: Visit
    arrival: float = 0
    cluster: Optional[ClusterModel] = None  # a foreign one, or the one at arrival


class Client:
    def __init__(
        self, world: World, name: str, nodes: int = NODES, cluster_id: int = 0
    ) -> None:
        addresses = [f"node{node}" for node in range(nodes)]
        identity: Parameters = {"machine": "simulated", "program": name}
        self.machine = Machine(addresses, LEASE, TIMEOUT, name, identity, cluster_id)
        self.warnings: list[str] = []
        self.machine.nodes.survey.warn = self.warnings.append
        self.links: dict[Exchange, Link] = {}
        self.paused_until = 0.0
        # Its proxy turns a reset into an orderly close, and repeats some PUTs.
        self.proxied = False
        self._world = world
        self._timer = math.inf

    def do(self, action: Callable[[], object]) -> None:
        """Performs `action`, and runs the machine, as soon as the process runs."""
        world = self._world
        if world.now < self.paused_until:
            return world.at(self.paused_until, lambda: self.do(action))
        action()
        for effect in self.machine.run(world.now):
            if isinstance(effect, Send):
                world.send(self, effect.exchange)
            elif effect.exchange in self.links:
                orderly = effect.orderly or self.proxied
                world.disconnect(self.links.pop(effect.exchange), orderly)
        due = self.machine.next_time()
        if due < self._timer or self._timer <= world.now:
            self._timer = due
            world.at(due, lambda: self.do(lambda: None) if self._timer == due else None)


class World:
    """`fault_rate` is the probability of each kind of fault for each message."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.cluster = ClusterModel(ClusterIds(1, 1))
        self.foreign: dict[int, ClusterModel] = {}  # by the address that leads there
        self.balanced = False  # each connection reaches a random node
        self.notices_proxies = [False] * NODES  # by node; release 1.8 does not
        self.now = 0.0
        self.fault_rate = 0.0
        self.frozen_until = [0.0] * NODES
        self.distance = [0.0] * NODES  # added to the round trip of each node
        self.outage_until = 0.0
        self.requests = 0
        self._events: list[tuple[float, int, Callable[[], object]]] = []
        self._order = itertools.count()
        self._tick()

    def at(self, time: float, event: Callable[[], object]) -> None:
        heapq.heappush(self._events, (time, next(self._order), event))

    def run(self, seconds: float, check: Callable[[], None] = lambda: None) -> None:
        end = self.now + seconds
        while self._events[0][0] <= end:
            time, _, event = heapq.heappop(self._events)
            self.now = self.cluster.now = max(self.now, time)
            event()
            check()
        self.now = self.cluster.now = end

    def send(self, client: Client, exchange: Exchange) -> None:
        self.requests += 1
        visit = Visit(exchange.request, lambda response: self._respond(link, response))
        link = client.links[exchange] = Link(client, exchange, visit)
        node = self.random.randrange(NODES) if self.balanced else exchange.node
        link.cluster = self.foreign.get(node)
        visit.indirect = client.proxied and self.notices_proxies[node]
        if self._fault():  # the connection is refused
            return self.at(self.now + self._latency(), lambda: self._fail(link))
        if self._fault():  # the connection is never established
            return
        exchange.on_sending()
        if self._fault():  # the request is lost
            return
        link.arrival = self.now + self._delay() + self.distance[node]
        self.at(link.arrival, lambda: self._upload(link))
        soon = self.now + self._latency()
        if self._fault():  # the connection breaks, but the request still arrives
            self.at(soon, lambda: self._fail(link))
        elif self._fault():  # a gateway gives up, but the request still arrives
            page = Response(504, b"<html>Gateway Timeout</html>")
            self.at(soon, lambda: self._deliver(link, page))

    def disconnect(self, link: Link, orderly: bool) -> None:
        def notice() -> None:
            if not self._postponed(link, notice):
                (link.cluster or self.cluster).disconnect(link.visit, orderly)

        self.at(max(self.now, link.arrival) + self._delay(), notice)

    def close_connections(self, client: Client) -> None:
        """A proxy stops. The nodes see an orderly end, as if the client had died."""
        for link in tuple(client.links.values()):
            self._fail(link, orderly=link.exchange.result is not None)
        client.do(client.machine.sessions.disconnected.notify)

    def recreate(self, clients: list[Client]) -> None:
        """Revisions start again. The new cluster waits a lease before it serves."""
        old = self.cluster
        ids = ClusterIds(old.ids.cluster, old.ids.founding + 1)
        self.cluster = ClusterModel(ids)
        self.cluster.now, self.cluster.counter = self.now, old.counter
        self.outage_until = self.now + LEASE
        for client in clients:
            self.close_connections(client)

    def _tick(self) -> None:
        if self.now < self.outage_until:
            self.cluster.restart_leases()
        else:
            self.cluster.tick()
        self.at(self.now + _TICK, self._tick)

    def _fault(self) -> bool:
        return self.random.random() < self.fault_rate

    def _latency(self) -> float:
        return self.random.uniform(0.001, 0.02)

    def _delay(self) -> float:
        late = self._fault() or self._fault()
        return self.random.random() ** 2 * DELAY_MAX if late else self._latency()

    def _postponed(self, link: Link, event: Callable[[], None]) -> bool:
        thaw = self.frozen_until[link.exchange.node]
        if self.now < thaw:
            self.at(thaw, event)
        return self.now < thaw

    def _upload(self, link: Link) -> None:
        """The link has unlimited bandwidth."""
        self._arrive(link)

    def _arrive(self, link: Link) -> None:
        if self._postponed(link, lambda: self._arrive(link)):
            return
        cluster = link.cluster = link.cluster or self.cluster
        if link.exchange.request is PROBE:
            leaderless = cluster is self.cluster and self.now < self.outage_until
            self._respond(link, _NO_LEADER if leaderless else Response(200, b"ok\n"))
        elif self._mismatch(link):
            self._respond(link, problem(412, "invalid"))
        elif self.now < self.outage_until or self._fault():
            self._respond(link, problem(503, "unavailable"))
        else:
            cluster.arrive(link.visit)

    def _mismatch(self, link: Link) -> bool:
        return not link.exchange.expected.matches(self._stated_ids(link))

    def _stated_ids(self, link: Link) -> ClusterIds:
        return link.cluster.ids if link.cluster else ClusterIds()

    def _respond(self, link: Link, response: Response) -> None:
        if self._postponed(link, lambda: self._respond(link, response)):
            return
        if link.client.proxied:
            response = dataclasses.replace(response, proxied=True)
            self._repeat(link.exchange.request, response)
        if self._fault():  # the response is lost
            return
        if self._fault() and link.exchange.request.writes:
            response = problem(504, "outcome_unknown")
        response = dataclasses.replace(response, ids=self._stated_ids(link))
        self.at(self.now + self._delay(), lambda: self._deliver(link, response))

    def _repeat(self, request: Request, response: Response) -> None:
        """The proxy had sent a refused PUT to another node, which applies it late."""
        registers = (request.method, request.path) == ("PUT", "/v1/names")
        taken = response.status == 409 and "wait" not in request.parameters
        refused = taken or response.status == 503
        if registers and refused and self.random.random() < 10 * self.fault_rate:
            visit, cluster = Visit(request, lambda _: None), self.cluster
            late = self.now + self.random.random() * DELAY_MAX
            self.at(late, lambda: cluster.arrive(visit))

    def _deliver(self, link: Link, response: Response) -> None:
        def receive() -> None:
            if link.exchange in link.client.links and link.exchange.result is None:
                link.exchange.on_response(response)
                if not link.exchange.open:
                    del link.client.links[link.exchange]

        link.client.do(receive)

    def _fail(self, link: Link, orderly: bool = False) -> None:
        def notice() -> None:
            if link.client.links.pop(link.exchange, None) is not None:
                link.exchange.on_failure(Unavailable("the connection broke"))
                self.disconnect(link, orderly)

        link.client.do(notice)
