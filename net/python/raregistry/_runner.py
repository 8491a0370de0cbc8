"""The background thread of a client, which connects the machine to the network.

Other threads never touch the machine. They append commands to a queue, which is safe
in signal handlers and finalizers, and at any point at which an exception can arrive.
"""

from __future__ import annotations

import collections
import dataclasses
import os
import secrets
import sys
import threading
import time
import weakref
from collections.abc import Sequence
from typing import Callable, Optional

from raregistry import _exit, _log, _threads
from raregistry._answers import Unavailable
from raregistry._endpoints import Credentials, Endpoint
from raregistry._holds import Hold, Holders
from raregistry._machine import Call, Machine
from raregistry._network import SOCKETS_LOCK, Network
from raregistry._requests import Parameters
from raregistry._tasks import Done

Command = Callable[[Machine], None]
_SLEEP_MAX = 1.0  # the timeout of poll(2) stands still while the machine is suspended
_EXIT_WAIT = 2.0
_JOIN_WAIT = 0.5
_COMMANDS_PER_ITERATION = 256
_CLOCK = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)


def now() -> float:
    """The clock of the leases. On Linux it includes the time of a suspension."""
    return time.clock_gettime(_CLOCK)


@dataclasses.dataclass(frozen=True, eq=False)
class _Close:
    timeout: float
    done: Done
    notify: bool
    crashed: bool
    caller: object


class Runner:
    """The thread starts with the first call, and exits when the client is closed or
    dropped and the machine has nothing left to do."""

    def __init__(
        self,
        endpoints: Sequence[Endpoint],
        credentials: Credentials,
        lease: float,
        timeout: float,
        identity: Parameters,
        cluster_id: int = 0,
    ) -> None:
        self._endpoints = endpoints
        self._credentials = credentials
        self._lease = lease
        self._identity = identity
        self._cluster_id = cluster_id
        self.timeout = timeout
        self._process = os.getpid()
        self._commands: collections.deque[Command | Call | _Close] = collections.deque()
        self._network: Optional[Network] = None  # set while a thread runs
        self._thread: Optional[threading.Thread] = None  # None under gevent
        self._thread_ids: set[int] = set()  # also of threads that are exiting
        self._dropped = False
        self.closings = 0
        _RUNNERS[id(self)] = self
        _exit.register(_release_at_exit)

    @property
    def forked(self) -> bool:
        return os.getpid() != self._process

    @property
    def on_own_thread(self) -> bool:
        """The garbage collector can run an application's finalizer on any thread."""
        return _threads.thread_id() in self._thread_ids

    def start(self, call: Call | _Close, may_block: bool = False) -> None:
        """With `may_block`, the call runs here if no thread can start, which is the
        case during finalization, and in Python 3.12 after the main thread returns."""
        if self.forked:
            raise Unavailable(
                "this Client belongs to the parent process: create a new Client"
                " after the fork"
            )
        if not self.on_own_thread:
            _log.attach()
        self._commands.append(call)
        # Finalization stops daemon threads wherever they are.
        if not sys.is_finalizing() and self._wake():
            return
        try:
            _threads.start_thread(self._main, "raregistry")
        except RuntimeError as error:
            try:
                self._commands.remove(call)
            except ValueError:  # another caller has started a thread, which took it
                return
            if not may_block or _sockets_locked_forever():
                reason = f"the client's thread cannot start: {error}"
                raise Unavailable(reason) from error
            self._run_here(call)

    def post(self, command: Command) -> None:
        """Queues a command that concerns earlier calls, and so needs no new thread."""
        if not self.forked:
            self._commands.append(command)
            self._wake()

    def drop(self) -> None:
        """The client was garbage-collected. Its names stay registered."""
        self._dropped = True
        self.post(lambda machine: machine.sessions.retire_all())

    def close(self, done: Callable[[], None], at_exit: bool = False) -> None:
        """Calls `done` when the names are free, or when the timeout has expired."""
        self.closings += 1
        if self.forked or (self._network is None and not self._commands):
            return done()
        timeout = min(self.timeout, _EXIT_WAIT) if at_exit else self.timeout
        # Daemon threads that are woken during the exit would only print tracebacks.
        try:
            crashed = at_exit and timeout >= _EXIT_WAIT and _exit.is_crashing()
            caller = _threads.caller()
            self.start(_Close(timeout, lambda *_: done(), not at_exit, crashed, caller))
        except Unavailable:  # there is no thread, and so nothing to close
            done()

    def join(self) -> None:
        """Gives an idle thread a moment to exit after `close`."""
        if sys.is_finalizing() or self.forked or self.on_own_thread:
            return
        if self._thread is not None:
            return self._thread.join(_JOIN_WAIT)
        deadline = now() + _JOIN_WAIT
        while self._thread_ids and now() < deadline:  # gevent cannot join the thread
            _threads.Latch().wait(0.001)

    def _run_here(self, call: Call | _Close) -> None:
        runner = Runner(
            self._endpoints,
            self._credentials,
            self._lease,
            self.timeout,
            self._identity,
            self._cluster_id,
        )
        runner._dropped = True
        runner._commands.append(call)
        runner._main()

    def _wake(self) -> bool:
        network = self._network
        waker = None if network is None else network.waker
        if waker is not None:
            waker.wake()
        return waker is not None

    def _new_machine(self) -> Machine:
        addresses = [str(endpoint) for endpoint in self._endpoints]
        prefix = secrets.token_hex(16)
        machine = Machine(
            addresses,
            self._lease,
            self.timeout,
            prefix,
            self._identity,
            self._cluster_id,
        )
        machine.nodes.survey.warn = machine.holds.warn = _log.warn
        machine.holds.holders = _HOLDERS
        machine.holds.on_lost = _log_loss
        return machine

    def _main(self) -> None:
        self._thread_ids.add(_threads.thread_id())
        try:
            self._work()
        finally:
            self._thread_ids.remove(_threads.thread_id())

    def _work(self) -> None:
        # Several threads may have been started; the first to get here does the work.
        with SOCKETS_LOCK:
            if self._network is not None:
                return
            try:
                machine = self._new_machine()
                network = self._network = Network(self._endpoints, self._credentials)
            except OSError as error:
                return self._fail(f"the client cannot open a socket: {error}")
            except Exception as error:  # for example, eventlet removes select.poll
                return self._fail(f"the client's thread cannot start: {error!r}")
            if not sys.is_finalizing() and _threads.patched_gevent() is None:
                self._thread = threading.current_thread()
        try:
            self._loop(machine, network)
        except BaseException as error:
            # Nothing renews the leases any more. The next call starts a new thread.
            for hold in tuple(machine.holds.live):
                machine.holds.end(hold, lost=hold.token != 0)
                hold.settled = True
            reason = f"the client's thread failed: {error!r}"
            for call in tuple(machine.calls):
                call.interrupt(reason)
            with SOCKETS_LOCK:
                self._stop(network)
                self._fail(reason)
            raise

    def _loop(self, machine: Machine, network: Network) -> None:
        network.on_idle_closed = machine.sessions.disconnected.notify
        while True:
            for _ in range(min(len(self._commands), _COMMANDS_PER_ITERATION)):
                self._execute(machine, self._commands.popleft())
            failed = network.perform(machine.run(now()), now())
            if machine.idle and (self._dropped or not machine.sessions.keep_unused):
                # A caller appends first and then looks for a thread. Either this
                # thread sees the command, or the caller starts another thread.
                with SOCKETS_LOCK:
                    self._network = None
                    if not self._commands:
                        return network.close()
                    self._network = network
            sleep = 0.0 if failed or self._commands else machine.next_time() - now()
            network.poll(min(sleep, _SLEEP_MAX))

    def _execute(self, machine: Machine, command: Command | Call | _Close) -> None:
        if isinstance(command, _Close):
            machine.scheduler.now = now()  # a lock may have been lost during a pause
            machine.sessions.crashed = command.crashed
            for hold in machine.holds.live:
                hold.closed_by = command.caller
            machine.close(command.timeout, command.done, command.notify)
        elif isinstance(command, Call):
            machine.sessions.keep_unused = not self._dropped
            machine.start(command)
        else:
            command(machine)

    def _stop(self, network: Network) -> None:
        self._network = None
        network.close()

    def _fail(self, reason: str) -> None:
        while self._commands:
            command = self._commands.popleft()
            if isinstance(command, (Call, _Close)):
                command.done(None, Unavailable(reason))


def _sockets_locked_forever() -> bool:
    """Whether finalization has stopped a thread that held the lock."""
    if not sys.is_finalizing():
        return False
    if not SOCKETS_LOCK.acquire(blocking=False):
        return True
    SOCKETS_LOCK.release()
    return False


def _log_loss(hold: Hold) -> None:
    cause = "its lease was not renewed in time, or its session ended"
    if not hold.token or hold.valid(now()):  # a refused save has revealed it
        cause = "its name was removed or can no longer be read"
    if hold.error is not None:
        cause = str(hold.error)
    kind, place = "lock" if hold.is_lock else "name", "/".join(hold.place)
    _log.warn(
        f"the {kind} {place!r} was lost, and another program may hold it now: {cause}"
    )


_RUNNERS: weakref.WeakValueDictionary[int, Runner] = weakref.WeakValueDictionary()
_HOLDERS: Holders = weakref.WeakValueDictionary()


def _all_runners() -> list[Runner]:
    runners = (reference() for reference in _RUNNERS.valuerefs())
    return [runner for runner in runners if runner is not None]


def _after_fork_in_child() -> None:
    """A child that kept the streams open would keep the names of a killed parent."""
    try:
        _HOLDERS.clear()
        for runner in _all_runners():
            if runner._network is not None:
                runner._stop(runner._network)
    finally:
        SOCKETS_LOCK.release()


def _release_at_exit() -> None:
    """Releases locks at a normal exit, so that they do not wait for the lease."""
    runners = {runner: _threads.Latch() for runner in _all_runners()}
    for runner, closed in runners.items():
        runner.close(closed.open, at_exit=True)
    deadline = now() + _EXIT_WAIT
    for closed in runners.values():
        closed.wait(deadline - now())
    # A finalizer can still make calls if no thread is stopped with SOCKETS_LOCK held.
    for runner in runners:
        if now() < deadline:
            runner.join()
    _log.flush(max(0.0, deadline - now()))


_exit.register(_release_at_exit)
os.register_at_fork(
    before=SOCKETS_LOCK.acquire,
    after_in_parent=SOCKETS_LOCK.release,
    after_in_child=_after_fork_in_child,
)
