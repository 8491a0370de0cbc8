"""Retries and failover between nodes. This module does no I/O.

Requests go to the current node. When an attempt fails, or is overdue after a fraction
of the timeout, the next node becomes current and gets another attempt. An overdue
attempt stays open, so a cluster that is merely slow still gets its full timeout. An
attempt whose bytes are still arriving is not overdue.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Callable, Optional, Union

from raregistry._answers import Error, Lost, OutcomeUnknown, Unavailable
from raregistry._answers import unknown_outcome
from raregistry._cluster import REFUSALS_MAX, OwnCluster
from raregistry._requests import PROBE, Abort, Effect, Exchange, Reply, Request
from raregistry._requests import Response, Send, classify, holds_too_much
from raregistry._requests import not_named, other_cluster
from raregistry._survey import Survey
from raregistry._tasks import NEVER, Gate, Scheduler, Signal, Steps, Task, Ticket, Wait
from raregistry._window import Window

LONG_POLL = 30.0  # the longest wait that one request asks for
_PAUSE = 0.05  # after the first round in which every node failed; it then doubles
_PAUSE_MAX = 0.4
_PAUSE_FOR_MEMORY = 1.0  # as the nodes ask with Retry-After
_PROBE_INTERVAL_MIN = 0.25
_HORIZON_MIN = 0.25
_ATTEMPTS_OPEN_MAX = 3
_RENEWALS_OPEN_MAX = 8  # their attempts follow each other more closely
_SHORT_POLLS_PER_SECOND = 200
_HOST_CRASHES_MAX = 3  # the default of the nodes
_DIAGNOSIS = "/v1/cluster"  # It reads no names, and must work without a leader.
_NEEDS_VERSION = "needs cluster version "
_NOT_RELAYED = "this node did not relay the call: "


class Nodes:
    def __init__(
        self,
        scheduler: Scheduler,
        addresses: Sequence[str],
        timeout: float,
        lease: float,
        cluster_id: int = 0,
    ) -> None:
        self.scheduler = scheduler
        self.addresses = addresses
        self.timeout = timeout
        # A single address gets a second attempt too: it may be a load balancer.
        self.patience = timeout / (4 if len(addresses) > 1 else 2)
        self.effects: list[Effect] = []
        self.cluster = OwnCluster(scheduler, len(addresses), lease, timeout, cluster_id)
        self.survey = Survey(self)
        self.current = 0
        self.responded = [-NEVER] * len(addresses)
        self.silent = [-NEVER] * len(addresses)  # when an attempt was last overdue
        self.progress = -NEVER  # when the cluster last sent all or part of a decision
        self.window = Window(scheduler, max(_HORIZON_MIN, min(timeout / 5, lease / 10)))
        self._arrivals: dict[Exchange, int] = {}
        # Each kind of request has its own limit, which bounds the number of sockets
        # and keeps a flood of one kind from delaying renewals and releases.
        self.requests = Gate(32)
        self.calls = Gate(256)
        self.renewals = Gate(16)
        self.releases = Gate(16)
        self.checks = Gate(4)
        self._long_polls = Gate(128)
        self._short_polls = 0
        self.resubscriptions = Gate(1)  # paces those that a node has refused
        self._waiting: list[dict[Exchange, None]] = [{} for _ in addresses]
        self._monitors: dict[int, Task] = {}
        self._held_back: dict[Exchange, Task] = {}

    def send(
        self,
        request: Union[Request, Callable[[], Request]],
        gate: Optional[Gate] = None,
        patience: float = 0,
        open_max: int = _ATTEMPTS_OPEN_MAX,
    ) -> Steps[Reply]:
        """Returns the cluster's decision, or raises Unavailable or OutcomeUnknown.

        If `request` is a function, it builds the request of each attempt.
        """
        with (gate or self.requests).ticket() as ticket:
            deadline = yield from self.admission(ticket)
            if not isinstance(request, Request) or request.path != _DIAGNOSIS:
                stale = isinstance(request, Request) and request.stale
                yield from self.survey.await_choice(deadline, stale)
            in_window = gate not in (self.checks, self.releases)
            if isinstance(request, Request) and in_window:
                deadline = yield from self._prepare(request, deadline)
            retries = _Retries(self, request, patience or self.patience, in_window)
            retries.open_max = open_max
            return (yield from retries.run(deadline))

    def renew(
        self,
        request: Request,
        patience: Callable[[], float],
        adopt: Optional[Callable[[Exchange], None]] = None,
    ) -> Steps[Reply]:
        """Like `send`, for a request that renews a lease.

        `patience` returns the time after which a new attempt is overdue. If `adopt` is
        given, it receives each attempt, and must close those that were sent.
        """
        with self.renewals.ticket() as ticket:
            deadline = yield from self.admission(ticket)
            return (yield from _Renewal(self, request, patience, adopt).run(deadline))

    def relay(
        self, request: Request, build: Callable[[float], Request], deadline: float
    ) -> Steps[Reply]:
        """Like `send`, for an actor call that has passed its gate.

        `build` takes the deadline, and returns a new request for each attempt.
        """
        yield from self.survey.await_choice(deadline)
        end = yield from self._prepare(request, deadline)
        retries = _ActorCall(self, lambda: build(end), self.patience, in_window=True)
        return (yield from retries.run(end))

    def poll(self, build: Callable[[float], Request], end: float) -> Steps[Reply]:
        """Sends a request that waits at the node, at most until `end`.

        `build` takes the time to wait. When too many requests wait already, the task
        sleeps here and then sends a request that does not wait.
        """
        clock = self.scheduler

        def attempt() -> Request:
            return build(max(0.0, end - clock.now))

        if self._long_polls.free:
            end = min(end, clock.now + LONG_POLL)
            with self._long_polls.ticket():
                request = attempt()
                if request.page:  # a watch that is behind gets its page at once
                    yield from self._prepare(request, clock.now + self.timeout)
                retries = _Retries(self, attempt, self.patience, in_window=request.page)
                return (yield from retries.run(clock.now + self.timeout))
        self._short_polls += 1
        try:
            pause = max(0.5, self._short_polls / _SHORT_POLLS_PER_SECOND)
            yield Wait(min(end, clock.now + pause))
        finally:
            self._short_polls -= 1
        return (yield from self.send(build(0)))

    def admission(self, ticket: Ticket) -> Steps[float]:
        """Waits at a gate, and returns the deadline for the request behind it.

        Time in the queue counts against the timeout only while the cluster is silent.
        """
        arrived = self.scheduler.now
        while True:
            deadline = max(arrived, self.progress) + self.timeout
            if self.scheduler.now >= deadline:
                raise Unavailable("the cluster did not respond to earlier requests")
            if ticket.admitted:
                return deadline
            yield Wait(deadline, ticket)

    def note_arrivals(self) -> None:
        """Takes the progress that the network has reported since the last call."""
        for exchange, count in self._arrivals.items():
            exchange.advanced = self.scheduler.now
            if exchange.received and not exchange.request.stream:
                self.progress = self.scheduler.now
                exchange.overdue = False
            self.window.on_progress(exchange, count)
        self._arrivals.clear()

    def start(self, node: int, request: Request, signal: Signal) -> Exchange:
        exchange = Exchange(node, request, self.scheduler.now, signal)
        exchange.arrivals = self._arrivals
        exchange.expected = self.cluster.former_ids(request) or self.cluster.ids
        if request.writes and not self.cluster.may_write_to(node):
            self._held_back[exchange] = self.scheduler.spawn(self._identify(exchange))
        else:
            self.effects.append(Send(exchange))
        may_take_long = request.wait > self.patience or request.has_receipt
        if may_take_long and len(self.addresses) > 1:
            self._waiting[node][exchange] = None
            if node not in self._monitors:
                self._monitors[node] = self.scheduler.spawn(self._monitor(node))
        return exchange

    def abort(self, exchange: Exchange, orderly: bool = False) -> None:
        """Forgets an exchange, and closes its connection if that is still in use."""
        if exchange.open:
            exchange.open = False
            self.effects.append(Abort(exchange, orderly))
        if exchange in self._held_back:
            self._held_back.pop(exchange).cancel()
        self.window.remove(exchange)
        waiting = self._waiting[exchange.node]
        waiting.pop(exchange, None)
        if not waiting and exchange.node in self._monitors:
            self._monitors.pop(exchange.node).cancel()

    def outcome(self, exchange: Exchange) -> Union[Reply, Error]:
        """Like `classify`, but only the client's own cluster can decide a request."""
        result, address = exchange.result, self.addresses[exchange.node]
        if isinstance(result, Response):
            if not self.cluster.accepts(exchange, result):
                return self._refusal(exchange, result)
            self.responded[exchange.node] = self.scheduler.now
            self.survey.on_response()
            if exchange.misdirected:
                if self.cluster.former_ids(exchange.request) is None:
                    return other_cluster(exchange, result, address)
                lost = Lost("the cluster was recreated", "session_expired")
                return Reply(exchange, refusal=lost)
        return classify(exchange, address)

    def interrupt_waits(self) -> None:
        """Makes long polls and subscriptions try another node."""
        for waiting in self._waiting:
            for exchange in waiting:
                exchange.overdue = True
                exchange.signal.notify()

    def leave(self, node: int) -> None:
        if self.current == node:
            self.current = (node + 1) % len(self.addresses)
            if self.current != node:
                self.survey.on_moved()

    def _refusal(self, exchange: Exchange, response: Response) -> Error:
        address, named = self.addresses[exchange.node], self.cluster.named
        if not response.ids.cluster and response.status >= 500:  # a gateway's page
            outcome = classify(exchange, address)
            if isinstance(outcome, Error):
                return outcome
        return other_cluster(exchange, response, address, named)

    def _identify(self, exchange: Exchange) -> Steps[None]:
        """Sends a write once its node has stated the named cluster's ID.

        A node that states no ID would also ignore the ID in the write.
        """
        probe = self.start(exchange.node, PROBE, Signal())
        try:
            while probe.result is None:
                yield Wait(NEVER, probe.signal)
        finally:
            self.abort(probe)
        del self._held_back[exchange]
        if isinstance(probe.result, Error):
            exchange.on_failure(probe.result)
        elif probe.result.ids.cluster == self.cluster.named:
            self.effects.append(Send(exchange))
        else:
            why = not_named(probe.result, self.cluster.named)
            exchange.on_failure(Unavailable(why))

    def _monitor(self, node: int) -> Steps[None]:
        """Probes a node with long polls or actor calls, which hide a freeze."""
        clock = self.scheduler
        interval = max(self.patience, _PROBE_INTERVAL_MIN)
        while True:
            yield from clock.sleep(interval)
            if clock.now < self.responded[node] + interval:
                continue
            probe = self.start(node, PROBE, Signal())
            try:
                yield Wait(clock.now + self.patience, probe.signal)
            finally:
                self.abort(probe)
            result = probe.result
            if isinstance(result, Response) and self.cluster.accepts(probe, result):
                if not (b"no_leader" in result.body or b"stuck" in result.body):
                    continue
            self.silent[node] = clock.now
            self.cluster.on_miss(probe)
            self.leave(node)
            for exchange in self._waiting[node]:
                # The probe may be queued behind the bytes of this exchange.
                if result is not None or exchange.advanced <= probe.started:
                    exchange.overdue = True
                    exchange.signal.notify()

    def _prepare(self, request: Request, deadline: float) -> Steps[float]:
        """Waits until the request may be sent, and returns its new deadline.

        As at a gate, the wait for the window counts only while nothing arrives.
        """
        clock, window = self.scheduler, self.window
        turn = window.turns.enter() if window.applies_to(request) else None
        try:
            while turn is not None and not (turn.admitted and window.has_room(request)):
                if turn.admitted:
                    until = min(deadline, clock.now + window.moment)
                    yield Wait(until, window.changed)
                else:
                    yield Wait(deadline, turn)
                heard = max(self.progress, window.advanced)
                deadline = max(deadline, heard + self.timeout)
                if clock.now >= deadline:
                    raise Unavailable("the cluster did not respond to earlier requests")
            if not request.repeatable:
                yield from self._find_responsive_node(deadline)
            return deadline
        finally:
            if turn is not None:
                window.turns.leave(turn)

    def _find_responsive_node(self, deadline: float) -> Steps[None]:
        """A request that can be sent only once must not go to a frozen node."""
        silence = self.scheduler.now - self.responded[self.current]
        if len(self.addresses) > 1 and silence > self.patience / 10:
            reply = yield from _Retries(self, PROBE, self.patience).run(deadline)
            self.current = reply.exchange.node


class _Retries:
    """The attempts of one request."""

    open_max = _ATTEMPTS_OPEN_MAX

    def __init__(
        self,
        nodes: Nodes,
        request: Union[Request, Callable[[], Request]],
        patience: float,
        in_window: bool = False,
    ) -> None:
        self._in_window = in_window
        self._nodes = nodes
        self._clock = nodes.scheduler
        self._request = request
        self._patience = patience
        self._signal = Signal()
        self._open: list[Exchange] = []
        self._failures = 0
        self._refusals, nodes.cluster.refusals = nodes.cluster.refusals, 0
        self._not_before = -NEVER
        self._error: Optional[Error] = None
        self._doubtful = False
        self._version_wait = 0.0  # how long a node has waited for the cluster version

    def run(self, deadline: float) -> Steps[Reply]:
        try:
            deadline += self._attempt().request.wait
            first_deadline = deadline  # a page that keeps breaking off must fail
            while True:
                end = deadline + self._overtime()
                yield Wait(min(end, self._next_attempt(deadline)), self._signal)
                reply = self._collect()
                if reply is not None:
                    return reply
                self._drop_second_responses()
                for one in self._open:
                    if one.request.page and one.started < first_deadline:
                        deadline = max(deadline, one.advanced + self._nodes.timeout)
                if self._clock.now >= deadline + self._overtime():
                    raise self._give_up()
                if self._clock.now >= self._next_attempt(deadline):
                    self._attempt()
        finally:
            # A cancelled long poll may have reached the client's own cluster.
            polls = any(one.request.wait for one in self._open)
            if 0 < self._refusals <= REFUSALS_MAX and not polls:
                cluster = self._nodes.cluster
                cluster.refusals = max(cluster.refusals, self._refusals)
            for exchange in self._open:
                self._abandon(exchange)

    def _overtime(self) -> float:
        return max((one.request.overtime for one in self._open if one.sent), default=0)

    def _next_attempt(self, deadline: float) -> float:
        due = self._not_before
        if self._open and not self._open[-1].overdue:
            due = self._due(self._open[-1])
        for exchange in self._open:
            due = max(due, exchange.advanced + self._patience)
        # An attempt that is open at the deadline would make the outcome unknown.
        wait = self._version_wait
        last = deadline - wait - min(wait / 4, 0.5) if wait else NEVER
        return due if max(due, self._clock.now) < last else NEVER

    def _due(self, exchange: Exchange) -> float:
        if exchange.sent and not exchange.request.repeatable:
            return NEVER
        expected = exchange.started + exchange.request.wait
        return max(expected, exchange.advanced) + self._patience

    def _drop_second_responses(self) -> None:
        """Of the responses that are arriving, only the most complete continues."""
        recently = self._clock.now - self._patience
        active = [one for one in self._open if one.received and one.advanced > recently]
        for exchange in sorted(active, key=lambda one: one.received)[:-1]:
            self._open.remove(exchange)
            self._abandon(exchange)

    def _attempt(self) -> Exchange:
        nodes = self._nodes
        # The request already waits at these nodes, so another one is more promising.
        recently = self._clock.now - 3 * self._patience
        busy = {one.node for one in self._open if one.started > recently}
        while nodes.current in busy and len(busy) < len(nodes.addresses):
            nodes.leave(nodes.current)
        while self._open and (
            len(self._open) >= self.open_max or not self._open[0].request.repeatable
        ):
            self._abandon(self._open.pop(0))
        self._open.append(nodes.start(nodes.current, self._build(), self._signal))
        self._open[-1].refusals = self._refusals
        if self._in_window and not self._open[-1].request.stream:
            nodes.window.add(self._open[-1])
        return self._open[-1]

    def _build(self) -> Request:
        return self._request if isinstance(self._request, Request) else self._request()

    def _abandon(self, exchange: Exchange) -> None:
        self._doubtful |= exchange.sent and exchange.request.writes
        self._nodes.abort(exchange)

    def _collect(self) -> Optional[Reply]:
        nodes, now = self._nodes, self._clock.now
        for exchange in tuple(self._open):
            if exchange.result is None:
                nodes.window.share_progress(exchange)
                if not exchange.overdue and now >= self._due(exchange):
                    exchange.overdue = True
                    nodes.silent[exchange.node] = now
                    nodes.cluster.on_miss(exchange)
                    nodes.leave(exchange.node)
                continue
            self._open.remove(exchange)
            outcome = nodes.outcome(exchange)
            if isinstance(outcome, Error) or not exchange.request.stream:
                nodes.abort(exchange)
            if isinstance(outcome, Reply):
                return self._decided(outcome)
            self._failed(exchange, outcome)
        return None

    def _decided(self, reply: Reply) -> Reply:
        self._refusals = 0
        if reply.exchange.request is not PROBE:
            self._nodes.progress = self._clock.now
            if self._nodes.window.slow:  # the link made it late, and not the node
                self._nodes.current = reply.exchange.node
        while self._open:
            self._abandon(self._open.pop())
        reply.doubtful = self._doubtful
        return reply

    def _failed(self, exchange: Exchange, error: Error) -> None:
        self._nodes.leave(exchange.node)
        if exchange.sent and not error.name and not exchange.misdirected:
            exchange.request.parameters.update(exchange.request.after_loss)
        self._nodes.cluster.on_miss(exchange)
        # A node's own explanation is more useful than another node's closed port.
        if error.name or self._error is None or not self._error.name:
            self._error = error
        self._doubtful |= isinstance(error, OutcomeUnknown)
        # The outcome of a request for a session does not matter to its sender.
        if _NEEDS_VERSION in error.detail and exchange.request.expects != "session":
            self._version_wait = self._clock.now - exchange.started
        if not exchange.inconclusive:
            self._refusals = 0
        if self._is_final(exchange.request, error):
            raise unknown_outcome(error) if self._doubtful else error
        self._refusals += exchange.inconclusive
        if 0 < self._refusals < REFUSALS_MAX:
            return  # The next attempt follows without a pause.
        if self._refusals == REFUSALS_MAX:
            self._nodes.cluster.on_doubt()
        self._failures += 1
        rounds, rest = divmod(self._failures, len(self._nodes.addresses))
        if rest == 0:
            pause = min(_PAUSE * 2 ** min(rounds - 1, 8), _PAUSE_MAX, self._patience)
            if self._error is not None and holds_too_much(self._error):
                if exchange.request.events:  # a subscription has longer pauses
                    raise self._error
                pause = _PAUSE_FOR_MEMORY
            self._not_before = self._clock.now + max(pause, 0.001)

    def _is_final(self, request: Request, error: Error) -> bool:
        return isinstance(error, OutcomeUnknown) and not request.repeatable

    def _give_up(self) -> Error:
        nodes, error = self._nodes, self._error
        while self._open:
            exchange = self._open.pop()
            self._abandon(exchange)
            nodes.leave(exchange.node)
            address = nodes.addresses[exchange.node]
            error = error or Unavailable(f"{address} did not respond in time")
        assert error is not None
        return unknown_outcome(error) if self._doubtful else error


class _ActorCall(_Retries):
    """The attempts of one call of `Nodes.relay`.

    A slow call is not repeated while its node responds to probes, because every
    attempt runs the handler. A call that crashes a host with an embedded node takes
    the node's count of crashes with it, so the client limits lost nodes too.
    """

    _losses = 0

    def _build(self) -> Request:
        request = super()._build()
        if request.has_receipt and not self._doubtful:
            request.parameters["first"] = "true"
        return request

    def _is_final(self, request: Request, error: Error) -> bool:
        if not error.name:
            self._losses += isinstance(error, OutcomeUnknown)
            limit = int(request.parameters.get("max_host_crashes", _HOST_CRASHES_MAX))
            exhausted = 0 < limit <= self._losses
            return self._doubtful and (exhausted or not request.has_receipt)
        # A node that has relayed a repeat never reports it as unavailable.
        turned_away = self._doubtful and isinstance(error, Unavailable)
        # In all other cases, the node has retried the call as far as is useful.
        return not (turned_away or error.detail.startswith(_NOT_RELAYED))


class _Renewal(_Retries):
    """The attempts of one call of `Nodes.renew`."""

    open_max = _RENEWALS_OPEN_MAX

    def __init__(
        self,
        nodes: Nodes,
        request: Request,
        patience: Callable[[], float],
        adopt: Optional[Callable[[Exchange], None]],
    ) -> None:
        super().__init__(nodes, request, patience())
        self._next_patience = patience
        self._adopt = adopt

    def _attempt(self) -> Exchange:
        self._patience = self._next_patience()
        exchange = super()._attempt()
        if self._adopt is not None:
            self._adopt(exchange)
        return exchange

    def _abandon(self, exchange: Exchange) -> None:
        if self._adopt is None or not exchange.sent:
            super()._abandon(exchange)
