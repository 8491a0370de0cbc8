"""Reads and writes records. This module does no I/O."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence

from raregistry._answers import Lost, Record, Unavailable, to_record, unknown_outcome
from raregistry._answers import NotFound
from raregistry._holds import Hold
from raregistry._nodes import Nodes
from raregistry._operations import perform
from raregistry._requests import Parameters, Request
from raregistry._tasks import Steps

_PATH = "/v1/records"


@dataclasses.dataclass(frozen=True)
class Page:
    records: Sequence[Record]
    more: bool


def load(nodes: Nodes, name: Parameters) -> Steps[Record]:
    reply = yield from nodes.send(Request("GET", _PATH, name, expects="value"))
    if reply.refused("not_found", "record") or reply.refused("not_found", "registry"):
        return Record(str(name["key"]), b"", 0)
    return to_record(reply.accepted())


def list_page(nodes: Nodes, where: Parameters) -> Steps[Page]:
    request = Request("GET", _PATH, where, expects="records", page=True)
    reply = yield from nodes.send(request)
    if reply.refused("not_found", "registry"):
        return Page([], False)
    records = [to_record(one) for one in reply.accepted()["records"]]
    return Page(records, reply.fields["next"] is not None)


def save_request(where: Parameters, value: bytes) -> Request:
    """Without a sequence number, a late repetition could overwrite a newer value."""
    method, repeatable = "PUT" if value else "DELETE", "sequence" in where
    return Request(method, _PATH, where, value, "revision", repeatable=repeatable)


def save(nodes: Nodes, request: Request, kind: str) -> Steps[None]:
    """Writes the record of a free name, and creates the registry if necessary."""
    try:
        yield from perform(nodes, request)
    except NotFound as error:
        names_holder = "token" in request.parameters
        if error.detail != "registry" or kind != "unique" or names_holder:
            raise
        if request.method == "DELETE":
            return
        where = {"registry": request.parameters["registry"], "kind": kind}
        yield from perform(nodes, Request("PUT", "/v1/registries", where))
        yield from perform(nodes, request)


def save_as_holder(nodes: Nodes, hold: Hold, value: bytes) -> Steps[None]:
    """The cluster checks the token, so this does not depend on the local lease."""
    claim = hold.granted
    if claim is None:
        raise Lost(f"{hold.key}: this program no longer holds the name")
    session = claim.session
    where: Parameters = {**hold.name, "session": session.name, "token": hold.token}
    doubtful = False
    with session.saves.ticket() as ticket:
        deadline = yield from nodes.admission(ticket)
        try:
            while True:
                where = {**where, "sequence": next(session.numbers)}
                reply = yield from nodes.send(save_request(where, value))
                doubtful |= reply.doubtful
                # An update of another name in the session can overtake the request.
                if not reply.refused("conflict", "sequence"):
                    break
                if nodes.scheduler.now >= deadline:
                    raise Unavailable(f"{hold.key}: updates kept overtaking the save")
        except Unavailable as error:
            raise unknown_outcome(error) if doubtful else error
    if reply.refusal is not None:
        raise unknown_outcome(reply.refusal) if doubtful else reply.refusal
