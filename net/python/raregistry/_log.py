"""Logs the warnings of the background threads, in order, on one short-lived thread.

A log handler that blocks must not delay the renewal of leases.
"""

from __future__ import annotations

import collections
import logging
import os

from raregistry import _threads
from raregistry._answers import hide_secrets


class _Warnings:
    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._queue: collections.deque[str] = collections.deque()
        self._draining = _threads.new_lock()

    def add(self, text: str) -> None:
        self._queue.append(hide_secrets(text))
        self._start()

    def flush(self, timeout: float) -> None:
        """Under gevent, the interpreter does not wait for the thread at exit."""
        if self._draining.acquire(timeout=timeout):
            self._drain()

    def _start(self) -> None:
        if self._queue and self._draining.acquire(blocking=False):
            try:
                _threads.start_thread(self._drain, "raregistry-log", daemon=False)
            except RuntimeError:
                self._drain()

    def _drain(self) -> None:
        try:
            while self._queue:
                logging.getLogger("raregistry").warning("%s", self._queue.popleft())
        finally:
            self._draining.release()
            self._start()  # A warning may have arrived just before the release.


_WARNINGS = _Warnings()
os.register_at_fork(after_in_child=_WARNINGS.reset)
warn = _WARNINGS.add
flush = _WARNINGS.flush
