"""A client of the binary protocol, which takes its messages from the .proto files.

A message is a dict. In a decoded one, a repeated field is a list.
"""

import pathlib
import re
import socket
import struct
from collections.abc import Iterator
from typing import Any, NamedTuple

Message = dict[str, Any]
_HELLO, _REQUEST = 1, 3  # raft/wire/frame.h
_HEADER = struct.Struct("<IIHHI")
_FIXED_SIZES = {1: 8, 5: 4}  # by wire type
_TOKEN = r"(message|oneof|enum) (\w+) \{|(\})|(repeated )?([\w.]+) (\w+) = (\d+)"


class Field(NamedTuple):
    number: int
    type: str
    repeated: bool
    oneof: str


def _parse(path: str) -> dict[str, dict[str, Field]]:
    text = re.sub("//.*", "", pathlib.Path(path).read_text())
    messages: dict[str, dict[str, Field]] = {}
    scopes: list[tuple[str, str]] = []  # the message, and the oneof in it
    for kind, scope, end, repeated, of, name, number in re.findall(_TOKEN, text):
        if kind == "oneof":
            scopes.append((scopes[-1][0], scope))
        elif kind:
            scopes.append((scope, ""))
            messages[scope] = {}
        elif end:
            scopes.pop()
        else:
            message, oneof = scopes[-1]
            messages[message][name] = Field(int(number), of, bool(repeated), oneof)
    return messages


SCHEMA = _parse("raft/wire/raft.proto") | _parse("registry/wire/registry.proto")
# The .proto file declares this field as bytes, because they enter the log unchanged.
_COMMAND = SCHEMA["ClientRequest"]["command"]
SCHEMA["ClientRequest"]["command"] = _COMMAND._replace(type="Command")


def operations(message: str = "ClientRequest") -> Iterator[str]:
    """Every alternative of the nested oneofs, such as `read.lookup`."""
    for name, field in SCHEMA[message].items():
        if field.oneof or message == "GuardedActFor" and field.type in SCHEMA:
            nested = list(operations(field.type)) if field.type in SCHEMA else []
            yield from [f"{name}.{one}" for one in nested] or [name]


def _varint(number: int) -> bytes:
    if number < 0x80:
        return bytes([number])
    return bytes([number & 0x7F | 0x80]) + _varint(number >> 7)


def encode(message: str, values: Message) -> bytes:
    data = b""
    for name, field in SCHEMA[message].items():
        given = values.get(name, [])
        for value in given if isinstance(given, list) else [given]:
            if field.type == "fixed32":
                data += _varint(field.number << 3 | 5) + struct.pack("<I", value)
            elif isinstance(value, int):
                data += _varint(field.number << 3) + _varint(value)
            else:
                if isinstance(value, dict):
                    value = encode(field.type, value)
                value = value.encode() if isinstance(value, str) else value
                data += _varint(field.number << 3 | 2) + _varint(len(value)) + value
    assert values.keys() <= SCHEMA[message].keys(), values
    return data


def _take_varint(data: bytes) -> tuple[int, bytes]:
    if data[0] < 0x80:
        return data[0], data[1:]
    high, rest = _take_varint(data[1:])
    return high << 7 | data[0] & 0x7F, rest


def decode(message: str, data: bytes) -> Message:
    names = {field.number: name for name, field in SCHEMA[message].items()}
    values: Message = {}
    while data:
        tag, data = _take_varint(data)
        name = names[tag >> 3]
        field = SCHEMA[message][name]
        value: Any
        if tag & 7 in _FIXED_SIZES:
            value = _FIXED_SIZES[tag & 7]
        else:
            value, data = _take_varint(data)
        if tag & 7:
            value, data = data[:value], data[value:]
        if field.type in SCHEMA:
            value = decode(field.type, value)
        values[name] = values.get(name, []) + [value] if field.repeated else value
    return values


def _frame(kind: int, payload: bytes) -> bytes:
    header = _HEADER.pack(len(payload), 0, kind, 0, 0)
    crc = 0xFFFFFFFF
    for byte in header[:4] + header[8:] + payload:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 * (crc & 1))
    return _HEADER.pack(len(payload), crc ^ 0xFFFFFFFF, kind, 0, 0) + payload


def hello_frame(fields: Message) -> bytes:
    magic = int.from_bytes(b"RARG", "little")
    hello = {"magic": magic, "version_min": 1, "version_max": 1} | fields
    return _frame(_HELLO, encode("Hello", hello))


def ask(port: int, secret: str, request: Message, timeout: float) -> Message:
    """Sends one request on a new connection, and returns the body of the response."""
    with socket.create_connection(("127.0.0.1", port), timeout) as link:
        link.sendall(
            hello_frame({"secret": secret})
            + _frame(_REQUEST, encode("ClientRequest", {"id": 1} | request))
        )
        with link.makefile("rb") as stream:
            for _ in ("hello", "response"):
                payload = stream.read(_HEADER.unpack(stream.read(_HEADER.size))[0])
    response = decode("ClientResponse", payload)
    del response["id"]
    body: Message = response.popitem()[1]
    return body
