"""Reads a watch for a caller that may cancel its reads. This module does no I/O."""

from __future__ import annotations

from typing import Optional

from raregistry._answers import Unavailable
from raregistry._machine import CLOSED, Call, Machine
from raregistry._operations import Watch
from raregistry._tasks import NEVER, Signal, Steps, Wait

_LINGER = 5.0  # how long the request of a canceled read waits for the next read


class WatchReader:
    """The request outlives a canceled read, and the next read takes it over.

    Otherwise, with a short timeout for each read, no request would last long enough to
    show that its node is frozen or that the cluster was recreated.
    """

    def __init__(self, watch: Watch) -> None:
        self._watch = watch
        self._request: Optional[Call] = None
        self._expiry: Optional[Call] = None
        self._finished = Signal()
        self._error: Optional[Exception] = None

    def fill(self, machine: Machine) -> Steps[None]:
        """Waits until the watch has an unread change."""
        self._cancel_expiry(machine)
        self._raise_error()
        request = self._request
        if request is None or request not in machine.calls:
            request = Call(lambda m: self._watch.fill(m.nodes), self._on_finished)
            self._request = request
            machine.start(request)
        try:
            while request in machine.calls:
                yield Wait(NEVER, self._finished)
        finally:
            if request in machine.calls:
                self._cancel_expiry(machine)
                self._expiry = Call(self._expire, lambda *_: None)
                machine.start(self._expiry)
        self._raise_error()

    def close(self, machine: Machine) -> None:
        """Cancels the request, and ends a read that is waiting or about to start."""
        self._cancel(machine)
        self._on_finished(None, Unavailable("the watch was closed", CLOSED))

    def _raise_error(self) -> None:
        error, self._error = self._error, None
        if error is not None:
            raise error

    def _on_finished(self, _: object, error: Optional[Exception]) -> None:
        self._request, self._error = None, error
        self._finished.notify()

    def _expire(self, machine: Machine) -> Steps[None]:
        yield from machine.scheduler.sleep(_LINGER)
        if not self._finished.waiters:
            self._cancel(machine)

    def _cancel(self, machine: Machine) -> None:
        self._cancel_expiry(machine)
        if self._request is not None:
            machine.cancel(self._request)
            self._request = None

    def _cancel_expiry(self, machine: Machine) -> None:
        if self._expiry is not None:
            machine.cancel(self._expiry)
            self._expiry = None
