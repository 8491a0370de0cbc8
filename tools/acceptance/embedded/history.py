"""Checks the events of all workers, in the order in which they were written.

An event is a line "PID KIND DETAIL":

    served TOKEN    the worker's server has run a message under this token
    probing         the worker is about to ask whether it holds the server's name
    holding TOKEN   the worker does hold the name
    found           a lookup has shown a name that the worker holds
    lost KEY        a lookup has not shown a name that the worker holds
    called          the worker has registered a name and then called the server
"""

import collections


class Violation(Exception):
    """A name had two holders, or an acknowledged name was lost."""


class History:
    def __init__(self) -> None:
        self.counts: collections.Counter[str] = collections.Counter()
        self.calls: collections.Counter[int] = collections.Counter()
        self.holders: dict[int, int] = {}  # the process of each token
        self._highest = 0
        self._highest_at_probe: dict[int, int] = {}

    def add(self, line: str) -> None:
        process, kind, detail = line.rstrip("\n").split(" ", 2)
        pid = int(process)
        self.counts[kind] += 1
        if kind == "lost":
            raise Violation(f"process {pid} holds {detail}, but a lookup misses it")
        if kind == "called":
            self.calls[pid] += 1
        elif kind == "probing":
            self._highest_at_probe[pid] = self._highest
        elif kind in ("served", "holding"):
            self._use_token(pid, int(detail))
        # A process may be descheduled before it writes, so only tokens that were
        # seen before its probe count.
        if kind == "holding" and int(detail) < self._highest_at_probe[pid]:
            raise Violation(
                f"process {pid} still held token {detail} after another process "
                f"had used token {self._highest_at_probe[pid]}"
            )

    def _use_token(self, pid: int, token: int) -> None:
        first = self.holders.setdefault(token, pid)
        if first != pid:
            raise Violation(f"processes {first} and {pid} both used token {token}")
        self._highest = max(self._highest, token)
