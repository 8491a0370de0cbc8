"""An exhaustive model of forwarded keep-alives, with leases and grace periods.

One client renews its session over a direct connection, then through a follower, and
then over a second direct connection. Each path delivers in order, after any delay.
A proxy may turn the reset of an abandoned connection into an orderly end.

The model checks three properties:
  lease   No session expires while its client still trusts the lease.
  grace   No grace period ends a session after a forwarded keep-alive was confirmed,
          unless the client is dead.
  return  A killed client's grace period starts again once it is back on a direct path.
"""

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

TTL = 2  # in ticks; the leader waits one tick longer
KEEP_ALIVES = 4
FIRST, FORWARDED, SECOND = range(3)
END = 0  # an orderly end of the stream; keep-alives are numbered from 1


class Rules(NamedTuple):
    """The rules of registry/node/links.h. Each can be switched off."""

    only_leader_responds: bool = True
    clears_link: bool = True
    ignores_older_requests: bool = True
    ignores_follower_loss: bool = True
    accepts_newer_requests: bool = True


class State(NamedTuple):
    """The client, the network and the leader."""

    alive: bool = True
    path: int = FIRST
    sent: int = 0  # the newest keep-alive
    sent_age: int = 0
    trusted: int = TTL  # the rest of the client's lease
    confirmed_forward: bool = False
    queues: tuple[tuple[int, ...], ...] = ((), (), ())
    silence: int = 0
    link: int = FIRST
    has_grace: bool = True
    grace_runs: bool = False
    forwarded: int = 0  # the newest forwarded keep-alive that the leader has read
    last_read: int = FIRST  # the path of the last keep-alive that the leader read
    violated: str = ""


Steps = Iterator[tuple[str, State]]


def with_queue(state: State, path: int, queue: tuple[int, ...]) -> State:
    """Replaces the messages in flight on one path."""
    queues = (*state.queues[:path], queue, *state.queues[path + 1 :])
    return state._replace(queues=queues)


def send(state: State, message: int) -> State:
    """Adds a message to the client's current path."""
    return with_queue(state, state.path, (*state.queues[state.path], message))


def confirm(state: State) -> State:
    """The client receives the response to its newest keep-alive."""
    return state._replace(trusted=max(state.trusted, TTL - state.sent_age))


def client_steps(state: State, rules: Rules) -> Steps:
    """What a living client can do next."""
    if state.sent < KEEP_ALIVES:
        sent = send(state, state.sent + 1)._replace(sent=state.sent + 1, sent_age=0)
        yield "the client sends a keep-alive", sent
        if state.path == FORWARDED and not rules.only_leader_responds:
            yield "the follower responds itself", confirm(sent)
    if state.path < SECOND:
        left = send(state, END)._replace(path=state.path + 1)
        yield "the client leaves or loses its path", left
    yield "the client is killed", send(state, END)._replace(alive=False, trusted=0)


def read_keep_alive(state: State, path: int, number: int, rules: Rules) -> State:
    """The leader reads a keep-alive."""
    state = state._replace(silence=0, last_read=path)
    if path == FORWARDED:
        if not rules.clears_link:
            return state
        return state._replace(has_grace=False, grace_runs=False, forwarded=number)
    if number < state.forwarded and rules.ignores_older_requests:
        return state
    if path < state.link or (state.forwarded and not rules.accepts_newer_requests):
        return state
    return state._replace(link=path, has_grace=True, grace_runs=False)


def read_end(state: State, path: int, rules: Rules) -> State:
    """The leader reads the end of a stream."""
    if path == FORWARDED:
        counts = not rules.ignores_follower_loss
    else:
        counts = path == state.link and state.has_grace
    if path == SECOND and state.last_read == SECOND and not counts:
        return state._replace(violated="return")
    return state._replace(grace_runs=state.grace_runs or counts)


def steps(state: State, rules: Rules) -> Steps:
    """Everything that can happen next. A run stops when the session ends."""
    if state.alive:
        yield from client_steps(state, rules)
    for path, queue in enumerate(state.queues):
        if not queue:
            continue
        rest = with_queue(state, path, queue[1:])
        if queue[0] == END:
            yield f"path {path} ends", read_end(rest, path, rules)
            continue
        read = read_keep_alive(rest, path, queue[0], rules)
        yield f"the leader reads keep-alive {queue[0]}", read
        if state.alive and (path, queue[0]) == (state.path, state.sent):
            if path == FORWARDED:
                read = read._replace(confirmed_forward=True)
            yield f"the leader confirms keep-alive {queue[0]}", confirm(read)
    later = state._replace(
        sent_age=min(state.sent_age + 1, TTL),
        trusted=max(state.trusted - 1, 0),
        silence=min(state.silence + 1, TTL + 1),
    )
    yield "a tick passes", later
    elected = state._replace(
        silence=0, has_grace=False, grace_runs=False, forwarded=0, last_read=FIRST
    )
    # The old leader's connections do not lead to the new leader.
    yield "another node leads", elected._replace(queues=((), (), ()))
    if state.silence > TTL and state.trusted > 0:
        yield "the lease expires", state._replace(violated="lease")
    if state.grace_runs and state.alive and state.confirmed_forward:
        yield "the grace period expires", state._replace(violated="grace")


def search(rules: Rules) -> tuple[str, tuple[str, ...]]:
    """Returns a violated property and a shortest run to it, or an empty name."""
    runs: dict[State, tuple[str, ...]] = {State(): ()}
    waiting = deque(runs)
    while waiting:
        state = waiting.popleft()
        for label, after in steps(state, rules):
            if after in runs:
                continue
            runs[after] = (*runs[state], label)
            if after.violated:
                return after.violated, runs[after]
            waiting.append(after)
    return "", ()
