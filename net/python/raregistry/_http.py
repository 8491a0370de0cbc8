"""HTTP/1.1 messages as bytes. This module does no I/O."""

from __future__ import annotations

import re
import urllib.parse
from collections.abc import Generator
from typing import Optional, TypeVar

from raregistry._answers import encode
from raregistry._requests import ClusterIds, Request, Response

T = TypeVar("T")
_Reading = Generator[None, None, T]  # yields when it needs more bytes
_LINE_MAX = 64 * 1024
_HEADERS_MAX = 200
_ID_HEADERS = ("Raregistry-Cluster", "Raregistry-Founding")
_STATUS = re.compile(rb"HTTP/1\.([01]) ([1-5]\d\d)(?: |$)")


class ProtocolError(Exception):
    """The peer sent something other than a complete HTTP response."""


def encode_request(
    request: Request,
    host: str,
    prefix: str,
    secret: str,
    expected: ClusterIds = ClusterIds(),
    source: Optional[tuple[str, int]] = None,
) -> bytes:
    """Names go into the query, where proxies leave all their bytes alone."""
    target = urllib.parse.quote(encode(prefix + request.path), safe="/%?&=:+,@")
    if request.parameters:
        target += "?" + "&".join(
            f"{_quote(name)}={_quote(str(value))}"
            for name, value in request.parameters.items()
        )
    lines = [f"{request.method} {target} HTTP/1.1", f"Host: {host}"]
    if secret:
        lines.append(f"Authorization: Bearer {secret}")
    lines += [f"{name}: {one:016x}" for name, one in zip(_ID_HEADERS, expected) if one]
    if source is not None:
        address = source[0].partition("%")[0]  # The node does not know our zone.
        address = f"[{address}]" if ":" in address else address
        lines.append(f"Raregistry-Source: {address}:{source[1]}")
    if request.writes or request.events or request.body:
        lines.append(f"Content-Length: {len(request.body)}")
    return encode("\r\n".join(lines)) + b"\r\n\r\n" + request.body


def _quote(text: str) -> str:
    return urllib.parse.quote_plus(encode(text))


class ResponseReader:
    """Reads one response. The response to a stream request ends with its first line."""

    def __init__(self, request: Request) -> None:
        self._request = request
        self._buffer = bytearray()
        self._body = bytearray()
        self._status = 0
        self._proxied = False
        self._ids = ClusterIds()
        self._closed = False
        self._delivered = False
        self._steps = self._read()
        self.received = 0  # bytes of the body of a successful response
        self.missing = 0  # bytes of the body, or of its current chunk
        self.finished = False
        self.reusable = False  # the connection can carry another request

    def feed(self, data: bytes) -> Optional[Response]:
        """Takes received bytes, or b"" at the end. Returns the response once.

        A stream of events returns a response for each part of its body.
        """
        self._buffer += data
        self._closed = not data
        try:
            next(self._steps)
        except StopIteration:
            self.finished = True
        streaming = self._request.stream and self._status == 200
        if streaming and self._request.events:
            part, self._body = bytes(self._body), bytearray()
            return self._response(part) if part else None
        if self._delivered:
            self._body.clear()
        elif self.finished or (streaming and b"\n" in self._body):
            self._delivered = True
            return self._response(bytes(self._body))
        return None

    def _response(self, body: bytes) -> Response:
        return Response(self._status, body, self._proxied, self._ids)

    def _read(self) -> _Reading[None]:
        status = 100
        while status < 200:
            line = yield from self._line()
            match = _STATUS.match(line)
            if match is None:
                raise ProtocolError(f"the response is not HTTP: {line[:60]!r}")
            status = int(match[2])
            headers = yield from self._headers()
        self._status = status
        self._proxied = b"server" in headers or b"via" in headers
        self._ids = ClusterIds(*(_id(headers, name) for name in _ID_HEADERS))
        assert match is not None
        if self._request.method == "HEAD" or status in (204, 304):
            pass
        elif headers.get(b"transfer-encoding", b"").endswith(b"chunked"):
            while size := _number((yield from self._line()).partition(b";")[0], 16):
                yield from self._content(size)
                if (yield from self._line()):
                    raise ProtocolError("a response chunk exceeds its declared size")
            yield from self._headers()
        elif b"content-length" in headers:
            yield from self._content(_number(headers[b"content-length"], 10))
        else:
            while not self._closed:
                yield from self._content(len(self._buffer))
                yield
            return
        closes = match[1] == b"0" or b"close" in headers.get(b"connection", b"")
        self.reusable = not closes and not self._buffer

    def _headers(self) -> _Reading[dict[bytes, bytes]]:
        headers: dict[bytes, bytes] = {}
        for _ in range(_HEADERS_MAX):
            line = yield from self._line()
            if not line:
                return headers
            name, _colon, value = line.lower().partition(b":")
            headers[name] = value.strip()
        raise ProtocolError("the response has too many headers")

    def _line(self) -> _Reading[bytes]:
        while (end := self._buffer.find(b"\n")) < 0:
            if len(self._buffer) > _LINE_MAX:
                raise ProtocolError("a line of the response is too long")
            yield from self._more()
        line = bytes(self._buffer[:end]).rstrip(b"\r")
        del self._buffer[: end + 1]
        return line

    def _content(self, size: int) -> _Reading[None]:
        while True:
            part = self._buffer[:size]
            del self._buffer[:size]
            self._body += part
            self.missing = size = size - len(part)
            if self._status == 200:
                self.received += len(part)
            if not size:
                return
            yield from self._more()

    def _more(self) -> _Reading[None]:
        if self._closed:
            raise ProtocolError("the connection was closed")
        yield


def _id(headers: dict[bytes, bytes], name: str) -> int:
    text = headers.get(name.lower().encode(), b"0")
    if not re.fullmatch(rb"[0-9a-f]{1,16}", text):
        raise ProtocolError(f"the response has an invalid {name}: {text[:20]!r}")
    return int(text, 16)


def _number(text: bytes, base: int) -> int:
    try:
        if text.strip().isalnum():
            return int(text, base)
    except ValueError:
        pass
    raise ProtocolError(f"the response has an invalid length: {text[:20]!r}")
