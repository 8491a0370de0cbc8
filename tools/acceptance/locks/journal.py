"""Puts the events of all processes into one sequence and gives it to the checker."""

import os
import pathlib
import select
import threading
import time
import traceback
from collections.abc import Callable
from typing import TypeVar

from checker import Checker

T = TypeVar("T")

# Only ends a run that hangs. No verdict on safety depends on it.
TIMEOUT = 120


class Failure(Exception):
    """The run has failed; the text says why."""


class Violated(Failure):
    """The checker has reported a violation."""


class Journal:
    """Clients write lines to one pipe, where short writes are atomic and ordered."""

    def __init__(self, path: pathlib.Path) -> None:
        self._reading, self.pipe = os.pipe()
        os.set_blocking(self._reading, False)
        self._path = path
        self._file = path.open("w", encoding="utf-8", buffering=1)
        self._began = time.monotonic()
        self._lock = threading.RLock()
        self._checker = Checker()
        self._partial = b""
        self._failure = ""
        self.in_background(self._follow)

    def add(self, event: str) -> None:
        """The event comes after everything that clients have written so far."""
        with self._lock:
            self._drain()
            self._record(event)

    def read(self, query: Callable[[Checker], T]) -> T:
        """Like the other waiting calls, raises Failure once the run has failed."""
        with self._lock:
            for violation in self._checker.violations:
                raise Violated(
                    f"{violation.condition}: {violation.key}: {violation.text}"
                )
            if self._failure:
                raise Failure(self._failure)
            return query(self._checker)

    def wait(self, missing: Callable[[Checker], str]) -> None:
        """Waits until `missing`, which says what has not happened yet, is empty."""
        deadline = time.monotonic() + TIMEOUT
        while text := self.read(missing):
            if time.monotonic() > deadline:
                raise Failure(f"after {TIMEOUT} s, {text}")
            time.sleep(0.02)

    def fail(self, text: str) -> None:
        with self._lock:
            self._failure = self._failure or text

    def in_background(self, work: Callable[[], None]) -> threading.Thread:
        """An exception in the thread fails the run."""

        def run() -> None:
            try:
                work()
            except Failure as failure:
                self.fail(str(failure))
            except Exception:
                self.fail(traceback.format_exc())

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    def last_events(self, count: int) -> str:
        with self._lock:
            lines = self._path.read_text(encoding="utf-8").splitlines()
        return "\n".join(lines[-count:])

    def _follow(self) -> None:
        while True:
            select.select([self._reading], [], [])
            with self._lock:
                self._drain()
            time.sleep(0.005)

    def _drain(self) -> None:
        try:
            while True:
                self._partial += os.read(self._reading, 1 << 16)
        except BlockingIOError:
            *lines, self._partial = self._partial.split(b"\n")
        for line in lines:
            self._record(line.decode())

    def _record(self, event: str) -> None:
        if self._checker.violations:
            return  # The file ends with the violation.
        self._file.write(f"{time.monotonic() - self._began:9.3f} {event}\n")
        self._checker.add(event)
