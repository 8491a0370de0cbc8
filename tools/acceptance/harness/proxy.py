"""A TCP proxy for tests that observe or disturb a connection."""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Callable, Iterator

Filter = Callable[[bytes], bytes]


class Proxy:
    """Forwards the connections to `endpoint` to a port on 127.0.0.1.

    The filters see each chunk of their direction, and may delay or replace it. For
    more control, a subclass overrides `connect`, `forward` or `chunks`.
    """

    def __init__(
        self,
        target: int,
        requests: Filter = bytes,
        responses: Filter = bytes,
        listen: tuple[str, int] = ("127.0.0.1", 0),
    ) -> None:
        self._target = target
        self._requests, self._responses = requests, responses
        self._listener = socket.create_server(listen)
        self.endpoint = f"{listen[0]}:{self._listener.getsockname()[1]}"
        self._lock = threading.Lock()
        self._sockets: set[socket.socket] = set()
        self._closed = False
        self.in_background(self._accept)

    def close_connections(self) -> None:
        """Both sides of each connection see an orderly end."""
        with self._lock:
            for side in self._sockets:
                _shut_down(side, socket.SHUT_RDWR)

    def close(self) -> None:
        self._closed = True
        _shut_down(self._listener, socket.SHUT_RDWR)
        self._listener.close()
        self.close_connections()

    def in_background(self, work: Callable[[], None]) -> threading.Thread:
        thread = threading.Thread(target=work, daemon=True)
        thread.start()
        return thread

    def connect(self) -> socket.socket:
        """Opens the node's side of a new connection."""
        return socket.create_connection(("127.0.0.1", self._target))

    def forward(self, client: socket.socket, node: socket.socket) -> None:
        """Serves one connection. Both sockets are closed when this returns."""
        back = self.in_background(lambda: self._copy(node, client, self._responses))
        self._copy(client, node, self._requests)
        back.join()

    def chunks(self, source: socket.socket) -> Iterator[bytes]:
        """Reads one direction of a connection."""
        return iter(lambda: source.recv(1 << 16), b"")

    def _accept(self) -> None:
        try:
            while True:
                self._serve_in_background(self._listener.accept()[0])
        except OSError:
            if not self._closed:
                raise

    def _serve_in_background(self, client: socket.socket) -> None:
        def serve() -> None:
            with client, contextlib.suppress(OSError), self.connect() as node:
                with self._lock:
                    self._sockets |= {client, node}
                try:
                    if not self._closed:
                        self.forward(client, node)
                finally:
                    with self._lock:
                        self._sockets -= {client, node}

        self.in_background(serve)

    def _copy(self, source: socket.socket, sink: socket.socket, change: Filter) -> None:
        with contextlib.suppress(OSError):
            for data in self.chunks(source):
                sink.sendall(change(data))
        _shut_down(sink, socket.SHUT_WR)


def _shut_down(side: socket.socket, how: int) -> None:
    with contextlib.suppress(OSError):
        side.shutdown(how)
