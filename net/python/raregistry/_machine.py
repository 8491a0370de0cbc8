"""The client as a state machine: calls and events in, effects out, and no I/O.

Its driver starts and cancels calls, reports network events through the methods of
`Exchange`, and then calls `run`, which returns the effects to perform. The drivers are
the background thread in `_runner.py` and the simulation in the tests.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Callable, Optional

from raregistry._actors import ActorCalls
from raregistry._answers import Error, OutcomeUnknown, Unavailable
from raregistry._holds import Holds
from raregistry._nodes import Nodes
from raregistry._operations import Counters
from raregistry._requests import Effect, Parameters
from raregistry._sessions import Sessions
from raregistry._tasks import Done, Scheduler, Steps, Task, Wait

CLOSED = "closed"  # the `name` of the error of a call that `close` interrupted


class Call:
    """One call of the API. `writes`: an interruption leaves its outcome unknown."""

    def __init__(
        self, begin: Callable[[Machine], Steps[Any]], done: Done, writes: bool = False
    ) -> None:
        self.begin = begin
        self.done = done
        self.writes = writes

    def interrupt(self, reason: str, name: str = "") -> None:
        error = OutcomeUnknown if self.writes else Unavailable
        self.done(None, error(reason, name))


class Machine:
    """`secret_prefix` starts the names of the sessions, so it must be unguessable."""

    def __init__(
        self,
        addresses: Sequence[str],
        lease: float,
        timeout: float,
        secret_prefix: str,
        identity: Parameters,
        cluster_id: int = 0,
    ) -> None:
        self.scheduler = Scheduler()
        self.nodes = Nodes(self.scheduler, addresses, timeout, lease, cluster_id)
        self.sessions = Sessions(self.nodes, lease, secret_prefix, identity)
        self.holds = Holds(self.nodes, self.sessions)
        self.counters = Counters(self.nodes, self.sessions)
        self.actors = ActorCalls(self.nodes, self.sessions)
        self.calls: dict[Call, Task] = {}
        self.nodes.cluster.on_replaced = self._on_replaced
        self.nodes.cluster.on_doubt = self.sessions.abandon_all
        self.nodes.cluster.has_lease = self.sessions.any_open

    def start(self, call: Call) -> None:
        def done(result: Any, error: Optional[Exception]) -> None:
            self.calls.pop(call, None)
            if error is not None and not isinstance(error, Error):
                # Only a response with missing or mistyped fields gets here.
                call.interrupt(f"the response was not understood: {error!r}")
            else:
                call.done(result, error)

        self.nodes.survey.closed = False
        self.calls[call] = self.scheduler.spawn(call.begin(self), done)

    def cancel(self, call: Call) -> None:
        task = self.calls.pop(call, None)
        if task is not None:
            task.cancel()

    def close(self, timeout: float, done: Done, notify: bool = True) -> None:
        """Interrupts all calls, gives up all names, and ends all sessions.

        `done` is called when the cluster has confirmed that, but at the latest after
        `timeout` or the lease. Without `notify`, the interrupted calls never finish.
        """
        self.nodes.survey.close()
        calls = tuple(self.calls)
        for call in calls:
            self.cancel(call)
        for hold in tuple(self.holds.live):
            self.holds.end(hold, lost=hold.lapsed(self.scheduler.now))
        for session in tuple(self.sessions.live):
            if session.number:
                self.sessions.end(session)
        self.sessions.retire_all()
        for call in calls if notify else ():
            call.interrupt("the client was closed", CLOSED)
        self.scheduler.spawn(self._await_sessions(timeout), done)

    def run(self, now: float) -> list[Effect]:
        self.scheduler.now = now
        self.nodes.note_arrivals()
        self.scheduler.run(now)
        effects, self.nodes.effects = self.nodes.effects, []
        return effects

    def next_time(self) -> float:
        """When `run` must be called again if nothing else happens."""
        return self.scheduler.next_time()

    @property
    def idle(self) -> bool:
        return not self.scheduler.tasks

    def _on_replaced(self) -> None:
        self.sessions.lose_all()
        self.nodes.interrupt_waits()

    def _await_sessions(self, timeout: float) -> Steps[None]:
        deadline = self.scheduler.now + min(timeout, self.sessions.lease)
        for session in tuple(self.sessions.live):
            while not session.gone and self.scheduler.now < deadline:
                yield Wait(deadline, session.changed)
