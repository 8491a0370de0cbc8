"""Polls a node on 127.0.0.1 without a pause. Usage: http_flood.py SOURCE PORT PATH"""

import select
import socket
import sys

CONNECTIONS = 64


def poll(source: str, port: str, path: str) -> None:
    """Does not parse the short responses, which would cost more than serving them."""
    request = f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode()
    node = ("127.0.0.1", int(port))
    links = [
        socket.create_connection(node, None, (source, 0)) for _ in range(CONNECTIONS)
    ]
    for link in links:
        link.sendall(request)
    while True:
        for link in select.select(links, [], [])[0]:
            link.recv(1 << 16)
            link.sendall(request)


if __name__ == "__main__":
    poll(*sys.argv[1:])
