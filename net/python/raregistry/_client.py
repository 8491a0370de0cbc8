"""The blocking API."""

from __future__ import annotations

import contextlib
import threading
import weakref
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, AnyStr, Optional, TypeVar, Union, cast, overload

from raregistry import _core
from raregistry._answers import Change, LockTimeout, Member, Registration, Unavailable
from raregistry._answers import Error, Record, Value, decode
from raregistry._arguments import Delay, Directory, Endpoints, Key
from raregistry._core import ClientCore, HeldCore, Operation, Pending, RegistryCore
from raregistry._core import SubscriptionCore
from raregistry._identity import own_identity
from raregistry._machine import CLOSED
from raregistry._runner import Runner
from raregistry._threads import Latch

T = TypeVar("T")


def _run(runner: Runner, operation: Operation[T]) -> T:
    if runner.on_own_thread:
        raise Unavailable(
            "cannot make a blocking call on the client's background thread, as from a"
            " finalizer: make the call on another thread"
        )
    finished = Latch()
    pending = Pending(runner, operation, finished.open)
    try:
        pending.start(may_block=not operation.needs_thread)
        finished.wait()
    except BaseException:
        pending.cancel()
        raise
    return pending.result()


class Client:
    """A connection to a cluster, which any number of threads may share.

    Arguments that are omitted are read from the environment variables in parentheses.

    - `endpoints` lists the HTTP addresses of the nodes, as a sequence or as one
      comma-separated string (RAREGISTRY_HTTP).
    - `lease` is the number of seconds for which this program's names stay registered
      after the program loses contact with the cluster.
    - `timeout` is the number of seconds to wait for a response from the cluster.
    - `tls` is a directory that contains ca.crt, and optionally tls.crt and tls.key
      (RAREGISTRY_TLS).
    - `secret` is the secret of the account (RAREGISTRY_SECRET_FILE or
      RAREGISTRY_SECRET).
    - `machine` and `program` identify this holder to other programs
      (RAREGISTRY_MACHINE, RAREGISTRY_PROGRAM). They default to the host name and
      "script[pid]".
    - `max_host_crashes` is the number of crashed hosts after which a call to an actor
      or a subscription ends. The default is 3, and 0 means no limit.
    """

    def __init__(
        self,
        endpoints: Optional[Endpoints] = None,
        *,
        lease: float = 10,
        timeout: float = 5,
        tls: Optional[Directory] = None,
        secret: Optional[str] = None,
        machine: Optional[str] = None,
        program: Optional[str] = None,
        max_host_crashes: Optional[int] = None,
    ) -> None:
        identity = own_identity(machine, program)
        self._core = ClientCore(
            endpoints, lease, timeout, tls, secret, identity, max_host_crashes
        )

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Releases all names, and interrupts all calls and watches."""
        runner = self._core.runner
        closed = Latch()
        runner.close(closed.open)
        if not runner.on_own_thread:
            closed.wait(runner.timeout + 1)
            runner.join()

    def unique(self, name: str) -> Registry:
        """Returns a registry in which each name has at most one holder."""
        return Registry(self, name, "unique")

    def duplicate(self, name: str) -> Registry:
        """Returns a registry in which each name can have any number of holders."""
        return Registry(self, name, "duplicate")

    def members(self) -> Sequence[Member]:
        """Returns the members of the cluster."""
        return _run(self._core.runner, _core.members())

    def ask(
        self,
        method: str,
        path: str,
        parameters: Mapping[str, Union[str, int]],
        body: bytes = b"",
        wait: float = 0,
    ) -> dict[str, Any]:
        """Sends any HTTP request to a path under /v1, and returns the JSON response.

        The timeout of this request is extended by `wait` seconds.
        """
        return _run(self._core.runner, _core.ask(method, path, parameters, body, wait))


class Held:
    """A name that this program holds.

    The object is true only while the program certainly holds the name. A lock that has
    become false stays false. If an operator removes the name, the client notices only
    after a delay, so pass `token` along with any action that must not happen twice.

    A `with` block releases the name at its end. For a lock, entering the block raises
    LockTimeout or Lost unless the lock is held. Leaving the block raises Lost if the
    lock was lost and the program has not seen that, unless the block itself raised.
    Another thread's `Client.close` counts as a loss. For any other name, entering the
    block raises only if the object can never become true.
    """

    def __init__(self, core: HeldCore) -> None:
        self._core = core

    def __bool__(self) -> bool:
        return self._core.valid()

    def __enter__(self) -> Held:
        self._core.enter_block(threading.current_thread())
        return self

    def __exit__(self, error: object = None, *_: object) -> None:
        self.release()
        self._core.leave_block(error)

    @property
    def token(self) -> int:
        """The fencing token. Each new holder of the name gets a higher token."""
        return self._core.token

    @property
    def key(self) -> str:
        return self._core.key

    def wait_held(self, timeout: Optional[float] = None) -> bool:
        """Waits until this object is true. Returns False after `timeout` seconds.

        If the object can never become true, raises the reason, such as
        AlreadyRegistered or Lost.
        """
        with self._core.noticing_loss():
            return _run(self._core.runner, self._core.wait_held(timeout))

    def wait_lost(self, timeout: Optional[float] = None) -> bool:
        """Waits until the name is lost or released, and then returns True.

        Returns False after `timeout` seconds. A lock that was reported as lost stays
        false, and is released. A name from `hold` can become true again.
        """
        core = self._core
        operation = core.wait_lost(timeout)
        try:
            return core.is_lost(operation is not None and _run(core.runner, operation))
        except Unavailable:
            if core.is_lost(False):  # the client was closed
                return True
            raise

    def update(self, value: Value) -> None:
        """Changes the value of the name."""
        with self._core.noticing_loss():
            _run(self._core.runner, self._core.update(value))

    def save(self, value: Union[str, bytes]) -> None:
        """Writes the name's record under the fencing token, or raises Lost.

        An empty value deletes the record.
        """
        with self._core.noticing_loss():
            _run(self._core.runner, self._core.save(value))

    def release(self) -> None:
        """Releases the name. During an outage, the release continues in the background.
        """
        try:
            self._core.abandon()
        except BaseException:  # a signal handler raised it
            self._core.abandon()
            raise
        confirmation = self._core.confirmation()
        if confirmation is not None:
            with contextlib.suppress(Unavailable):
                _run(self._core.runner, confirmation)


def _acquire(core: HeldCore, or_false: bool = False) -> Held:
    try:
        core.own(threading.current_thread())
        _run(core.runner, core.acquire())
        return Held(core)
    except BaseException as error:
        core.abandon()
        if or_false and isinstance(error, LockTimeout):
            return Held(core)
        raise


class Locked:
    """The context manager that `Registry.locked` returns."""

    def __init__(
        self, registry: RegistryCore, key: Key, value: Value, timeout: Optional[float]
    ) -> None:
        self._registry = registry
        self._arguments = (key, value, timeout)
        self._entered = threading.Lock()
        self._held: Optional[Held] = None

    def __bool__(self) -> bool:
        raise _core.not_acquired("`with`")

    def __enter__(self) -> Held:
        if not self._entered.acquire(blocking=False):
            raise RuntimeError("the result of locked() can be entered only once")
        core = self._registry.lock(*self._arguments)
        # KeyboardInterrupt can arrive where no handler covers it, for example before
        # the first statement of __exit__. The lock is then freed with this object.
        weakref.finalize(self, core.abandon).atexit = False
        self._held = _acquire(core)
        return self._held.__enter__()

    def __exit__(self, error: object = None, *_: object) -> None:
        if self._held is not None:
            self._held.__exit__(error)


class Subscription(Iterator[AnyStr]):
    """Iterates over an actor's responses, until it or its client is closed.

    `next` raises Refused if the handler threw, and Unavailable or NotFound if the first
    response is late; the subscription then continues. Other errors end it. If
    Unavailable or NotFound does end it, as when the actor crashes its hosts, the
    following `next` raises Invalid. Later outages are logged, and appear in `waiting`.
    """

    def __init__(self, core: SubscriptionCore) -> None:
        self._core = core

    def __next__(self) -> AnyStr:
        if self._core.closed:
            raise StopIteration
        try:
            _run(self._core.runner, self._core.fill)
        except Unavailable as error:
            if error.name == CLOSED:
                raise StopIteration from None
            raise
        return cast(AnyStr, self._core.take())

    def __enter__(self) -> Subscription[AnyStr]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def waiting(self) -> Optional[Error]:
        """The outage that keeps the subscription from being current, or None."""
        return self._core.waiting

    def close(self) -> None:
        """Ends the subscription. Any thread may call this."""
        self._core.close()


class Registry:
    """A set of names. The cluster creates it when its first name is registered."""

    def __init__(self, client: Client, name: str, kind: str) -> None:
        self.name = name
        self.kind = kind
        self._core = RegistryCore(client._core, name, kind)
        self._runner = self._core.runner

    def hold(self, key: Key, value: Value = "", *, register_again: bool = True) -> Held:
        """Registers the name and holds it until it is released or the program exits.

        Raises AlreadyRegistered if a unique name already has a holder. A name that
        expired in an outage is registered again with a new fencing token, unless
        another program holds it by then, or `register_again` is false.
        """
        return _acquire(self._core.hold(key, value, register_again))

    def begin_hold(self, key: Key, value: Value = "") -> Held:
        """Like `hold`, but returns at once, and keeps trying through outages.

        The `Held` is false until the name is registered. If the cluster refuses the
        name, the client logs a warning, and `Held.wait_held` raises the reason.
        """
        core = self._core.hold(key, value, register_again=True, patient=True)
        core.begin()
        return Held(core)

    def locked(
        self, key: Key, value: Value = "", timeout: Optional[float] = None
    ) -> Locked:
        """Returns a context manager that holds the lock during a `with` block.

        Entering the block waits for the lock, and raises LockTimeout after `timeout`
        seconds. Leaving the block raises Lost if the lock was lost unnoticed.

        Locks are not reentrant: a thread that would wait for its own lock gets
        AlreadyRegistered.
        """
        return Locked(self._core, key, value, timeout)

    def lock(
        self, key: Key, value: Value = "", timeout: Optional[float] = None
    ) -> Held:
        """Waits for the lock and returns a `Held`.

        If the lock is not acquired within `timeout` seconds, the `Held` is false, and
        entering it in a `with` statement raises LockTimeout. See also `locked`.
        """
        return _acquire(self._core.lock(key, value, timeout), or_false=True)

    def lookup(self, key: Key) -> Registration:
        """Returns the oldest holder of the name, or raises NotFound."""
        return self.lookup_all(key)[0]

    def lookup_all(self, key: Key) -> Sequence[Registration]:
        """Returns all holders of the name, oldest first."""
        return _run(self._runner, self._core.lookup_all(key))

    def wait(self, key: Key, timeout: float) -> Registration:
        """Waits until the name has a holder, and returns the registration.

        Raises NotFound after `timeout` seconds.
        """
        return _run(self._runner, self._core.wait(key, timeout))

    def list(self, prefix: str = "") -> Iterator[Registration]:
        """Yields the registrations whose keys start with `prefix`."""
        page = None
        while page is None or page.next is not None:
            page = _run(self._runner, self._core.page(prefix, page))
            yield from page.registrations

    def count(self, prefix: str = "") -> int:
        """Returns the number of registrations whose keys start with `prefix`."""
        return _run(self._runner, self._core.count(prefix))

    def count_holders(self, key: Key) -> int:
        """Returns the number of holders of one name."""
        return _run(self._runner, self._core.count_holders(key))

    def add(self, key: Key, number: int, create: bool = False) -> int:
        """Adds `number` to the name's integer value, and returns the sum.

        The addition is applied at most once. With `create`, a missing counter starts at
        0 and outlives the program.
        """
        return int(_run(self._runner, self._core.add(key, number, create)).value)

    def compare_and_set(
        self, key: Key, expected: Union[Registration, int], value: Value
    ) -> Registration:
        """Sets the value if the name is unchanged, and returns the new registration.

        `expected` is an earlier registration or its `modified` revision. Raises
        Conflict if the name has changed since then.
        """
        return _run(self._runner, self._core.compare_and_set(key, expected, value))

    def load(self, key: Key) -> Record:
        """Returns the name's record, whose value is empty if it does not exist."""
        return _run(self._runner, self._core.load(key))

    def save(
        self,
        key: Key,
        value: Union[str, bytes],
        *,
        force: bool = False,
        token: Optional[int] = None,
    ) -> None:
        """Writes the record of a free name. An empty value deletes the record.

        Raises AlreadyRegistered if the name is held, unless `force` releases it first.
        With `token`, `force` releases only the holder with that fencing token.
        The holder itself uses `Held.save`.
        """
        _run(self._runner, self._core.save(key, value, force, token))

    def records(self, prefix: str = "") -> Iterator[Record]:
        """Yields the records whose keys start with `prefix`."""
        page = None
        while page is None or page.more:
            page = _run(self._runner, self._core.records(prefix, page))
            yield from page.records

    @overload
    def call(
        self, key: Key, message: str, *, method: Optional[str] = None
    ) -> str:
        ...

    @overload
    def call(
        self, key: Key, message: bytes = b"", *, method: Optional[str] = None
    ) -> bytes:
        ...

    def call(
        self,
        key: Key,
        message: Union[str, bytes] = b"",
        *,
        method: Optional[str] = None,
    ) -> Union[str, bytes]:
        """Calls the C++ server that holds the name, and returns its reply.

        With `method`, calls the actor `key`, whose type is the name of this registry.
        The call takes effect at most once, even if the client repeats it.
        """
        reply = _run(self._runner, self._core.call(key, message, method))
        return decode(reply) if isinstance(message, str) else reply

    @overload
    def subscribe(self, key: Key, message: str, *, method: str) -> Subscription[str]:
        ...

    @overload
    def subscribe(
        self, key: Key, message: bytes = b"", *, method: str
    ) -> Subscription[bytes]:
        ...

    def subscribe(
        self, key: Key, message: Union[str, bytes] = b"", *, method: str
    ) -> Subscription[Any]:
        """Watches the response of a Read method of the actor `key`.

        The subscription yields the current response, and then each different one, also
        through outages. A slow reader skips responses.
        """
        return Subscription(self._core.subscribe(key, message, method))

    def send(
        self,
        key: Key,
        message: Union[str, bytes] = b"",
        *,
        method: str,
        delay: Delay = 0,
    ) -> str:
        """Stores a message for the durable actor `key`, and returns the message's ID.

        The actor's `method` handles it after at least `delay` seconds. The message is
        stored once, even if the client repeats the request.
        """
        return _run(self._runner, self._core.send(key, message, method, delay))

    def cancel(self, key: Key, message_id: str) -> bool:
        """Discards a message or timer of the actor `key`. This needs `admin`.

        Returns True if the message will never take effect, and False if it was no
        longer stored, because it had already run or been canceled.
        """
        return _run(self._runner, self._core.cancel(key, message_id))

    def watch(self, prefix: str = "") -> Iterator[Change]:
        """Yields the current registrations and then each change.

        The watch runs until the client is closed, and resumes after an outage. If the
        cluster no longer remembers why a name was removed during the outage, the change
        has the reason "unknown". An outage of more than about 30 s is logged.
        """
        watch = self._core.watch(prefix)
        while not watch.closed:
            try:
                _run(self._runner, watch.fill)
            except Unavailable as error:
                if error.name == CLOSED:
                    return
                raise
            while watch.unread:
                yield watch.unread.popleft()
