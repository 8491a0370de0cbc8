"""Logs the warnings of the background threads, in order, on one short-lived thread.

A log handler that blocks must not delay the renewal of leases. Under gevent, a greenlet
of the application takes the place of the thread, because the locks, queues and sockets
of log handlers then work only within one thread of the operating system.
"""

from __future__ import annotations

import collections
import logging
import os
import sys
import time
from typing import Any

from raregistry import _threads
from raregistry._answers import hide_secrets


class _Warnings:
    def __init__(self) -> None:
        self._queue: collections.deque[str] = collections.deque()
        self.reset()

    def reset(self) -> None:
        """A greenlet survives a fork, and must not repeat the parent's warnings."""
        self._queue.clear()
        self._draining = _threads.new_lock()
        self._hub: Any = None

    def attach(self) -> None:
        """Notes gevent's event loop. Only the application's threads may call this."""
        gevent = None if sys.is_finalizing() else _threads.patched_gevent()
        hub = self._hub
        if gevent is not None and (hub is None or hub.loop is None or not hub.main_hub):
            self._hub = gevent.get_hub()
            if self._hub is not hub:
                # The hub of a pool thread runs no loop, so it never releases the lock.
                self._draining = _threads.new_lock()
            self._start()

    def add(self, text: str) -> None:
        self._queue.append(hide_secrets(text))
        self._start()

    def flush(self, timeout: float) -> None:
        """At exit, the interpreter does not wait for a greenlet."""
        deadline = time.monotonic() + timeout
        while not self._draining.acquire(blocking=False):
            if time.monotonic() >= deadline:
                return
            _threads.Latch().wait(0.001)  # Unlike the lock, this lets greenlets run.
        self._drain(self._draining)

    def _start(self) -> None:
        gevent = None if sys.is_finalizing() else _threads.patched_gevent()
        loop = None if self._hub is None else self._hub.loop
        if gevent is not None and loop is None:
            return  # `attach` or `flush` continues.
        draining = self._draining
        if not self._queue or not draining.acquire(blocking=False):
            return
        if gevent is not None and loop is not None:
            loop.run_callback_threadsafe(gevent.spawn, self._drain, draining)
            return
        try:
            _threads.start_thread(
                lambda: self._drain(draining), "raregistry-log", daemon=False
            )
        except RuntimeError:
            self._drain(draining)

    def _drain(self, draining: Any) -> None:
        try:
            while self._queue and draining is self._draining:
                logging.getLogger("raregistry").warning("%s", self._queue.popleft())
        finally:
            draining.release()
            self._start()  # A warning may have arrived just before the release.


_WARNINGS = _Warnings()
os.register_at_fork(after_in_child=_WARNINGS.reset)
attach = _WARNINGS.attach
warn = _WARNINGS.add
flush = _WARNINGS.flush
attach()  # The client may be used only in gevent's thread pool, which runs no loop.
