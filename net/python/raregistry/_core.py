"""What the blocking API and the asyncio API have in common: each method of the API as
an `Operation`, which the two run in their own ways."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import math
import os
import weakref
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Callable, Generic, Optional, TypeVar, Union, cast

from raregistry import _arguments, _log, _operations, _records, _subscriptions
from raregistry import _threads, _variables
from raregistry._answers import Invalid, Json, Lost, Member, Registration, Value
from raregistry._answers import Error, Record, decode
from raregistry._answers import to_member, to_registration
from raregistry._arguments import Delay, Directory, Endpoints, Key
from raregistry._endpoints import Credentials, cluster_id, environment, parse_endpoints
from raregistry._holds import Hold, why_ended
from raregistry._machine import CLOSED, Call, Machine
from raregistry._requests import Parameters, Reply, Request
from raregistry._requests import lookup_request, value_request
from raregistry._runner import Runner, now
from raregistry._tasks import NEVER, Steps
from raregistry._watch_reader import WatchReader

T = TypeVar("T")
_SWITCHED_OFF = ("", "0", "false", "no", "off")
_LEASE_MAX = 1e9  # the nodes have a much lower limit


@dataclasses.dataclass(frozen=True)
class Operation(Generic[T]):
    begin: Callable[[Machine], Steps[T]]
    writes: bool = False
    needs_thread: bool = False  # its work continues after it has returned


class Pending(Generic[T]):
    """An operation in progress. `finished` is called on the background thread."""

    def __init__(
        self, runner: Runner, operation: Operation[T], finished: Callable[[], None]
    ) -> None:
        # The callback refers to a list and not to `self`, which avoids a cycle.
        outcome: list[tuple[Any, Optional[Exception]]] = []

        def done(result: Any, error: Optional[Exception]) -> None:
            outcome.append((result, error))
            finished()

        self._runner = runner
        self._outcome = outcome
        self._call = Call(operation.begin, done, operation.writes)

    def start(self, may_block: bool = False) -> None:
        self._runner.start(self._call, may_block)

    def cancel(self) -> None:
        call = self._call
        self._runner.post(lambda machine: machine.cancel(call))

    def result(self) -> T:
        result, error = self._outcome[0]
        if error is not None:
            # The machine may keep the original, whose traceback must not come to
            # include the caller's frames: they would keep the client alive.
            raise copy.copy(error)
        return cast(T, result)


def not_acquired(remedy: str) -> TypeError:
    return TypeError(f"this object has not acquired the name yet: use {remedy}")


class ClientCore:
    """The garbage collection of this object lets the background thread exit."""

    def __init__(
        self,
        endpoints: Optional[Endpoints],
        lease: float,
        timeout: float,
        tls: Optional[Directory],
        secret: Optional[str],
        identity: Parameters,
        max_host_crashes: Optional[int] = None,
    ) -> None:
        _log.attach()
        for warning in _variables.new_warnings(os.environ):
            _log.warn(warning)
        self.actor_options: Parameters = {}
        if max_host_crashes is not None:
            if type(max_host_crashes) is not int:
                raise TypeError("max_host_crashes must be an integer")
            if not 0 <= max_host_crashes < 2**63:
                raise ValueError("max_host_crashes must be between 0 and 2**63 - 1")
            self.actor_options["max_host_crashes"] = max_host_crashes
        lease = _arguments.seconds(lease, "lease")
        timeout = _arguments.seconds(timeout, "timeout")
        if not (0 < lease < _LEASE_MAX and timeout > 0):
            raise ValueError("lease and timeout must be positive numbers of seconds")
        listed = _arguments.endpoints(endpoints)
        listed = listed or os.environ.get("RAREGISTRY_HTTP") or "127.0.0.1:7280"
        folder = os.fspath(tls) if tls else environment("RAREGISTRY_TLS")
        self.runner = Runner(
            parse_endpoints(listed, bool(folder)),
            Credentials(folder, _arguments.secret(secret)),
            lease,
            timeout,
            identity,
            cluster_id(),
        )
        weakref.finalize(self, self.runner.drop).atexit = False


def ask(
    method: str,
    path: str,
    parameters: Mapping[str, Union[str, int]],
    body: bytes,
    wait: float,
) -> Operation[Json]:
    method = _arguments.text(method)
    if not (method.isascii() and method.isalpha()):
        raise ValueError(f"{method!r} is not an HTTP method")
    repeatable = method != "POST" or "sequence" in parameters
    request = Request(
        method,
        f"/v1/{_arguments.text(path).lstrip('/')}",
        {_arguments.text(k): _arguments.text(v) for k, v in parameters.items()},
        _arguments.body(body or b""),
        wait=_arguments.seconds(wait, "wait"),
        repeatable=repeatable,
    )
    return _perform(request, lambda reply: reply.fields)


def members() -> Operation[Sequence[Member]]:
    return _perform(
        Request("GET", "/v1/members", expects="members"),
        lambda reply: [to_member(one) for one in reply.fields["members"]],
    )


def _perform(request: Request, convert: Callable[[Reply], T]) -> Operation[T]:
    def steps(machine: Machine) -> Steps[T]:
        return convert((yield from _operations.perform(machine.nodes, request)))

    return Operation(steps, request.writes)


def _limit(timeout: Optional[float]) -> float:
    return NEVER if timeout is None else _arguments.seconds(timeout, "timeout")


def _check_relaying() -> None:
    if environment("RAREGISTRY_MUTUAL_TLS").lower() not in _SWITCHED_OFF:
        raise Invalid(
            "RAREGISTRY_MUTUAL_TLS is set, but calls from Python are relayed by a"
            " node and cannot use mutual TLS: unset the variable"
        )


class RegistryCore:
    """Checks the arguments on the caller's thread, and builds the operations."""

    def __init__(self, client: ClientCore, name: str, kind: str) -> None:
        self._client = client  # keeps it alive
        self.runner = client.runner
        self._name = _arguments.text(name)
        self._kind = kind

    def hold(
        self, key: Key, value: Value, register_again: bool, patient: bool = False
    ) -> HeldCore:
        return self._held(key, value, None, bool(register_again), patient)

    def lock(self, key: Key, value: Value, timeout: Optional[float]) -> HeldCore:
        return self._held(key, value, _limit(timeout), False, False)

    def lookup_all(self, key: Key) -> Operation[Sequence[Registration]]:
        name = self._where(key=key)
        return _perform(
            lookup_request(name),
            lambda reply: [
                to_registration(name["key"], one)
                for one in reply.fields["registrations"]
            ],
        )

    def wait(self, key: Key, timeout: float) -> Operation[Registration]:
        name, seconds = self._where(key=key), _arguments.seconds(timeout, "timeout")
        return Operation(lambda machine: _operations.wait(machine.nodes, name, seconds))

    def page(
        self, prefix: str, previous: Optional[_operations.Page]
    ) -> Operation[_operations.Page]:
        where = (previous and previous.next) or self._where(prefix=prefix)
        return Operation(lambda machine: _operations.list_page(machine.nodes, where))

    def count(self, prefix: str) -> Operation[int]:
        where = self._where(prefix=prefix, count="")
        request = Request("GET", "/v1/names", where, expects="count")
        return _perform(request, lambda reply: int(reply.fields["count"]))

    def count_holders(self, key: Key) -> Operation[int]:
        name = self._where(key=key)
        return Operation(lambda machine: _operations.count_holders(machine.nodes, name))

    def add(self, key: Key, number: int, create: bool) -> Operation[Registration]:
        where = self._where(key=key, add=number)
        if create:
            where["create"] = ""
        request = Request("POST", "/v1/names", where, expects="registration")
        return Operation(lambda machine: machine.counters.change(request), writes=True)

    def compare_and_set(
        self, key: Key, expected: Union[Registration, int], value: Value
    ) -> Operation[Registration]:
        modified = expected.modified if isinstance(expected, Registration) else expected
        where = self._where(key=key, expect=modified)
        request = value_request("POST", where, _arguments.value(value))
        return Operation(lambda machine: machine.counters.change(request), writes=True)

    def load(self, key: Key) -> Operation[Record]:
        name = self._where(key=key)
        return Operation(lambda machine: _records.load(machine.nodes, name))

    def save(
        self, key: Key, value: Union[str, bytes], force: bool, token: Optional[int]
    ) -> Operation[None]:
        where = self._where(key=key, force="true" if force else "false")
        if token is not None:
            if not force:
                raise ValueError("token requires force=True")
            where = {**where, "token": token}
        request = _records.save_request(where, _arguments.body(value))
        kind = self._kind
        return Operation(
            lambda machine: _records.save(machine.nodes, request, kind), writes=True
        )

    def records(
        self, prefix: str, previous: Optional[_records.Page]
    ) -> Operation[_records.Page]:
        after = previous.records[-1].key if previous else ""
        where = self._where(prefix=prefix, after=after)
        return Operation(lambda machine: _records.list_page(machine.nodes, where))

    def call(
        self, key: Key, message: Union[str, bytes], method: Optional[str]
    ) -> Operation[bytes]:
        _check_relaying()
        where, body = self._where(key=key), _arguments.body(message)
        request = Request("POST", "/v1/calls", where, body, None, repeatable=False)
        if method is None:
            return Operation(
                lambda machine: _operations.call_server(machine.nodes, request),
                writes=True,
            )
        where = self._where(key=key, method=method) | self._client.actor_options
        request = dataclasses.replace(request, parameters=where)
        return Operation(lambda machine: machine.actors.call(request), writes=True)

    def subscribe(
        self, key: Key, message: Union[str, bytes], method: str
    ) -> SubscriptionCore:
        _check_relaying()
        where = self._where(key=key, method=method, output="stream")
        request = Request(
            "POST",
            "/v1/calls",
            where | self._client.actor_options,
            _arguments.body(message),
            expects=None,
            wait=_subscriptions.FIRST_EVENT_WAIT,
            stream=True,
            events=True,
        )
        return SubscriptionCore(self._client, request, isinstance(message, str))

    def send(
        self, key: Key, message: Union[str, bytes], method: str, delay: Delay
    ) -> Operation[str]:
        where = self._where(key=key, method=method)
        if not where["method"]:
            raise Invalid("the method name is empty", "invalid", detail="method")
        where["delay"] = f"{math.ceil(_arguments.delay(delay) * 1000)}ms"
        request = Request("POST", "/v1/messages", where, _arguments.body(message), "id")
        return Operation(
            lambda machine: machine.counters.send_message(request), writes=True
        )

    def cancel(self, key: Key, message_id: str) -> Operation[bool]:
        where = self._where(key=key, id=_arguments.text(message_id))
        return Operation(
            lambda machine: _operations.cancel_message(machine.nodes, where),
            writes=True,
        )

    def watch(self, prefix: str) -> WatchCore:
        watch = _operations.Watch(self._where(prefix=prefix), _log.warn)
        return WatchCore(self._client, watch)

    def _where(self, **more: Union[Key, int]) -> Parameters:
        where: Parameters = {"registry": self._name}
        for name, given in more.items():
            if name == "key":
                where[name] = _arguments.key(given)
            elif isinstance(given, int):
                where[name] = _arguments.value(given)
            else:
                where[name] = _arguments.text(given)
        return where

    def _held(
        self, key: Key, value: Value, wait: Optional[float], again: bool, patient: bool
    ) -> HeldCore:
        key, value = _arguments.key(key), _arguments.value(value)
        hold = Hold(self._name, self._kind, key, value, wait, again, patient)
        return HeldCore(self.runner, hold)


class WatchCore:
    """The application's side of a `Watch`."""

    def __init__(self, client: ClientCore, watch: _operations.Watch) -> None:
        self._client = client  # keeps it alive, with the IDs of its cluster
        self.runner = runner = client.runner
        self.unread = watch.unread
        reader = WatchReader(watch)
        self.fill = Operation(reader.fill)
        self.close = weakref.finalize(self, runner.post, reader.close)
        self.close.atexit = False
        self._closings = runner.closings

    @property
    def closed(self) -> bool:
        return self.runner.closings != self._closings


class SubscriptionCore:
    """The application's side of a `Subscription`, which ends with this object."""

    def __init__(self, client: ClientCore, request: Request, as_text: bool) -> None:
        self._client = client  # keeps it alive
        self.runner = runner = client.runner
        self._as_text = as_text
        self._closings = runner.closings
        self._state = state = _subscriptions.Subscription(request, _log.warn)
        self.fill = Operation(lambda _: state.fill())
        call = Call(lambda machine: state.follow(machine.nodes), state.on_end)

        def cancel(machine: Machine) -> None:
            machine.cancel(call)
            call.interrupt("the subscription was closed", CLOSED)

        self.close = weakref.finalize(self, runner.post, cancel)
        self.close.atexit = False
        runner.start(call)

    @property
    def closed(self) -> bool:
        return not self.close.alive or self.runner.closings != self._closings

    @property
    def waiting(self) -> Optional[Error]:
        return self._state.waiting

    def take(self) -> Union[str, bytes]:
        """Follows `fill`."""
        result, self._state.taken = self._state.taken, None
        if result is None:
            raise RuntimeError("another thread or task reads this subscription")
        if isinstance(result, Error):
            raise copy.copy(result)
        return decode(result) if self._as_text else result


class HeldCore:
    """The application's side of a `Hold`."""

    def __init__(self, runner: Runner, hold: Hold) -> None:
        self.runner = runner
        self._hold = hold
        self._released = False
        self._lost = False  # of a lock, which the machine may not know yet
        self._noticed = False  # The program has seen that it does not hold the name.

    def own(self, *owners: object) -> None:
        """Notes the thread, and then the task, that is expected to release the name."""
        self._hold.owners = owners

    def enter_block(self, *owners: object) -> None:
        hold = self._hold
        if (hold.is_lock and not self.valid()) or self._released or hold.ended:
            raise copy.copy(why_ended(hold))
        self.own(*owners)
        hold.in_block = True
        hold.outside_loop = _threads.running_loop() is None

    def leave_block(self, error: object) -> None:
        """Follows the release. `error` is the exception that is under way, or None."""
        hold = self._hold
        closed = hold.closed_by is not None and hold.closed_by is not _threads.caller()
        lost = self._lost or (hold.is_lock and (hold.lost or closed))
        if lost and error is None and not self._noticed and not self.runner.forked:
            self._noticed = True
            raise Lost(
                f"{hold.key}: the lock was lost during the `with` block, so another"
                " program may have held it meanwhile: check the lock between steps"
            )

    def valid(self) -> bool:
        if not self._gone and self._hold.valid(now()):
            return True
        self._notice_loss()
        return False

    @property
    def token(self) -> int:
        token = self._hold.token
        if self._released or not token:
            self._notice_loss()
            raise Lost("this object does not hold the name")
        return token

    @property
    def key(self) -> str:
        hold = self._hold
        return "" if self._released or (hold.ended and not hold.token) else hold.key

    def acquire(self) -> Operation[None]:
        hold = self._hold
        return Operation(lambda machine: machine.holds.acquire(hold), needs_thread=True)

    def begin(self) -> None:
        """Starts `acquire` without a caller that waits for the result."""
        hold = self._hold

        def done(_: object, error: Optional[Exception]) -> None:
            if not isinstance(error, Error):
                return
            if error.name != CLOSED and not self._released:
                hold.error = error
                place = "/".join(hold.place)
                _log.warn(f"the name {place!r} could not be registered: {error}")
            hold.ended = True  # The machine may never have started the call.

        self.runner.start(Call(self.acquire().begin, done))

    def wait_held(self, timeout: Optional[float]) -> Operation[bool]:
        hold, seconds = self._hold, _limit(timeout)
        if self._gone or hold.ended:
            raise copy.copy(why_ended(hold))
        return Operation(lambda machine: machine.holds.await_held(hold, seconds))

    def wait_lost(self, timeout: Optional[float]) -> Optional[Operation[bool]]:
        """Returns None if there is nothing to wait for. `is_lost` has the result."""
        hold, seconds = self._hold, _limit(timeout)
        if self._gone or hold.ended:
            return None
        return Operation(lambda machine: machine.holds.await_loss(hold, seconds))

    def is_lost(self, reported: bool) -> bool:
        lost = reported or self._gone or self._hold.ended
        if lost:
            self._notice_loss()
        return lost

    @contextlib.contextmanager
    def noticing_loss(self) -> Iterator[None]:
        """Surrounds the calls that can tell the program of the loss by raising Lost."""
        try:
            yield
        except Lost:
            self._notice_loss()
            raise

    def update(self, value: Value) -> Operation[None]:
        hold, value = self._hold, _arguments.value(value)
        if self._gone:
            raise Lost("this program no longer holds the name")
        return Operation(lambda machine: machine.holds.update(hold, value), writes=True)

    def save(self, value: Union[str, bytes]) -> Operation[None]:
        hold, data = self._hold, _arguments.body(value)
        if self._gone:
            raise Lost("this program no longer holds the name")
        return Operation(
            lambda machine: _records.save_as_holder(machine.nodes, hold, data),
            writes=True,
        )

    def abandon(self) -> None:
        """Starts the release, which then finishes whatever happens to the caller."""
        # After a pause, this thread can get here before the machine sees the loss.
        self._lost |= not self._released and self._hold.lapsed(now())
        self._released = True
        self._end()

    def confirmation(self) -> Optional[Operation[None]]:
        """After `abandon`: waits for the release, if that is needed and possible."""
        hold = self._hold
        if hold.settled or self.runner.forked or self.runner.on_own_thread:
            return None
        return Operation(lambda machine: machine.holds.release(hold))

    @property
    def _gone(self) -> bool:
        return self._released or self._lost or self.runner.forked

    def _notice_loss(self) -> None:
        # A thread that merely sees the release has learned nothing about a loss.
        self._noticed |= not self._released
        if self._hold.is_lock and not self._gone:
            # A renewal that the machine is processing right now must not revive it.
            self._lost = True
            self._end()

    def _end(self) -> None:
        hold, lost = self._hold, self._lost
        hold.owners = ()
        if not hold.ended:
            self.runner.post(lambda machine: machine.holds.end(hold, lost))
