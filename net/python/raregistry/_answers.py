"""The values and errors of the API, and their conversion from JSON."""

from __future__ import annotations

import base64
import dataclasses
import re
from typing import Any, Optional, Union

Value = Union[int, str]
"""Strings are sent as UTF-8. Other bytes are represented by `surrogateescape`."""
Json = dict[str, Any]


_CODED_REFUSAL = re.compile(r"\Arefused\(([A-Za-z0-9_.-]{1,64})\): ")


def hide_secrets(text: str) -> str:
    """Masks secrets, because a message may quote a misplaced secret argument."""
    return re.sub("rr_[0-9a-f]{24,}", "rr_...", text)


class Error(Exception):
    """The base class of the errors that this package defines.

    `name` and `detail` are the `error` and `detail` fields of the node's response. Both
    are empty if there was no response. `holder` is the registration that the response
    reports, or None. `short_of` is "disk" or "memory" if the cluster reports that it
    has run out of that resource, and is otherwise empty.
    """

    short_of: str = ""

    def __init__(
        self,
        text: str,
        name: str = "",
        holder: Optional[Registration] = None,
        detail: str = "",
    ) -> None:
        super().__init__(hide_secrets(text))
        self.name = name
        self.holder = holder
        self.detail = detail

    @property
    def refusal_code(self) -> str:
        """The code with which an actor's handler refused the call, or "" if none."""
        found = _CODED_REFUSAL.match(self.detail)
        return found[1] if found else ""

    @property
    def refusal_text(self) -> str:
        """`detail` without the code of a refusal."""
        return _CODED_REFUSAL.sub("", self.detail, count=1)


class NotFound(Error, LookupError):
    """Nobody holds the name, or the registry does not exist."""


class AlreadyRegistered(Error):
    """The name already has a holder. `holder` is that holder's registration."""

    holder: Registration


class LockTimeout(AlreadyRegistered, TimeoutError):
    """The lock was still held when the timeout expired.

    `holder` is None if this call was queued after another call of the same client, and
    that call had not yet seen a holder.
    """

    holder: Optional[Registration]  # type: ignore[assignment]


class Invalid(Error, ValueError):
    """The cluster refused the request, for example because it is too large."""


class Conflict(Invalid):
    """The condition of a conditional write was not met.

    After `compare_and_set`, `holder` is the current registration.
    """


class Refused(Invalid):
    """An actor's handler refused the call. `detail` is the handler's text."""


class Denied(Error, PermissionError):
    """The account lacks a permission, or the secret is missing or wrong."""


class Unavailable(Error, ConnectionError):
    """The cluster did not respond in time. Nothing was changed."""


class NoSpace(Invalid, Unavailable):
    """A quota, the disk or the memory is exhausted. The call may succeed later."""


class OutcomeUnknown(Error, TimeoutError):
    """The change may have been applied, or may still be applied."""


class Lost(Error):
    """This program no longer holds the name."""


@dataclasses.dataclass(frozen=True)
class Registration:
    """One holder of a name.

    `token` is the fencing token, and `modified` is the revision of the last change.
    `revision` is the same number as `token`.
    `host` is the address at which the holder accepts calls; only lookups report it.
    `machine` and `program` are what the holder declares about itself, and are empty if
    it declares nothing.
    """

    key: str
    value: Value
    session: int
    revision: int
    modified: int
    process: int = dataclasses.field(default=0, compare=False)
    host: Optional[str] = dataclasses.field(default=None, compare=False)
    machine: str = dataclasses.field(default="", compare=False)
    program: str = dataclasses.field(default="", compare=False)

    # A field would change the constructor, `repr`, `astuple` and pickles.
    @property
    def token(self) -> int:
        """The fencing token. Each new holder of the name gets a higher token."""
        return self.revision


@dataclasses.dataclass(frozen=True)
class Record:
    """A value that outlives the holder of its name.

    `modified` is the revision of the last write. If the record does not exist, `value`
    is empty and `modified` is 0.
    """

    key: str
    value: bytes
    modified: int


@dataclasses.dataclass(frozen=True)
class Change:
    """A change that a watch reports.

    `event` is "registered", "updated" or "unregistered". Only an "unregistered" event
    has a `reason`.
    """

    event: str
    registration: Registration
    revision: int
    reason: Optional[str] = None


@dataclasses.dataclass(frozen=True)
class Member:
    """A member of the cluster. `role` is "voter" or "learner"."""

    node: str
    role: str
    peer_address: str
    client_address: str


_ERRORS = {
    "not_found": NotFound,
    "already_registered": AlreadyRegistered,
    "not_owner": Lost,
    "session_expired": Lost,
    "conflict": Conflict,
    "permission_denied": Denied,
    "no_space": NoSpace,
    "unavailable": Unavailable,
    "outcome_unknown": OutcomeUnknown,
}
_SHORTAGES = {
    "disk": "the leader's disk is full, or those of too many followers",
    "memory": "a member has reached its memory limit",
}


def encode(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


def decode(data: bytes) -> str:
    return data.decode("utf-8", "surrogateescape")


def to_bytes(value: Value) -> bytes:
    if isinstance(value, str):
        return encode(value)
    if isinstance(value, int) and not isinstance(value, bool):
        return b"%d" % value
    raise TypeError(f"a value must be an int or a str, not {type(value).__name__}")


def to_text(value: Any) -> str:
    """Decodes a JSON string. Nodes send bytes that are not UTF-8 in base64."""
    if isinstance(value, dict):
        return decode(base64.b64decode(value["base64"]))
    return str(value)


def to_value(value: Any) -> Value:
    if isinstance(value, dict) and "integer" in value:
        return int(value["integer"])
    return value if isinstance(value, int) else to_text(value)


def to_registration(key: Any, fields: Json) -> Registration:
    return Registration(
        to_text(key),
        to_value(fields["value"]),
        fields["session"],
        fields["revision"],
        fields["modified"],
        fields.get("process", 0),
        fields.get("host"),
        to_text(fields.get("machine", "")),
        to_text(fields.get("program", "")),
    )


def to_record(fields: Json) -> Record:
    value = encode(to_text(fields["value"]))
    return Record(to_text(fields["key"]), value, fields["modified"])


def to_member(fields: Json) -> Member:
    # During a change of membership, a node votes if either configuration says so.
    votes = "voter" in (fields["before"], fields["after"])
    return Member(
        fields["node"],
        "voter" if votes else "learner",
        fields["peer_address"],
        fields["client_address"],
    )


def to_error(problem: Json, key: str) -> Error:
    """Converts the body of an error response about `key`, which may be empty."""
    name = str(problem["error"])
    detail = to_text(problem.get("detail_bytes") or problem.get("detail", ""))
    text = to_text(problem.get("title", name))
    if name == "outcome_unknown":  # the titles of some releases advise a repetition
        text = "the cluster did not confirm the request"
    elif name == "session_expired":  # the title explains the HTTP API
        text = "the session has expired"
    short_of = str(problem.get("short_of", ""))
    # The titles of these errors already express their detail, or correct it.
    expressed = (
        name in ("not_found", "session_expired")
        or (name == "permission_denied" and "needs call:" in text)
        or (name == "no_space" and bool(short_of))
    )
    if not expressed and detail not in text:
        text += f" ({detail.removesuffix(': ')})"
    if name != "no_space" and short_of in _SHORTAGES:
        text += f"; {_SHORTAGES[short_of]}"
    holder = problem.get("holder")
    kind = Refused if problem.get("from_handler") else _ERRORS.get(name, Invalid)
    error = kind(
        f"{key}: {text}" if key else text,
        name,
        to_registration(key, holder) if holder else None,
        detail,
    )
    error.short_of = short_of
    return error


def unknown_outcome(cause: Error) -> OutcomeUnknown:
    """Returns the error for a change that any of its attempts may have applied."""
    error = OutcomeUnknown(
        f"the change may or may not have been applied: {cause}",
        "outcome_unknown" if cause.name else "",
        detail=cause.detail,
    )
    error.short_of = cause.short_of
    return error
