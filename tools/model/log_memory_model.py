"""A model of a follower that withholds acknowledgments to limit its memory.

It checks the design in registry/node/log_memory.h. The leader needs this follower for
every commit. All entries have the same size, and positions count from the follower's
newest snapshot, so the model is finite although the writes never end.
"""

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

LIMIT = 2  # entries, above which the follower waits
WINDOW = 3  # entries that the leader sends beyond an acknowledgment
UNCOMMITTED = 3  # entries that the leader accepts beyond its commit index
RESERVE = UNCOMMITTED + 2 * WINDOW
ELECTIONS = 2  # Each may add one entry to a follower that has no reserve left.
BOUND = LIMIT + RESERVE + WINDOW + ELECTIONS
IDLE = -1


class Rules(NamedTuple):
    withholds: bool = True
    needs_freeing_work: bool = True
    retries_by_time: bool = True
    has_reserve: bool = True


class State(NamedTuple):
    proposed: int = 0  # the end of the leader's log
    held: int = 0  # the end of the follower's log
    match: int = 0  # acknowledged to this leader
    commit: int = 0
    applied: int = 0
    snapshot: int = IDLE  # the position of the snapshot in progress
    failed: bool = False  # A snapshot failed, and nothing was applied since.
    first: int = 0  # a new leader's first entry, until it is committed
    probes: bool = False  # The leader has no acknowledgment from this term.
    elections: int = 0
    # The last election came while the follower had all of its reserve.
    had_reserve: bool = True


def withholds(state: State, rules: Rules) -> bool:
    if not rules.withholds or state.held <= LIMIT:
        return False
    if rules.needs_freeing_work and state.commit == 0:
        return False
    within = state.held <= LIMIT + RESERVE
    return not (rules.has_reserve and state.first > 0 and within)


def replication_steps(state: State, rules: Rules) -> Iterator[State]:
    if state.held < state.proposed and state.held < state.match + WINDOW:
        yield state._replace(held=state.held + 1)
    if not withholds(state, rules) and (state.match < state.held or state.probes):
        yield state._replace(match=state.held, probes=False)
    # The commit may come late, for example after the leader's own sync.
    if not state.probes and state.commit < state.match >= state.first:
        yield state._replace(commit=state.match, first=0)


def freeing_steps(state: State, rules: Rules) -> Iterator[State]:
    if state.applied < state.commit:
        yield state._replace(applied=state.applied + 1, failed=False)
    if state.snapshot != IDLE:
        freed = state.snapshot
        yield state._replace(snapshot=IDLE, failed=True)
        yield state._replace(
            proposed=state.proposed - freed,
            held=state.held - freed,
            match=state.match - freed,
            commit=state.commit - freed,
            applied=state.applied - freed,
            first=max(state.first - freed, 0),
            snapshot=IDLE,
            failed=False,
        )
    elif state.applied == state.commit > 0:
        if rules.retries_by_time or not state.failed:
            yield state._replace(snapshot=state.applied)


def steps(state: State, rules: Rules) -> Iterator[State]:
    yield from replication_steps(state, rules)
    yield from freeing_steps(state, rules)
    if state.proposed < state.commit + UNCOMMITTED:
        yield state._replace(proposed=state.proposed + 1)
    if state.elections < ELECTIONS:
        # The new leader has the old leader's log. Its probe carries one entry.
        yield state._replace(
            proposed=state.proposed + 1,
            first=state.proposed + 1,
            match=max(state.held + 1 - WINDOW, state.commit),
            probes=True,
            elections=state.elections + 1,
            had_reserve=state.elections == 0,
        )


def commits_without_snapshot(state: State, rules: Rules) -> bool:
    while state.first > 0:
        after = next(replication_steps(state, rules), None)
        if after is None:
            return False
        state = after
    return True


def search(rules: Rules) -> str:
    """Returns the name of a violated property, or an empty string."""
    earlier: dict[State, list[State]] = {State(): []}
    waiting = deque(earlier)
    while waiting:
        state = waiting.popleft()
        if state.held > BOUND:
            return "memory"
        if state.had_reserve and not commits_without_snapshot(state, rules):
            return "first entry"
        for after in steps(state, rules):
            if after not in earlier:
                waiting.append(after)
            if after.elections == state.elections:
                earlier.setdefault(after, []).append(state)
            else:
                earlier.setdefault(after, [])
    # Without an election, each state must lead to one in which all is committed.
    live = {state for state in earlier if state.commit == state.proposed}
    waiting = deque(live)
    while waiting:
        found = set(earlier[waiting.popleft()]) - live
        live |= found
        waiting.extend(found)
    return "" if len(live) == len(earlier) else "deadlock"
