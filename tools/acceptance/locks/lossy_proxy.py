"""A proxy that closes the connections of living clients."""

import itertools
import random
import select
import socket
import struct
import threading
import time
from collections.abc import Callable

from processes import Node, Setting
from proxy import Proxy

_NUMBERS = itertools.count()  # gives each proxy its own random sequence


class LossyProxy(Proxy):
    """Each connection gets a random lifetime, and some end in mid-request.

    The proxy forwards to `port` on the node that `node` returns at that moment.
    """

    def __init__(self, setting: Setting, node: Callable[[], Node], port: int) -> None:
        self.connections_closed = 0
        self._setting, self._node = setting, node
        self._random = random.Random(f"{setting.seed} proxy {next(_NUMBERS)}")
        super().__init__(port, listen=(setting.network.own_address, 0))

    def in_background(self, work: Callable[[], None]) -> threading.Thread:
        return self._setting.journal.in_background(work)

    def connect(self) -> socket.socket:
        address = (self._node().host, self._target)
        return socket.create_connection(address, self._setting.lease)

    def forward(self, client: socket.socket, node: socket.socket) -> None:
        draws = random.Random(self._random.random())
        other = {client: node, node: client}
        for side in other:
            side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        end = time.monotonic() + draws.uniform(0.1, 2) * self._setting.lease
        while (left := end - time.monotonic()) > 0:
            for side in select.select([client, node], [], [], left)[0]:
                if not (data := side.recv(1 << 16)):
                    return
                if draws.random() < 0.01:
                    end = 0  # This request or response is lost.
                    break
                other[side].sendall(data)
        # A node takes FIN for the death of the client, but not a reset.
        reset = draws.random() < 0.25
        for side in other:
            linger = struct.pack("ii", reset, 0)
            side.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
        with self._lock:
            self.connections_closed += 1
