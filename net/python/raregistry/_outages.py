"""Reports the outages of a watch or a subscription. This module does no I/O."""

from __future__ import annotations

from typing import Callable

from raregistry._answers import Error

Warn = Callable[[str], None]


class Outages:
    """Warns once when an outage begins, and once when it ends."""

    def __init__(self, subject: str, warn: Warn) -> None:
        self._subject = subject
        self._warn = warn
        self.stale = False

    def on_failure(self, cause: Error) -> None:
        if not self.stale:
            self._warn(f"{self._subject} is not current, and keeps trying: {cause}")
        self.stale = True

    def on_update(self) -> None:
        if self.stale:
            self._warn(f"{self._subject} is current again")
        self.stale = False
