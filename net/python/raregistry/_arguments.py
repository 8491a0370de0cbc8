"""Converts the arguments of the API to plain types, on the caller's thread.

An unexpected type on the background thread would release all names of the client.
"""

from __future__ import annotations

import datetime
import math
import os
from collections.abc import Iterable
from typing import Any, Optional, Union

from raregistry._answers import Invalid, Value, decode, encode, to_bytes

Directory = Union[str, os.PathLike[str]]
Key = Union[str, bytes]
Endpoints = Union[str, Iterable[str]]
Delay = Union[float, datetime.timedelta]
_DELAY_MAX = 3653 * 86400  # the limit of the nodes


def text(argument: object) -> str:
    """Returns the string that a node would return for the same bytes."""
    if isinstance(argument, os.PathLike):
        argument = os.fspath(argument)
    if isinstance(argument, str):
        return decode(encode(argument))
    if isinstance(argument, bytes):
        return decode(argument)
    if isinstance(argument, int):
        return str(argument if isinstance(argument, bool) else int(argument))
    raise TypeError(f"expected a str or bytes, not {type(argument).__name__}")


def key(argument: object) -> str:
    converted = text(argument)
    if not converted:
        raise Invalid("the key is empty", "invalid", detail="key")
    return converted


def value(argument: Value) -> Value:
    data = to_bytes(argument)
    return int(data) if isinstance(argument, int) else decode(data)


def seconds(argument: Any, name: str) -> float:
    """A negative time counts as 0."""
    if not hasattr(argument, "__float__"):
        kind = type(argument).__name__
        raise TypeError(f"{name} must be a number of seconds, not {kind}")
    converted = float(argument)
    if math.isnan(converted):
        raise ValueError(f"{name} must be a number of seconds, not NaN")
    return max(0.0, converted)


def delay(argument: Delay) -> float:
    if isinstance(argument, datetime.timedelta):
        argument = argument.total_seconds()
    converted = seconds(argument, "delay")
    if converted > _DELAY_MAX:
        raise Invalid("the delay is longer than 10 years", "too_large", detail="delay")
    return converted


def body(argument: Union[str, bytes]) -> bytes:
    if isinstance(argument, str):
        return encode(argument)
    return bytes(memoryview(argument))


def endpoints(argument: Optional[Endpoints]) -> str:
    if argument is None or isinstance(argument, str):
        return argument or ""
    return ",".join(argument)


def secret(argument: Union[None, str, bytes]) -> str:
    """A secret that was read from a file may end with a newline."""
    if isinstance(argument, bytes):
        argument = decode(argument)
    if argument is not None and not isinstance(argument, str):
        raise TypeError(f"the secret must be a str, not {type(argument).__name__}")
    return (argument or "").strip()
