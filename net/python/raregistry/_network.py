"""Performs the machine's effects with non-blocking sockets.

This module makes no decisions: it has no timeouts and repeats no request.
"""

from __future__ import annotations

import _thread
import contextlib
import errno
import fcntl
import math
import os
import select
import socket
import ssl
import struct
import termios
import weakref
from collections.abc import Generator, Sequence
from typing import Callable, Optional, TypeVar

from raregistry import _tls
from raregistry._answers import Error, Unavailable
from raregistry._endpoints import Credentials, Endpoint, environment
from raregistry._http import ProtocolError, ResponseReader, encode_request
from raregistry._requests import PROBE, Abort, Effect, Exchange
from raregistry._resolver import Address, Resolver
from raregistry._threads import native

T = TypeVar("T")
_Io = Generator[int, None, T]  # yields the poll event that it waits for
_READ, _WRITE, _RESOLVED = select.POLLIN, select.POLLOUT, 0
_IDLE_MAX = 64  # connections to one node, unless they are fresh
_FRESH_SECONDS = 1.0  # no peer is expected to close an idle connection so soon
_IDLE_SECONDS = 20.0  # less than the idle timeouts of nodes and common proxies
_UPLOAD_POLL = 0.01  # seconds; no socket event reports an acknowledgment
_TRUST_SECONDS = 2.0  # between two checks for new TLS files
_RESET = struct.pack("ii", 1, 0)  # SO_LINGER with a time of zero

# `fork` takes this lock, so a child can find every socket that it must close. Calls of
# the API never take it, because an exception from a signal handler could leave it held.
SOCKETS_LOCK = native(_thread, "RLock")()


class Waker:
    """Interrupts `Network.poll` from any thread, without a lock.

    The pipe is closed with the last reference, so nobody writes to a reused descriptor.
    """

    def __init__(self) -> None:
        self.reading, self._writing = os.pipe()
        for descriptor in (self.reading, self._writing):
            weakref.finalize(self, native(os, "close"), descriptor).atexit = False
            os.set_blocking(descriptor, False)

    def wake(self) -> None:
        try:
            os.write(self._writing, b"x")
        except BlockingIOError:  # the pipe is full, so the thread will wake anyway
            pass


class _Connection:
    def __init__(self, node: int) -> None:
        self.node = node
        self.socket: Optional[socket.socket] = None
        self.events = 0  # for which it is registered
        self.connecting: Optional[Address] = None
        self.local = False
        self.responded = False
        self.trust: Optional[_tls.Trust] = None  # that has last accepted the peer
        self.chain: tuple[bytes, ...] = ()
        self.unwritten = 0  # bytes of the request
        self.exchange: Optional[Exchange] = None
        self.steps: Optional[_Io[bool]] = None


class Network:
    """The connections of one client. Only the background thread uses them."""

    def __init__(self, endpoints: Sequence[Endpoint], credentials: Credentials) -> None:
        self._endpoints = endpoints
        self._credentials = credentials
        self._states_source = environment("RAREGISTRY_NAME_RELEASE") != "early"
        waker = Waker()
        self.waker: Optional[Waker] = waker  # None after `close`
        self._resolvers = [Resolver(one, waker.wake) for one in endpoints]
        self._connections: set[_Connection] = set()
        self._busy: dict[Exchange, _Connection] = {}
        self._idle: list[dict[_Connection, float]] = [{} for _ in endpoints]
        self._resolving: dict[_Connection, None] = {}
        self._uploads: dict[Exchange, _Connection] = {}
        self._now = 0.0
        self._check_trust_at = 0.0
        self.on_idle_closed: Callable[[], None] = lambda: None
        # poll(2) has no limit on descriptor numbers, and no state to share in a fork.
        self._poll = native(select, "poll")()
        self._poll.register(waker.reading, _READ)
        self._polled: dict[int, _Connection] = {}  # by descriptor

    def perform(self, effects: Sequence[Effect], now: float) -> bool:
        """Returns whether an exchange has already failed."""
        self._now = now
        failed = now >= self._check_trust_at and self._drop_untrusted()
        for effect in effects:
            exchange = effect.exchange
            if isinstance(effect, Abort):
                if exchange in self._busy:
                    self._drop(self._busy[exchange], reset=not effect.orderly)
            elif exchange.open:
                self._start(exchange)
                failed |= not exchange.open
        for idle in self._idle:
            while idle:
                oldest, since = next(iter(idle.items()))
                limit = _FRESH_SECONDS if len(idle) > _IDLE_MAX else _IDLE_SECONDS
                if now <= since + limit:
                    break
                self._drop(oldest)
        return failed

    def poll(self, seconds: float) -> None:
        """Waits for socket events or the waker, and reports to the exchanges."""
        if self._uploads:
            seconds = min(seconds, _UPLOAD_POLL)
        ready = self._poll.poll(math.ceil(max(0.0, seconds) * 1000))
        for descriptor, polled in [(one, self._polled.get(one)) for one, _ in ready]:
            if polled is None:
                os.read(descriptor, 65536)
            else:
                self._advance(polled)
        for connection in tuple(self._resolving):
            self._advance(connection)
        for exchange, connection in tuple(self._uploads.items()):
            link = connection.socket if exchange in self._busy else None
            if link is not None:
                exchange.on_acknowledged(connection.unwritten + _unacknowledged(link))
            if link is None or not exchange.unacknowledged:
                del self._uploads[exchange]

    def close(self) -> None:
        """Closes all sockets. In a forked child, the parent's stay usable."""
        with SOCKETS_LOCK:
            for connection in self._connections:
                if connection.socket is not None:
                    connection.socket.close()
                connection.steps = None
        # A traceback can keep this object alive, but it must not keep the pipe open.
        self.waker = None
        self._resolvers.clear()

    def _drop_untrusted(self) -> bool:
        """Returns whether an exchange has failed."""
        self._check_trust_at = self._now + _TRUST_SECONDS
        encrypted = [one for one in self._connections if one.trust is not None]
        if not encrypted:
            return False
        trust, failed = self._credentials.trust(), False
        errors: dict[tuple[bytes, ...], Optional[str]] = {}
        for connection in encrypted:
            if connection.trust is trust:
                continue
            chain = connection.chain
            if chain not in errors:
                errors[chain] = trust.refusal_of(chain, accepted_by=connection.trust)
            connection.trust = trust
            error, exchange = errors[chain], connection.exchange
            if error is not None:
                if exchange is not None and exchange.open:
                    exchange.on_failure(Unavailable(error))
                    failed = True
                self._drop(connection, reset=True)
        return failed

    def _take_idle(self, exchange: Exchange) -> Optional[_Connection]:
        """If the peer closes a connection while a request is on its way, the outcome
        is unknown. A request that cannot be repeated therefore takes only a fresh
        connection that is still open."""
        idle = self._idle[exchange.node]
        if idle and exchange.request.repeatable:
            return idle.popitem()[0]
        while idle and self._now <= next(reversed(idle.values())) + _FRESH_SECONDS:
            connection = idle.popitem()[0]
            if connection.socket is not None and _is_quiet(connection.socket):
                return connection
            self._drop(connection)
        return None

    def _start(self, exchange: Exchange) -> None:
        connection = self._take_idle(exchange)
        if connection is None:
            connection = _Connection(exchange.node)
            self._connections.add(connection)
        self._busy[exchange] = connection
        connection.exchange = exchange
        connection.steps = self._exchange(connection, exchange)
        self._advance(connection)

    def _advance(self, connection: _Connection) -> None:
        exchange, steps = connection.exchange, connection.steps
        if exchange is None or steps is None:  # the peer closed an idle connection
            self.on_idle_closed()
            return self._drop(connection)
        self._resolving.pop(connection, None)
        try:
            return self._await(connection, next(steps))
        except StopIteration as stop:
            if stop.value:
                del self._busy[exchange]
                connection.exchange = connection.steps = None
                self._idle[connection.node][connection] = self._now
                return self._await(connection, _READ)
        except Error as error:
            exchange.on_failure(error)
        except (OSError, ValueError, ProtocolError) as error:
            # In TLS 1.3, the node judges our certificate after our handshake has ended,
            # but before it reads the request.
            if _rejects_certificate(error) and not connection.responded:
                exchange.on_rejected()
            exchange.on_failure(Unavailable(str(error)))
        self._drop(connection, reset=exchange.request.stream)

    def _await(self, connection: _Connection, events: int) -> None:
        if events == _RESOLVED:
            self._resolving[connection] = None
        elif events != connection.events:
            assert connection.socket is not None
            self._poll.register(connection.socket, events)
            self._polled[connection.socket.fileno()] = connection
            connection.events = events

    def _drop(self, connection: _Connection, reset: bool = False) -> None:
        if connection.exchange is not None:
            del self._busy[connection.exchange]
        connection.exchange = connection.steps = None
        self._idle[connection.node].pop(connection, None)
        self._resolving.pop(connection, None)
        link = connection.socket
        if reset and link is not None:
            with contextlib.suppress(OSError):
                link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET)
        self._close_socket(connection)
        self._connections.discard(connection)

    def _unregister(self, connection: _Connection) -> None:
        if connection.events and connection.socket is not None:
            self._poll.unregister(connection.socket)
            del self._polled[connection.socket.fileno()]
        connection.events = 0

    def _close_socket(self, connection: _Connection) -> None:
        if connection.connecting is not None:
            self._resolvers[connection.node].demote(connection.connecting)
        self._unregister(connection)
        if connection.socket is not None:
            with SOCKETS_LOCK:
                connection.socket.close()
        connection.socket = connection.connecting = None

    def _exchange(self, connection: _Connection, exchange: Exchange) -> _Io[bool]:
        """Returns whether the connection can be used again."""
        endpoint, request = self._endpoints[connection.node], exchange.request
        link = connection.socket or (yield from self._connect(connection))
        secret = ""  # A probe may reach another cluster, and needs no secret.
        if request is not PROBE:
            secret = self._credentials.secret(endpoint, connection.local)
        # A node that sees another source knows that a proxy may close the connection.
        source = link.getsockname() if request.holds and self._states_source else None
        message = encode_request(
            request, str(endpoint), endpoint.prefix, secret, exchange.expected, source
        )
        data = memoryview(message)
        exchange.on_sending()
        connection.unwritten = len(data)
        if exchange.unacknowledged:
            self._uploads[exchange] = connection
        while data:
            try:
                sent = yield from _retry(lambda: link.send(data[:65536]), _WRITE)
            except (BrokenPipeError, ConnectionResetError):
                break  # the node may have refused the request before reading all of it
            if not sent:  # gevent's TLS socket returns 0 instead of raising
                yield _WRITE
            data = data[sent:]
            connection.unwritten = len(data)
        reader = ResponseReader(request)
        while not reader.finished:
            if not (isinstance(link, ssl.SSLSocket) and link.pending()):
                yield _READ
            response = reader.feed((yield from _retry(lambda: link.recv(65536), _READ)))
            connection.responded = True
            exchange.on_acknowledged(len(data))
            exchange.on_receiving(reader.received, reader.missing)
            if response is not None:
                exchange.on_response(response)
        if exchange.open:
            raise ProtocolError("the node closed the stream")
        return reader.reusable and not data and not exchange.misdirected

    def _connect(self, connection: _Connection) -> _Io[socket.socket]:
        endpoint = self._endpoints[connection.node]
        resolver = self._resolvers[connection.node]
        resolver.refresh(self._now)
        while resolver.busy and not resolver.addresses:
            yield _RESOLVED
        failure = OSError(resolver.error)
        for address in resolver.addresses:
            try:
                link = yield from self._connect_to(connection, address)
                break
            except OSError as error:
                failure = error
                self._close_socket(connection)
        else:
            raise failure
        connection.local = link.getpeername()[0] == link.getsockname()[0]
        if not endpoint.encrypted:
            return link
        trust = self._credentials.trust()
        self._unregister(connection)
        with SOCKETS_LOCK:
            connection.socket = secure = trust.context.wrap_socket(
                link, server_hostname=endpoint.host, do_handshake_on_connect=False
            )
        yield from _retry(secure.do_handshake, _READ)
        connection.trust, connection.chain = trust, tuple(_tls.chain_of(secure))
        if error_text := trust.refusal_of(connection.chain):
            raise OSError(error_text)
        return secure

    def _connect_to(
        self, connection: _Connection, address: Address
    ) -> _Io[socket.socket]:
        connection.connecting = address
        create: type[socket.socket] = native(socket, "socket")
        with SOCKETS_LOCK:
            connection.socket = link = create(address[0], socket.SOCK_STREAM)
        link.setblocking(False)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        code = link.connect_ex(address[1])
        if code in (errno.EINPROGRESS, errno.EINTR):
            yield _WRITE
            code = link.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code:
            raise OSError(code, os.strerror(code))
        connection.connecting = None
        return link


def _rejects_certificate(error: Exception) -> bool:
    if not isinstance(error, ssl.SSLError):
        return False
    reason = str(getattr(error, "reason", ""))
    causes = ("CERTIFICATE", "UNKNOWN_CA", "DECRYPT_ERROR")  # alerts of a handshake
    return "_ALERT_" in reason and any(cause in reason for cause in causes)


def _unacknowledged(link: socket.socket) -> int:
    """The bytes in the socket's send queue, or 0 if the system does not tell."""
    try:
        count = fcntl.ioctl(link.fileno(), termios.TIOCOUTQ, bytes(4))
    except OSError:
        return 0
    return int(struct.unpack("i", count)[0])


def _is_quiet(link: socket.socket) -> bool:
    """Whether the peer has neither closed an idle connection nor written to it."""
    try:
        link.recv(1)
    except OSError as error:
        return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
    return False


def _retry(operation: Callable[[], T], event: int) -> _Io[T]:
    """Repeats a socket operation until it no longer would block."""
    while True:
        try:
            return operation()
        except BlockingIOError:
            needed = event
        except ssl.SSLWantReadError:
            needed = _READ
        except ssl.SSLWantWriteError:
            needed = _WRITE
        yield needed
