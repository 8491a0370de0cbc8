"""Logs the warnings of the background threads, in order, on one short-lived thread.

A log handler that blocks must not delay the renewal of leases.
"""

from __future__ import annotations

import collections
import functools
import logging
import os
import sys
import threading

from raregistry import _exit
from raregistry._answers import hide_secrets


class _Warnings:
    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._queue: collections.deque[str] = collections.deque()
        self._draining = threading.Lock()

    def add(self, text: str) -> None:
        self._queue.append(hide_secrets(text))
        self._start()

    def _start(self) -> None:
        if self._queue and self._draining.acquire(blocking=False):
            try:
                _exit.start_thread(self._drain, "raregistry-log", daemon=False)
            except RuntimeError:
                self._drain()

    def _drain(self) -> None:
        try:
            while self._queue:
                logging.getLogger("raregistry").warning("%s", self._queue.popleft())
        finally:
            self._draining.release()
            self._start()  # A warning may have arrived just before the release.


@functools.cache
def _warn_of_gevent() -> None:
    logging.getLogger("raregistry").warning(
        "gevent has patched threading, so the keep-alives run in a greenlet: a call"
        " that does not yield for a whole lease costs this program its names and locks"
    )


def warn_once_of_gevent() -> None:
    monkey = sys.modules.get("gevent.monkey")
    if monkey is not None and monkey.is_module_patched("threading"):
        _warn_of_gevent()


_WARNINGS = _Warnings()
os.register_at_fork(after_in_child=_WARNINGS.reset)
warn = _WARNINGS.add
