"""Reserves ports. Without namespaces, tests share them with each other and the user.

A reservation is the name of an abstract Unix socket. Like a port, it belongs to a
network namespace, and the kernel releases it when its process ends.
"""

from __future__ import annotations

import errno
import itertools
import random
import socket
import threading
import time
from collections.abc import Iterator, Sequence

import skip

# The defaults, and the ports of the manual's clusters.
DEFAULT_PORTS = (7101, 7102, 7103, 7200, 7201, 7202, 7203, 7280, 7281, 7282, 7283)
# Linux gives outgoing connections higher ports, so none takes the port of a stopped
# node. FreePorts in tools/common/child_process.cc reserves the same blocks.
_BLOCKS = range(10_000, 32_000, 50)


def _reserve(name: object) -> int | None:
    """Returns the descriptor that holds the reservation."""
    with socket.socket(socket.AF_UNIX) as lock:
        try:
            lock.bind(f"\0raregistry-ports-{name}")
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return None
        return lock.detach()


def _in_use(port: int) -> bool:
    """Binds instead of connecting, so that the port's owner notices nothing."""
    for family, host in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
        try:
            with socket.socket(family) as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind((host, port))
        except OSError as error:  # The machine may have no IPv6.
            if error.errno == errno.EADDRINUSE:
                return True
    return False


def _reserved_ports() -> Iterator[int]:
    for first in filter(_reserve, random.SystemRandom().sample(_BLOCKS, len(_BLOCKS))):
        yield from range(first, first + _BLOCKS.step)
    raise OSError("all ports for tests are reserved")


_free = itertools.filterfalse(_in_use, _reserved_ports())
_lock = threading.Lock()


def free_ports(count: int) -> list[int]:
    """Returns ports that neither a later call nor another running test will get."""
    with _lock:
        return list(itertools.islice(_free, count))


def wait_for_turn(ports: Sequence[int] = DEFAULT_PORTS) -> int:
    """Returns a descriptor. Closing it ends the turn."""
    while (lock := _reserve(f"turn-{ports[0]}")) is None:
        time.sleep(0.1)
    return lock


def take_turn(ports: Sequence[int] = DEFAULT_PORTS) -> None:
    """Waits until no other test has `ports`. Skips if another program has one."""
    wait_for_turn(ports)
    # The processes of the previous test may still be exiting.
    deadline = time.monotonic() + 2
    while (taken := list(filter(_in_use, ports))) and time.monotonic() < deadline:
        time.sleep(0.1)
    skip.require(not taken, f"the ports {taken}, which another program uses")
