"""Threads of the operating system, even if gevent has replaced them with greenlets.

A greenlet runs only when the others yield, so it cannot be relied on to renew a lease.
"""

from __future__ import annotations

import _thread
import importlib
import math
import sys
import threading
from types import ModuleType
from typing import Any, Callable

_monkey: Any = None


def _gevent_monkey() -> Any:
    """Remembers the module, because `sys.modules` is empty in a finalizer at exit."""
    global _monkey
    _monkey = sys.modules.get("gevent.monkey", _monkey)
    return _monkey


def native(module: ModuleType, name: str) -> Any:
    """Returns an attribute of a standard module as it was before gevent patched it."""
    # `get_original` imports a module, which fails in a finalizer at exit.
    monkey = _gevent_monkey()
    saved = {} if monkey is None else monkey.saved.get(module.__name__, {})
    return saved.get(name) or getattr(module, name)


def new_lock() -> Any:
    return native(_thread, "allocate_lock")()


def thread_id() -> int:
    return int(native(_thread, "get_ident")())


def running_loop() -> Any:
    """Returns this thread's asyncio loop or None, without importing asyncio."""
    get_loop = getattr(sys.modules.get("asyncio"), "_get_running_loop", None)
    return None if get_loop is None else get_loop()


def caller() -> object:
    """Returns the current asyncio task, or else the current thread or greenlet."""
    task = running_loop() and sys.modules["asyncio"].current_task()
    return task or threading.current_thread()


def patched_gevent() -> Any:
    """Returns the package `gevent` if it has patched the threads, and else None."""
    monkey = _gevent_monkey()
    if monkey is not None and monkey.is_module_patched("threading"):
        return sys.modules.get("gevent")
    return None


def start_thread(target: Callable[[], None], name: str, daemon: bool = True) -> None:
    """Raises RuntimeError during finalization, where Python 3.11 would wait forever.

    Under gevent, every thread is a daemon.
    """
    if sys.is_finalizing():
        raise RuntimeError("the interpreter is shutting down")
    gevent = patched_gevent()
    if gevent is None:
        return threading.Thread(target=target, name=name, daemon=daemon).start()

    def run() -> None:
        try:
            target()
        finally:
            # gevent's TLS sockets give the thread an event loop, with descriptors.
            gevent.get_hub().destroy(destroy_loop=True)

    native(_thread, "start_new_thread")(run, ())


class Latch:
    """Lets one thread or greenlet wait until any thread has called `open`."""

    def __init__(self) -> None:
        self._lock = new_lock()
        self._lock.acquire()
        self._wake: Callable[[], None] = lambda: None

    def open(self) -> None:
        self._lock.release()
        self._wake()

    def wait(self, timeout: float = math.inf) -> None:
        limit = max(0.0, timeout) if timeout < threading.TIMEOUT_MAX else None
        gevent = None if sys.is_finalizing() else patched_gevent()
        # Signal handlers and finalizers can run in the hub, which cannot yield.
        if gevent is None or gevent.getcurrent() is gevent.get_hub():
            self._lock.acquire(timeout=-1 if limit is None else limit)
            return
        # Unlike a gevent lock, this watcher tells the hub that a wake-up will come.
        watcher = gevent.get_hub().loop.async_()
        opened = importlib.import_module("gevent.event").Event()
        try:
            watcher.start(opened.set)
            self._wake = watcher.send
            if self._lock.locked():
                opened.wait(limit)
        finally:
            self._wake = lambda: None
            watcher.stop()
