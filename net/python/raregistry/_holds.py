"""Holds and locks, from the first request to the release. This module does no I/O.

Each attempt to get a name is a `Claim` with a process number that is never used again.
A late request of one claim therefore cannot affect another, and only the cluster
decides who holds a name. Every claim is withdrawn in the end, whether it was granted,
refused or never answered.
"""

from __future__ import annotations

import contextlib
import weakref
from collections.abc import MutableMapping
from typing import Callable, Optional

from raregistry._answers import AlreadyRegistered, Error, LockTimeout, Lost, NoSpace
from raregistry._answers import OutcomeUnknown, Registration, Unavailable, Value
from raregistry._answers import to_bytes, to_registration, unknown_outcome
from raregistry._nodes import LONG_POLL, Nodes
from raregistry._outages import Warn
from raregistry._requests import Parameters, Reply, Request, duration
from raregistry._requests import Response, lookup_request, value_request
from raregistry._sessions import RETRY_PAUSE, Purpose, Session, Sessions
from raregistry._tasks import NEVER, Gate, Signal, Steps, Task, Ticket, Wait

_CLAIMS_MAX = 3  # for one call of `hold`
_CHECKS_PER_RENEWAL = 100
_CHECKED_BYTES_PER_RENEWAL = 64 * 1024  # on a slow link
_LOSSES = ("not_found", "not_owner", "already_registered", "conflict")  # of an update


class Claim:
    def __init__(self, hold: Hold, session: Session, process: int) -> None:
        self.session = session
        self.process = process
        self.gaps = session.gaps  # when the name was last checked
        self.where: Parameters = dict(hold.name, session=session.name, process=process)
        self.registration: Optional[Registration] = None
        self.lapses = 0  # of the session, when the name was granted
        self.late_values: set[Value] = set()  # of PUTs that may still arrive
        self.contended = False  # others change its value too
        self.withdrawing = False
        self.withdrawn = False  # the cluster has confirmed it

    @property
    def doubted(self) -> bool:
        """Whether a renewal has reported that the name may have been removed."""
        return self.process in self.session.removed or self.gaps != self.session.gaps


class Hold:
    """One call of `hold`, or of `lock` if `wait` is the longest time to wait.

    A `patient` hold, from `begin_hold`, waits for its first registration through any
    outage.
    """

    def __init__(
        self,
        registry: str,
        kind: str,
        key: str,
        value: Value,
        wait: Optional[float] = None,
        register_again: bool = False,
        patient: bool = False,
    ) -> None:
        self.place = (registry, key)
        self.name: Parameters = {"registry": registry, "key": key}
        self.kind = kind
        self.key = key
        self.value = value
        self.wait = wait
        self.is_lock = wait is not None
        self.register_again = register_again
        self.patient = patient
        # The thread that is expected to release it, followed by the task, if any.
        self.owners: tuple[object, ...] = ()
        self.in_block = False  # The owner has entered a `with` block.
        self.outside_loop = False  # No event loop was running when it did.
        self.closed_by: object = None  # the thread or task that closed the client
        self.token = 0  # 0: not granted yet, or taken away
        self.granted: Optional[Claim] = None
        self.claim: Optional[Claim] = None  # the latest one
        self.error: Optional[Error] = None  # why it could not be registered
        self.ended = False
        self.lost = False  # it ended before the program released it
        self.settled = False  # it has ended, and its claims are withdrawn
        self.task: Optional[Task] = None
        self.changed = Signal()
        self.updates = Gate(1)

    def valid(self, now: float) -> bool:
        """Whether this program certainly holds the name. Any thread may call."""
        claim = self.granted
        if claim is None or not claim.session.valid(now):
            return False
        return not self.is_lock or claim.lapses == claim.session.lapses

    def lapsed(self, now: float) -> bool:
        """Whether this is a lock that is lost, but has not been ended yet."""
        return self.is_lock and self.granted is not None and not self.valid(now)


# The latest holder of each unique name, by the client's addresses, registry and key.
Holders = MutableMapping[tuple[str, ...], Hold]


class _Name:
    """What this client is doing with one name."""

    def __init__(self) -> None:
        self.users = 0
        # Only the first lock waits in the cluster; the others need no connection.
        self.turns = Gate(1)
        self.granted: Optional[Hold] = None
        self.holder: Optional[Registration] = None  # the latest that was seen
        self.releasing: dict[Hold, None] = {}


class Holds:
    def __init__(self, nodes: Nodes, sessions: Sessions) -> None:
        self._nodes = nodes
        self._sessions = sessions
        self._clock = nodes.scheduler
        self._names: dict[tuple[str, str], _Name] = {}
        self._granted = 0
        self.live: dict[Hold, None] = {}
        self.on_lost: Callable[[Hold], None] = lambda hold: None
        self.warn: Warn = lambda text: None
        self.holders: Holders = weakref.WeakValueDictionary()  # clients may share it

    def acquire(self, hold: Hold) -> Steps[None]:
        """Returns when the name is granted. Every other exit gives it up."""
        granted = False
        try:
            if not hold.ended:
                self.live[hold] = None
                hold.task = self._clock.spawn(self._live(hold))
            while not hold.token and not hold.ended:
                yield Wait(NEVER, hold.changed)
            granted = hold.token != 0
        finally:
            if not granted:
                self.end(hold)
        if granted:
            return
        error = hold.error or Lost(f"{hold.key}: the name was lost right away")
        if not isinstance(error, (Unavailable, OutcomeUnknown)):
            yield from self.release(hold)
        raise error

    def release(self, hold: Hold) -> Steps[None]:
        """Waits for the cluster's confirmation, but no longer than the timeout."""
        self.end(hold)
        deadline = self._clock.now + self._nodes.timeout
        while hold.task is not None and not hold.settled and self._clock.now < deadline:
            yield Wait(deadline, hold.changed)

    def await_held(self, hold: Hold, timeout: float) -> Steps[bool]:
        """Returns false after the timeout, and raises if the name is gone for good."""
        clock = self._clock
        deadline = clock.now + timeout
        while not hold.valid(clock.now):
            if hold.lapsed(clock.now):
                self.end(hold, lost=True)
            if hold.ended:
                raise why_ended(hold)
            if clock.now >= deadline:
                return False
            yield self._next_change(hold, deadline)
        return True

    def await_loss(self, hold: Hold, timeout: float) -> Steps[bool]:
        """Returns false after the timeout. It needs no response from the cluster."""
        clock = self._clock
        deadline = clock.now + timeout
        while not hold.ended and (hold.valid(clock.now) or not hold.token):
            if clock.now >= deadline:
                return False
            yield self._next_change(hold, deadline)
        if hold.is_lock:  # its own task may still be waiting for a response
            self.end(hold, lost=True)
        return True

    def _next_change(self, hold: Hold, until: float) -> Wait:
        if hold.granted is None:
            return Wait(until, hold.changed)
        return hold.granted.session.next_change(self._clock.now, until, hold.changed)

    def end(self, hold: Hold, lost: bool = False) -> None:
        """Gives up the name or the queue position, in the background."""
        if lost and not hold.ended:
            hold.lost = True
            self.on_lost(hold)
        hold.granted = None
        hold.ended = True
        self.live.pop(hold, None)
        if hold.task is not None:
            hold.task.cancel()
        name = self._names.get(hold.place)
        if name is not None and hold.claim is not None and not hold.settled:
            name.releasing[hold] = None
        hold.settled |= hold.claim is None
        hold.changed.notify()

    def update(self, hold: Hold, value: Value) -> Steps[None]:
        with hold.updates.ticket() as ticket:
            deadline = yield from self._nodes.admission(ticket)
            while not hold.valid(self._clock.now):
                claim = hold.granted
                lapsed = claim is None or self._clock.now >= claim.session.lease_end
                if hold.ended or hold.is_lock or (lapsed and not hold.register_again):
                    raise Lost(f"{hold.key}: this program no longer holds the name")
                if self._clock.now >= deadline:
                    raise Unavailable(f"{hold.key}: the name could not be confirmed")
                signal = claim.session.changed if claim else hold.changed
                yield Wait(deadline, hold.changed, signal)
            assert hold.granted is not None
            yield from self._write(hold, hold.granted, value)

    # The life of a hold.

    def _live(self, hold: Hold) -> Steps[None]:
        name = self._names.setdefault(hold.place, _Name())
        name.users += 1
        turn = name.turns.enter() if hold.is_lock else None
        try:
            if turn is not None:
                yield from self._lock(hold, name, turn)
            elif hold.patient:
                yield from self._register_patiently(hold, name)
            else:
                yield from self._register(hold, name)
            yield from self._keep(hold, name)
            while hold.register_again and hold.token:
                yield from self._register_patiently(hold, name)
                yield from self._keep(hold, name)
            self.end(hold, lost=True)
        except Error as error:
            hold.error = error
            self.end(hold, lost=hold.token != 0)
        finally:
            self.end(hold)
            if name.granted is hold:
                name.granted = name.holder = None
            if turn is not None and not turn.admitted:
                name.turns.leave(turn)
                turn = None
            self._clock.spawn(self._settle(hold, name, turn))

    def _settle(self, hold: Hold, name: _Name, turn: Optional[Ticket]) -> Steps[None]:
        """The next user of the name in this client proceeds after the withdrawal."""
        yield from self._withdrawal(hold)
        self._pass_on(hold, name, turn)
        name.users -= 1
        if not name.users:
            del self._names[hold.place]

    def _pass_on(self, hold: Hold, name: _Name, turn: Optional[Ticket]) -> None:
        hold.settled = True
        hold.changed.notify()
        name.releasing.pop(hold, None)
        if turn is not None:
            name.turns.leave(turn)

    def _await_releases(self, hold: Hold, name: _Name) -> Steps[None]:
        """Otherwise the cluster would report a released hold as the holder."""
        deadline = self._clock.now + self._nodes.timeout
        for earlier in tuple(name.releasing):
            while not earlier.settled:
                if self._clock.now >= deadline:
                    raise Unavailable(
                        f"{hold.key}: the cluster has not confirmed an earlier release"
                    )
                yield Wait(deadline, earlier.changed)

    def _register(self, hold: Hold, name: _Name) -> Steps[None]:
        patience = self._nodes.patience
        error: Error = Unavailable(f"{hold.key}: the session expired repeatedly")
        for _ in range(_CLAIMS_MAX):
            if hold.kind == "unique":
                yield from self._await_releases(hold, name)
                if name.granted is not None and name.granted.valid(self._clock.now):
                    raise AlreadyRegistered(
                        f"{hold.key}: this program already holds the name",
                        "already_registered",
                        name.holder,
                    )
            claim = yield from self._claim(hold)
            where: Parameters = {**claim.where, "create": hold.kind}
            request = value_request("PUT", where, hold.value)
            reply = yield from self._nodes.send(request, patience=patience)
            if self._is_current(claim, reply):
                reply.accepted()
                if reply.doubtful:
                    # The other attempt could arrive later and reset the value.
                    patience *= 2
                    error = unknown_outcome(Error(f"{hold.key}: no response arrived"))
                elif (yield from self._grant(hold, name, claim, reply)):
                    return
            yield from self._await_withdrawal(hold)
        raise error

    def _register_patiently(self, hold: Hold, name: _Name) -> Steps[None]:
        # Without the warning, a wrong address would keep a new service silently absent.
        warns = not hold.token
        while True:
            yield from self._withdrawal(hold)
            try:
                return (yield from self._register(hold, name))
            except (Unavailable, OutcomeUnknown) as error:
                if warns:
                    place, warns = "/".join(hold.place), False
                    self.warn(f"still trying to register the name {place!r}: {error}")
                yield from self._clock.sleep(RETRY_PAUSE)
            except AlreadyRegistered as taken:
                # A session that this client abandoned in the outage soon expires.
                holder = taken.holder
                if holder is None or holder.session not in self._sessions.abandoned:
                    raise
                yield from self._clock.sleep(self._sessions.lease / 3)

    def _lock(self, hold: Hold, name: _Name, turn: Ticket) -> Steps[None]:
        assert hold.wait is not None
        clock = self._clock
        end = clock.now + hold.wait
        self._refuse_deadlock(hold, name)
        while not turn.admitted and clock.now < end:
            yield Wait(end, turn)
        if not turn.admitted:
            yield from self._await_releases(hold, name)
        if not turn.admitted:
            raise _timed_out(hold, name)
        # Once the cluster has responded, the lock keeps its position in an outage.
        give_up = clock.now
        queued = False
        while True:
            try:
                if hold.claim is not None and hold.claim.withdrawing:
                    yield from self._await_withdrawal(hold)
                if hold.claim is None:
                    queued = False
                    yield from self._await_releases(hold, name)
                claim = hold.claim or (yield from self._claim(hold))
                reply = yield from self._request_lock(hold, claim, end, queued)
                give_up = clock.now + self._nodes.timeout + LONG_POLL
                if not self._is_current(claim, reply):
                    yield from self._await_withdrawal(hold)
                    yield from clock.sleep(RETRY_PAUSE)
                    if clock.now >= end + self._nodes.timeout:
                        raise Unavailable(f"{hold.key}: the session expired repeatedly")
                elif reply.refusal is not None and reply.refused("already_registered"):
                    name.holder, queued = reply.refusal.holder, True
                    if clock.now >= end:
                        raise _timed_out(hold, name)
                elif (yield from self._grant(hold, name, claim, reply)):
                    return
            except Unavailable as error:
                if isinstance(error, NoSpace) or clock.now >= min(end, give_up):
                    raise
            except OutcomeUnknown as error:
                # The claim is withdrawn, so the caller may safely try again.
                if clock.now >= min(end, give_up):
                    text = f"{hold.key}: the cluster did not confirm the lock"
                    cause = str(error).partition(": ")[2]
                    failure = Unavailable(f"{text}: {cause}", detail=error.detail)
                    failure.short_of = error.short_of
                    raise failure from None

    def _refuse_deadlock(self, hold: Hold, name: _Name) -> None:
        """Raises if the lock would wait for the thread or task that requests it."""
        own, unique = name.granted, hold.kind == "unique"
        # With a timeout, a second client may stand for a second program, as in a test.
        if unique and hold.wait == NEVER:
            own = self.holders.get((*self._nodes.addresses, *hold.place))
        if own is None or not hold.wait or not (unique or own.is_lock):
            return
        if own.ended or own.lapsed(self._clock.now):
            return
        # A thread of a pool may have acquired the name for somebody else.
        if hold.wait != NEVER and not own.in_block:
            return
        # A block cannot end before an event loop that runs inside it has returned.
        callers = hold.owners if own.outside_loop else hold.owners[-1:]
        if any(caller in own.owners for caller in callers):
            claim = own.granted
            raise AlreadyRegistered(
                f"{hold.key}: this thread or task already holds the name, and would"
                " wait for itself: locks are not reentrant, so release the name first",
                "already_registered",
                claim.registration if claim else name.holder,
            )

    def _request_lock(
        self, hold: Hold, claim: Claim, end: float, queued: bool
    ) -> Steps[Reply]:
        def build(wait: float) -> Request:
            where: Parameters = {**claim.where, "create": hold.kind}
            where["wait"] = duration(wait)
            return value_request("PUT", where, hold.value, wait)

        # Any of these requests may be overtaken by a repetition and arrive late.
        known = hold.value in claim.late_values
        claim.late_values.add(hold.value)
        if queued:
            reply = yield from self._nodes.poll(build, end)
        else:
            reply = yield from self._nodes.send(build(0))
        if not known and not reply.doubtful:
            claim.late_values.clear()
        return reply

    def _grant(
        self, hold: Hold, name: _Name, claim: Claim, reply: Reply
    ) -> Steps[bool]:
        """Accepts a registration. Returns false if its session has ended meanwhile."""
        claim.registration = to_registration(hold.key, reply.accepted()["registration"])
        session = claim.session
        deadline = self._clock.now + self._nodes.timeout
        while not session.valid(self._clock.now):
            if session.ended:
                return False
            if self._clock.now >= deadline:
                raise unknown_outcome(Error(f"{hold.key}: the lease was not renewed"))
            yield Wait(deadline, session.changed)
        claim.lapses = session.lapses
        name.granted, name.holder = hold, claim.registration
        if hold.kind == "unique":
            self.holders[(*self._nodes.addresses, *hold.place)] = hold
        hold.token = claim.registration.revision
        hold.granted = claim
        hold.changed.notify()
        return True

    def _keep(self, hold: Hold, name: _Name) -> Steps[None]:
        """Returns when the name is lost."""
        claim, clock = hold.claim, self._clock
        assert claim is not None
        session = claim.session
        self._granted += 1
        try:
            while True:
                rounds = self._renewals_per_check(hold)
                due = clock.now + rounds * self._sessions.lease / 3
                while True:
                    if session.ended or (hold.is_lock and not hold.valid(clock.now)):
                        return
                    if clock.now >= due or claim.doubted:
                        break
                    until = min(due, session.lease_end) if hold.is_lock else due
                    yield Wait(until, session.changed)
                doubted = claim.doubted
                session.removed.discard(claim.process)
                claim.gaps = session.gaps
                try:
                    if not (yield from self._check(hold, claim)):
                        return
                except Unavailable:  # the lease decides
                    if doubted:  # No renewal reports the removal again.
                        session.removed.add(claim.process)
                        yield from clock.sleep(RETRY_PAUSE)
                name.holder = claim.registration
        finally:
            self._granted -= 1
            hold.granted = None
            hold.changed.notify()

    def _renewals_per_check(self, hold: Hold) -> int:
        """A check returns the value, so checks alone could fill a slow link."""
        rounds = 1 + self._granted // _CHECKS_PER_RENEWAL
        if self._nodes.window.slow:
            size = self._granted * len(to_bytes(hold.value))
            rounds += size // _CHECKED_BYTES_PER_RENEWAL
        return rounds

    def _check(self, hold: Hold, claim: Claim) -> Steps[bool]:
        """Looks the name up, to find its removal or a late change of its value."""
        nodes, session = self._nodes, claim.session
        # This page of a list has only the hold's own registration, if that exists.
        where: Parameters = {"registry": hold.place[0], "prefix": hold.key, "limit": 1}
        where["from"] = f"{hold.token - 1},{hold.key}"
        reply = yield from nodes.send(lookup_request(where), nodes.checks)
        # After a refusal, the client could never notice a removal.
        for one in () if reply.refusal else reply.fields["registrations"]:
            found = to_registration(one["key"], one["registration"])
            if (found.key, found.revision) == (hold.key, hold.token):
                with contextlib.suppress(Error):
                    yield from self._repair(hold, claim, found)
                return True
        hold.granted = None
        hold.changed.notify()
        if hold.register_again:
            yield from self._sessions.verify(session)
        if not session.ended:  # so an operator removed the name, and did not expire
            hold.token = 0
        return False

    # Values.

    def _repair(self, hold: Hold, claim: Claim, found: Registration) -> Steps[None]:
        """Restores the value if a late PUT has replaced it with an earlier one."""
        assert claim.registration is not None
        if found.modified <= claim.registration.modified or not hold.updates.free:
            return
        claim.registration = found
        if found.value != hold.value and found.value in claim.late_values:
            with hold.updates.ticket():
                yield from self._write(hold, claim, hold.value)

    def _write(self, hold: Hold, claim: Claim, value: Value) -> Steps[None]:
        # A POST cannot be applied late, and cannot register a lost name again. Nodes
        # accept it only in unique registries, and with a body.
        send = self._post if hold.kind == "unique" and value != "" else self._put
        deadline = self._clock.now + self._nodes.timeout
        doubtful = False
        while True:
            assert claim.registration is not None
            token = claim.registration.revision
            try:
                reply = yield from send(claim, value)
            except Unavailable as error:
                raise unknown_outcome(error) if doubtful else error
            doubtful |= reply.doubtful
            if not self._is_current(claim, reply) and claim.session.ended:
                raise Lost(f"{hold.key}: the session has expired", "session_expired")
            if reply.refusal is None:
                found = to_registration(hold.key, reply.fields["registration"])
            elif reply.refused("conflict", "modified") and reply.refusal.holder:
                found = reply.refusal.holder
                claim.contended = True
            elif reply.refused("conflict", "sequence"):  # another hold was faster
                found = claim.registration
            elif reply.refusal.name in _LOSSES:
                raise self._taken_away(hold, claim, reply.refusal.holder)
            elif doubtful:
                raise unknown_outcome(reply.refusal)
            else:
                raise reply.refusal
            if found.revision != token:
                raise self._taken_away(hold, claim, found if reply.refusal else None)
            claim.registration = found
            if found.value == value and not reply.refused("conflict", "sequence"):
                hold.value = value
                return
            if self._clock.now >= deadline:
                failure = Unavailable(f"{hold.key}: others keep changing the value")
                raise unknown_outcome(failure) if doubtful else failure

    def _post(self, claim: Claim, value: Value) -> Steps[Reply]:
        """Either condition refuses a late request. `expect` also fails when others
        write, and `sequence` when another hold of the session does."""
        assert claim.registration is not None
        where = dict(claim.where)
        if claim.contended:
            where["sequence"] = next(claim.session.numbers)
        else:
            where["expect"] = claim.registration.modified
        return (yield from self._nodes.send(value_request("POST", where, value)))

    def _put(self, claim: Claim, value: Value) -> Steps[Reply]:
        known = value in claim.late_values
        claim.late_values.add(value)
        reply = yield from self._nodes.send(value_request("PUT", claim.where, value))
        if not known and not reply.doubtful:
            claim.late_values.remove(value)
        return reply

    def _taken_away(
        self, hold: Hold, claim: Claim, holder: Optional[Registration]
    ) -> Lost:
        if hold.claim is claim:
            hold.token = 0
            self.end(hold, lost=True)
        return Lost(f"{hold.key}: the name was removed", holder=holder)

    # Claims.

    def _claim(self, hold: Hold) -> Steps[Claim]:
        purpose = Purpose.LOCKS if hold.is_lock else Purpose.HOLDS
        session = yield from self._sessions.join(purpose)
        hold.claim = Claim(hold, session, next(session.numbers))
        return hold.claim

    def _is_current(self, claim: Claim, reply: Reply) -> bool:
        """Returns false if the claim is void, and another claim may succeed."""
        number = reply.fields.get("registration", {}).get("session")
        alive = self._sessions.confirm(claim.session, reply, number)
        return alive and not reply.refused("conflict", "process")

    def _await_withdrawal(self, hold: Hold) -> Steps[None]:
        if not (yield from self._withdrawal(hold, self._nodes.timeout)):
            raise unknown_outcome(Error(f"{hold.key}: the cluster stopped responding"))

    def _withdrawal(self, hold: Hold, timeout: float = NEVER) -> Steps[bool]:
        """Withdraws the latest claim in a task that outlives its caller."""
        claim, deadline = hold.claim, self._clock.now + timeout
        if claim is None:
            return True
        if not claim.withdrawing:
            claim.withdrawing = True
            self._clock.spawn(self._withdraw(hold, claim))
        while not claim.withdrawn and self._clock.now < deadline:
            yield Wait(deadline, hold.changed)
        if claim.withdrawn:
            hold.claim = None
        return claim.withdrawn

    def _withdraw(self, hold: Hold, claim: Claim) -> Steps[None]:
        session = claim.session

        def inspect(reply: Reply) -> None:
            # While the lease lasts, only an operator can have removed the name.
            granted = hold.is_lock and hold.token and session.valid(self._clock.now)
            if granted and not hold.lost and _found_nothing(reply):
                hold.token, hold.lost = 0, True
                self.on_lost(hold)

        # Even a refused claim is fenced: a proxy may have sent its PUT to two nodes.
        done = False
        if not session.ended:
            done = yield from self._delete("/v1/names", claim.where, inspect)
        self._sessions.leave(session)
        while not session.gone and not done:
            if session.ended:
                yield Wait(NEVER, session.changed)
                continue
            where = {"process": claim.where["process"]}
            done = yield from self._delete(session.path, where)
            if not done:
                self._sessions.retire(session)
                yield from self._clock.sleep(RETRY_PAUSE)
        claim.withdrawn = True
        hold.changed.notify()

    def _delete(
        self,
        path: str,
        where: Parameters,
        inspect: Callable[[Reply], None] = lambda reply: None,
    ) -> Steps[bool]:
        request = Request("DELETE", path, where, expects="removed")
        try:
            reply = yield from self._nodes.send(request, self._nodes.releases)
        except Error:
            return False
        inspect(reply)
        return reply.refusal is None


def _found_nothing(reply: Reply) -> bool:
    """Whether a release proves that the name was gone before the release began."""
    response = reply.exchange.result
    if reply.doubtful or (isinstance(response, Response) and response.proxied):
        return False  # another copy of the request may have released the name
    return reply.refused("session_expired") or reply.fields.get("removed") == 0


def why_ended(hold: Hold) -> Error:
    return hold.error or Lost(f"{hold.key}: this program no longer holds the name")


def _timed_out(hold: Hold, name: _Name) -> LockTimeout:
    text = f"{hold.key}: the lock was still held after {hold.wait:g} s"
    return LockTimeout(text, "already_registered", name.holder)
