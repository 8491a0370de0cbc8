"""Host names to addresses, without blocking the thread that renews the leases."""

from __future__ import annotations

import socket
from typing import Any, Callable, Optional

from raregistry._endpoints import Endpoint
from raregistry._threads import native, start_thread

Address = tuple[socket.AddressFamily, Any]
_REFRESH = 5.0  # seconds after which a new connection also starts a new lookup


class Resolver:
    """The addresses of one endpoint.

    `getaddrinfo` can block for a long time, so each lookup runs in a short-lived
    thread, which calls `wake` when it is done. The previous addresses stay in use
    during a lookup and after a failed one.
    """

    def __init__(self, endpoint: Endpoint, wake: Callable[[], None]) -> None:
        self._endpoint = endpoint
        self._wake = wake
        self._started: Optional[float] = None
        self.busy = False
        self.error = ""
        try:
            self.addresses = self._look_up(socket.AI_NUMERICHOST)
        except OSError:
            self.addresses = []
        self._numeric = bool(self.addresses)

    def refresh(self, now: float) -> None:
        recent = self._started is not None and now < self._started + _REFRESH
        if self._numeric or self.busy or (recent and self.addresses):
            return
        self._started, self.busy = now, True
        try:
            start_thread(self._run, "raregistry-dns")
        except RuntimeError as error:
            self.error, self.busy = str(error), False
            if not self.addresses:  # no lease depends on this endpoint yet
                self._run()

    def demote(self, address: Address) -> None:
        """The next connection tries the other addresses first."""
        self.addresses = sorted(self.addresses, key=lambda one: one == address)

    def _run(self) -> None:
        try:
            found = self._look_up(0)
            kept = [one for one in self.addresses if one in found]
            self.addresses = kept + [one for one in found if one not in kept]
        except (OSError, ValueError) as error:
            self.error = str(error)
        finally:
            self.busy = False
            self._wake()

    def _look_up(self, flags: int) -> list[Address]:
        host, port = self._endpoint.host, self._endpoint.port
        look_up = native(socket, "getaddrinfo")
        found = look_up(host, port, type=socket.SOCK_STREAM, flags=flags)
        return [(one[0], one[4]) for one in found]
