"""The asyncio API. A waiting task uses no thread and can be canceled.

    async with raregistry.aio.Client() as cluster:
        async with cluster.unique("services").hold("billing", "10.0.0.6:80"):
            print((await cluster.unique("services").lookup("billing")).value)

The methods are documented in the classes of the same names in `raregistry`.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import sys
import threading
from collections.abc import AsyncIterator, Coroutine, Generator, Mapping, Sequence
from typing import Any, AnyStr, Callable, Optional, TypeVar, Union, cast, overload

from raregistry import _core
from raregistry._answers import Change, LockTimeout, Member, Registration, Unavailable
from raregistry._answers import Error, Record, Value, decode
from raregistry._arguments import Delay, Directory, Endpoints, Key
from raregistry._core import ClientCore, HeldCore, Operation, Pending, RegistryCore
from raregistry._core import SubscriptionCore, WatchCore
from raregistry._identity import own_identity
from raregistry._machine import CLOSED
from raregistry._runner import Runner

T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Any])


def _setter(event: asyncio.Event, orphaned: Callable[[], None]) -> Callable[[], None]:
    """Returns a function with which another thread sets `event`."""
    loop = asyncio.get_running_loop()

    def set_event() -> None:
        try:
            loop.call_soon_threadsafe(event.set)
        except RuntimeError:  # the loop was closed without cancelling its tasks
            orphaned()

    return set_event


async def _run(
    runner: Runner, operation: Operation[T], orphaned: Callable[[], None] = lambda: None
) -> T:
    finished = asyncio.Event()
    pending = Pending(runner, operation, _setter(finished, orphaned))
    try:
        pending.start()
        await finished.wait()
    except BaseException:
        pending.cancel()
        raise
    return pending.result()


def _owners() -> tuple[object, object]:
    return threading.current_thread(), asyncio.current_task()


class Client:
    """A connection to a cluster. See `raregistry.Client` for the arguments."""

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

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        closed = asyncio.Event()
        runner = self._core.runner
        runner.close(_setter(closed, lambda: None))
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(closed.wait(), runner.timeout + 1)

    def unique(self, name: str) -> Registry:
        return Registry(self, name, "unique")

    def duplicate(self, name: str) -> Registry:
        return Registry(self, name, "duplicate")

    async def members(self) -> Sequence[Member]:
        return await _run(self._core.runner, _core.members())

    async def ask(
        self,
        method: str,
        path: str,
        parameters: Mapping[str, Union[str, int]],
        body: bytes = b"",
        wait: float = 0,
    ) -> dict[str, Any]:
        operation = _core.ask(method, path, parameters, body, wait)
        return await _run(self._core.runner, operation)


class Held:
    """A name that this program holds. See `raregistry.Held` for the methods."""

    def __init__(self, core: HeldCore) -> None:
        self._core = core

    def __bool__(self) -> bool:
        return self._core.valid()

    async def __aenter__(self) -> Held:
        self._core.enter_block(*_owners())
        return self

    async def __aexit__(self, error: object = None, *_: object) -> None:
        await self.release()
        self._core.leave_block(error)

    @property
    def token(self) -> int:
        return self._core.token

    @property
    def key(self) -> str:
        return self._core.key

    async def wait_held(self, timeout: Optional[float] = None) -> bool:
        with self._core.noticing_loss():
            return await _run(self._core.runner, self._core.wait_held(timeout))

    async def wait_lost(self, timeout: Optional[float] = None) -> bool:
        """Canceling the task does not affect the name."""
        core = self._core
        operation = core.wait_lost(timeout)
        try:
            reported = operation is not None and await _run(core.runner, operation)
            return core.is_lost(reported)
        except Unavailable:
            if core.is_lost(False):  # the client was closed
                return True
            raise

    async def update(self, value: Value) -> None:
        with self._core.noticing_loss():
            await _run(self._core.runner, self._core.update(value))

    async def save(self, value: Union[str, bytes]) -> None:
        with self._core.noticing_loss():
            await _run(self._core.runner, self._core.save(value))

    async def release(self) -> None:
        """Releases the name. The release finishes even if the task is canceled."""
        self._core.abandon()
        confirmation = self._core.confirmation()
        if confirmation is not None:
            with contextlib.suppress(Unavailable):
                await _run(self._core.runner, confirmation)


class _Awaitable(Coroutine[Any, Any, T]):
    """An awaitable that `asyncio.create_task` accepts. Each task awaits it anew."""

    def __init__(self) -> None:
        self._running: dict[object, Generator[Any, None, T]] = {}  # by task

    def send(self, value: Any) -> Any:
        return self._step(lambda steps: steps.send(value))

    def throw(self, *error: Any) -> Any:
        return self._step(lambda steps: steps.throw(*error))

    def close(self) -> None:
        while self._running:
            self._running.popitem()[1].close()

    def _step(self, resume: Callable[[Generator[Any, None, T]], Any]) -> Any:
        task = asyncio.current_task()
        steps = self._running.pop(task, None) or self.__await__()
        awaited = resume(steps)  # raises at the end
        self._running[task] = steps
        return awaited


def _looks_async(function: F) -> F:
    """Makes mocks treat a method that returns an awaitable as `async def`."""
    mark = getattr(inspect, "markcoroutinefunction", None)  # since Python 3.12
    if mark is not None:
        mark(function)
    marker = getattr(asyncio.coroutines, "_is_coroutine", None)
    setattr(function, "_is_coroutine", marker)
    return function


class Listing(_Awaitable[Sequence[T]]):
    """Returns all items with `await`, or reads them page by page with `async for`."""

    def __init__(self, items: Callable[[], AsyncIterator[T]]) -> None:
        super().__init__()
        self._items = items

    def __aiter__(self) -> AsyncIterator[T]:
        return self._items()

    async def _all(self) -> Sequence[T]:
        return tuple([item async for item in self])

    def __await__(self) -> Generator[Any, None, Sequence[T]]:
        return self._all().__await__()


class Holding(_Awaitable[Held]):
    """Acquires a name when used with `async with` or `await`.

    Several tasks may share the object.
    """

    def __init__(self, create: Callable[[], HeldCore], or_false: bool = False) -> None:
        super().__init__()
        self._create = create
        self._or_false = or_false
        self._entered: list[tuple[object, Held]] = []  # each with its task

    def __bool__(self) -> bool:
        # Since Python 3.12, asyncio tests a task's coroutine before it prints the task.
        if sys._getframe(1).f_globals.get("__name__", "").startswith("asyncio."):
            return True
        raise _core.not_acquired("`async with` or `await`")

    async def _taken(self) -> Held:
        core = self._create()
        try:
            core.own(*_owners())
            await _run(core.runner, core.acquire(), core.abandon)
            return Held(core)
        except BaseException as error:
            core.abandon()
            if self._or_false and isinstance(error, LockTimeout):
                return Held(core)
            raise

    def __await__(self) -> Generator[Any, None, Held]:
        return self._taken().__await__()

    async def __aenter__(self) -> Held:
        held = await (await self._taken()).__aenter__()
        self._entered.append((asyncio.current_task(), held))
        return held

    async def __aexit__(self, error: object = None, *_: object) -> None:
        # A task may also leave a block that another one has entered.
        task = None
        with contextlib.suppress(RuntimeError):  # the loop has ended
            task = asyncio.current_task()
        own = [entry for entry in self._entered if entry[0] is task]
        for entry in own[-1:] or self._entered[:1]:
            self._entered.remove(entry)
            await entry[1].__aexit__(error)


class Changes(AsyncIterator[Change]):
    """An asynchronous iterator over the changes of a watch.

    Unlike a generator, it can still be used after `__anext__` was canceled.
    """

    def __init__(self, core: WatchCore) -> None:
        self._core = core
        self._waiting = False
        self._closed = False

    async def __anext__(self) -> Change:
        core = self._core
        if self._waiting:
            raise RuntimeError("another task is already waiting for this watch")
        if self._closed or (core.closed and not core.unread):
            raise StopAsyncIteration
        if not core.unread:
            self._waiting = True
            try:
                await _run(core.runner, core.fill)
            except Unavailable as error:
                if error.name == CLOSED:
                    raise StopAsyncIteration from None
                raise
            finally:
                self._waiting = False
        return core.unread.popleft()

    async def aclose(self) -> None:
        self._closed = True
        self._core.close()


class Subscription(AsyncIterator[AnyStr]):
    """See `raregistry.Subscription`. A canceled `__anext__` loses no response."""

    def __init__(self, core: SubscriptionCore) -> None:
        self._core = core

    async def __anext__(self) -> AnyStr:
        if self._core.closed:
            raise StopAsyncIteration
        try:
            await _run(self._core.runner, self._core.fill)
        except Unavailable as error:
            if error.name == CLOSED:
                raise StopAsyncIteration from None
            raise
        return cast(AnyStr, self._core.take())

    async def __aenter__(self) -> Subscription[AnyStr]:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    @property
    def waiting(self) -> Optional[Error]:
        return self._core.waiting

    async def aclose(self) -> None:
        self._core.close()


class Registry:
    """A set of names. See `raregistry.Registry` for the methods."""

    def __init__(self, client: Client, name: str, kind: str) -> None:
        self.name = name
        self.kind = kind
        self._core = RegistryCore(client._core, name, kind)
        self._runner = self._core.runner

    def hold(
        self, key: Key, value: Value = "", *, register_again: bool = True
    ) -> Holding:
        return Holding(lambda: self._core.hold(key, value, register_again))

    def begin_hold(self, key: Key, value: Value = "") -> Held:
        """Returns the `Held` itself, so it needs no `await`."""
        core = self._core.hold(key, value, register_again=True, patient=True)
        core.begin()
        return Held(core)

    def locked(
        self, key: Key, value: Value = "", timeout: Optional[float] = None
    ) -> Holding:
        return Holding(lambda: self._core.lock(key, value, timeout))

    def lock(
        self, key: Key, value: Value = "", timeout: Optional[float] = None
    ) -> Holding:
        return Holding(lambda: self._core.lock(key, value, timeout), or_false=True)

    async def lookup(self, key: Key) -> Registration:
        return (await self.lookup_all(key))[0]

    async def lookup_all(self, key: Key) -> Sequence[Registration]:
        return await _run(self._runner, self._core.lookup_all(key))

    async def wait(self, key: Key, timeout: float) -> Registration:
        return await _run(self._runner, self._core.wait(key, timeout))

    @_looks_async
    def list(self, prefix: str = "") -> Listing[Registration]:
        async def items() -> AsyncIterator[Registration]:
            page = None
            while page is None or page.next is not None:
                page = await _run(self._runner, self._core.page(prefix, page))
                for registration in page.registrations:
                    yield registration

        return Listing(items)

    async def count(self, prefix: str = "") -> int:
        return await _run(self._runner, self._core.count(prefix))

    async def count_holders(self, key: Key) -> int:
        return await _run(self._runner, self._core.count_holders(key))

    async def add(self, key: Key, number: int, create: bool = False) -> int:
        counter = await _run(self._runner, self._core.add(key, number, create))
        return int(counter.value)

    async def compare_and_set(
        self, key: Key, expected: Union[Registration, int], value: Value
    ) -> Registration:
        operation = self._core.compare_and_set(key, expected, value)
        return await _run(self._runner, operation)

    async def load(self, key: Key) -> Record:
        return await _run(self._runner, self._core.load(key))

    async def save(
        self,
        key: Key,
        value: Union[str, bytes],
        *,
        force: bool = False,
        token: Optional[int] = None,
    ) -> None:
        await _run(self._runner, self._core.save(key, value, force, token))

    @_looks_async
    def records(self, prefix: str = "") -> Listing[Record]:
        async def items() -> AsyncIterator[Record]:
            page = None
            while page is None or page.more:
                page = await _run(self._runner, self._core.records(prefix, page))
                for record in page.records:
                    yield record

        return Listing(items)

    @overload
    async def call(
        self, key: Key, message: str, *, method: Optional[str] = None
    ) -> str:
        ...

    @overload
    async def call(
        self, key: Key, message: bytes = b"", *, method: Optional[str] = None
    ) -> bytes:
        ...

    async def call(
        self,
        key: Key,
        message: Union[str, bytes] = b"",
        *,
        method: Optional[str] = None,
    ) -> Union[str, bytes]:
        reply = await _run(self._runner, self._core.call(key, message, method))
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
        return Subscription(self._core.subscribe(key, message, method))

    async def send(
        self,
        key: Key,
        message: Union[str, bytes] = b"",
        *,
        method: str,
        delay: Delay = 0,
    ) -> str:
        return await _run(self._runner, self._core.send(key, message, method, delay))

    async def cancel(self, key: Key, message_id: str) -> bool:
        return await _run(self._runner, self._core.cancel(key, message_id))

    def watch(self, prefix: str = "") -> Changes:
        return Changes(self._core.watch(prefix))
