"""Runs a callback when the program has ended, after its threads and exit handlers.

An `atexit` handler would run too early: handlers that were registered before it run
after it, and may still use their locks or wait for a thread that uses the client.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import sys
import threading
from typing import Callable

# The ids of the processes in which the two mechanisms were last set up.
_handler_in = 0
_finalizer_in = 0


class _AfterHandlers:
    """`atexit` drops its references when it has called all handlers."""

    def __init__(self, callback: Callable[[], None]) -> None:
        self._callback = callback
        self._exiting = False

    def on_exit(self) -> None:
        self._exiting = True

    def __del__(self) -> None:
        if self._exiting:
            self._callback()


def is_crashing() -> bool:
    """Whether an uncaught exception has ended a program that is not interactive."""
    error = getattr(sys, "last_value", None)
    return isinstance(error, Exception) and not hasattr(sys, "ps1")


def register(callback: Callable[[], None]) -> None:
    """Takes effect once in each process."""
    global _handler_in
    if _handler_in != os.getpid():
        _handler_in = os.getpid()
        atexit.register(_AfterHandlers(callback).on_exit)
    if "multiprocessing" in sys.modules:
        _register_in_forked_child(callback)


def _register_in_forked_child(callback: Callable[[], None]) -> None:
    """Before Python 3.13, a child that `multiprocessing` has forked runs no `atexit`
    handlers. It runs its finalizers, and then waits for its threads."""
    import multiprocessing.util

    global _finalizer_in
    if _finalizer_in == os.getpid() or multiprocessing.parent_process() is None:
        return
    _finalizer_in = os.getpid()
    if multiprocessing.get_start_method(allow_none=True) == "spawn":
        return

    def after_threads() -> None:
        while others := [
            thread
            for thread in threading.enumerate()
            if thread.is_alive()
            and not thread.daemon
            and thread is not threading.current_thread()
        ]:
            others[0].join()
        callback()

    def finalize() -> None:
        if threading.main_thread().is_alive():  # otherwise `atexit` is calling
            with contextlib.suppress(RuntimeError):
                threading.Thread(target=after_threads, daemon=False).start()

    multiprocessing.util.Finalize(None, finalize, exitpriority=0)
