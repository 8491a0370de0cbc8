"""A model of the cluster's HTTP API.

It has one unique registry. The simulation decides when a request arrives; the model
applies it at that moment.
"""

from __future__ import annotations

import dataclasses
import json
from typing import Any, Callable, Optional

from raregistry._requests import ClusterIds, Parameters, Request, Response

Fields = dict[str, Any]
Owner = tuple[int, int]  # a session number and a process
_FENCES = 4  # a real session remembers 256, which no simulated run would exceed
_PAGE = 2
_CHANGES_KEPT = 12
_CLOCK_RATE = 1.03  # leases run faster here than at the clients


@dataclasses.dataclass
class Session:
    name: str
    number: int
    ttl: float
    expires: float = 0
    stream: int = 0  # the revision of the latest `hold` request
    sequence: int = 0
    kept_response: Optional[Response] = None
    released: set[int] = dataclasses.field(default_factory=set)
    floor: int = 0
    removals: list[tuple[int, int]] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Visit:
    """A request at the cluster."""

    request: Request
    respond: Callable[[Response], None]
    indirect: bool = False  # The node has noticed a proxy.
    until: float = 0
    session: Optional[Session] = None
    stream: int = 0


def ok(**fields: Any) -> Response:
    return Response(200, json.dumps(fields).encode())


def problem(status: int, error: str, detail: str = "", **more: Any) -> Response:
    fields = {"error": error, "detail": detail, "title": error, **more}
    return Response(status, json.dumps(fields).encode())


def owner(registration: Fields) -> Owner:
    return registration["session"], registration["process"]


def _seconds(text: Any) -> float:
    return int(text[:-2]) / 1000


def _value(request: Request) -> Any:
    return (int if "integer" in request.parameters else str)(request.body.decode())


class ClusterModel:
    def __init__(self, ids: ClusterIds = ClusterIds()) -> None:
        self.ids = ids
        self.now = 0.0
        self.revision = 1
        self.sessions: dict[str, Session] = {}
        self.names: dict[str, Fields] = {}
        self.queues: dict[str, dict[Owner, Any]] = {}
        self.counter = 0
        self.registry_exists = False
        self.unreadable: set[str] = set()  # keys whose read permission is revoked
        self.latest_request: Optional[Request] = None
        self._changes: list[Fields] = []
        self._compacted = 0
        self._waiting: list[Visit] = []

    def arrive(self, visit: Visit) -> None:
        self.latest_request = visit.request
        visit.until = self.now + _seconds(visit.request.parameters.get("wait", "0ms"))
        response = self._handle(visit)
        if response is None:
            self._waiting.append(visit)
        else:
            visit.respond(response)
        self._serve_waiting()

    def disconnect(self, visit: Visit, orderly: bool) -> None:
        self._waiting = [one for one in self._waiting if one is not visit]
        session = None if visit.indirect else visit.session
        if orderly and session and visit.stream and session.stream == visit.stream:
            self._end(session)
            self._serve_waiting()

    def tick(self) -> None:
        for session in tuple(self.sessions.values()):
            if self.now >= session.expires:
                self._end(session)
        self._serve_waiting()

    def restart_leases(self) -> None:
        """A new leader does this after an outage."""
        for session in self.sessions.values():
            self._renew(session)

    def force_out(self, key: str) -> None:
        self.revision += 1
        number, process = owner(self.names[key])
        for session in self.sessions.values():
            if session.number == number:
                session.removals.append((self.revision, process))
        self._remove(key)
        self._serve_waiting()

    def rewrite(self, key: str) -> None:
        """Another program writes the value that the name has."""
        self.revision += 1
        self._set(key, self.names[key]["value"])
        self._serve_waiting()

    def _handle(self, visit: Visit) -> Optional[Response]:
        request, given = visit.request, visit.request.parameters
        if request.method == "GET":
            return self._read(visit)
        self.revision += 1
        name = str(given.get("session", request.path.rpartition("/")[2]))
        session = self.sessions.get(name)
        if request.method == "DELETE":
            return self._delete(request, session)
        if session is None and ("ttl" in given or "hold" in given):
            ttl = _seconds(given.get("ttl", "10000ms"))
            session = self.sessions[name] = Session(name, self.revision, ttl)
        if session is None:
            return problem(409, "session_expired", "session")
        visit.session = session
        if request.method == "POST":
            return self._update(request, session)
        self._renew(session)
        if request.path == "/v1/names":
            return self._register(visit, session)
        more: Fields = {}
        if "hold" in given:
            visit.stream = session.stream = self.revision
            more = {"release": "lease"} if visit.indirect else {}
        if "removed_after" in given:
            after = int(given["removed_after"])
            more["removals"] = {
                "through": self.revision,
                "processes": [one for at, one in session.removals if at > after],
                "incomplete": False,
            }
        return ok(session=session.number, ttl_ms=session.ttl * 1000, **more)

    def _renew(self, session: Session) -> None:
        session.expires = self.now + session.ttl / _CLOCK_RATE

    def _is_fenced(self, session: Session, process: int) -> bool:
        who = (session.number, process)
        active = any(owner(one) == who for one in self.names.values()) or any(
            who in queue for queue in self.queues.values()
        )
        low = 0 < process <= session.floor
        return process in session.released or (low and not active)

    def _register(self, visit: Visit, session: Session) -> Optional[Response]:
        request, given = visit.request, visit.request.parameters
        key, who = str(given["key"]), (session.number, int(given.get("process", 0)))
        if self._is_fenced(session, who[1]):
            return problem(409, "conflict", "process")
        self.registry_exists = True
        holder = self.names.get(key)
        if holder is None:
            self._grant(key, who, _value(request))
        elif owner(holder) != who:
            if "wait" in given:
                self.queues.setdefault(key, {}).setdefault(who, _value(request))
            if self.now < visit.until:
                return None
            return problem(409, "already_registered", holder=holder)
        elif holder["value"] != _value(request):
            self._set(key, _value(request))
        return ok(key=key, registration=self.names[key])

    def _resume_lock(self, visit: Visit) -> Optional[Response]:
        session, given = visit.session, visit.request.parameters
        assert session is not None
        if self.sessions.get(session.name) is not session:
            return problem(409, "session_expired", "session")
        key, process = str(given["key"]), int(given.get("process", 0))
        if not process:
            self._renew(session)
        holder = self.names.get(key)
        if self._is_fenced(session, process):
            return problem(409, "conflict", "process")
        if holder is None:
            self.revision += 1
            return self._register(visit, session)
        if owner(holder) == (session.number, process):
            return ok(key=key, registration=holder)
        if self.now >= visit.until:
            return problem(409, "already_registered", holder=holder)
        return None

    def _update(self, request: Request, session: Session) -> Response:
        given = request.parameters
        if "sequence" not in given:
            return self._change(request, session)
        sequence = int(given["sequence"])
        if sequence < session.sequence:
            return problem(409, "conflict", "sequence")
        if sequence > session.sequence or session.kept_response is None:
            session.sequence = sequence
            session.kept_response = self._change(request, session)
        return session.kept_response

    def _change(self, request: Request, session: Session) -> Response:
        given = request.parameters
        if "add" in given:
            self.counter += int(given["add"])
            fields = {"session": 1, "revision": 1, "modified": self.revision}
            return ok(registration=dict(fields, value=self.counter))
        key, process = str(given["key"]), int(given.get("process", 0))
        holder = self.names.get(key)
        if self._is_fenced(session, process):
            return problem(409, "conflict", "process")
        if holder is None:
            return problem(404, "not_found", "key")
        if process and owner(holder) != (session.number, process):
            return problem(409, "not_owner", holder=holder)
        if given.get("expect", holder["modified"]) != holder["modified"]:
            return problem(409, "conflict", "modified", holder=holder)
        self._set(key, _value(request))
        return ok(key=key, registration=self.names[key])

    def _delete(self, request: Request, session: Optional[Session]) -> Response:
        given = request.parameters
        process, removed = int(given.get("process", 0)), 0
        if session is not None and not process and "key" not in given:
            self._end(session)
        elif session is not None:
            mine = (session.number, process)
            removed = self._remove_all(
                lambda key, who: who == mine and given.get("key", key) == key
            )
            if process:
                session.released.add(process)
            if len(session.released) > _FENCES:
                session.floor = max(session.floor, min(session.released))
                session.released.remove(min(session.released))
        return ok(removed=removed)

    def _read(self, visit: Visit) -> Optional[Response]:
        given = visit.request.parameters
        if "after" in given:
            after = int(given["after"])
            if after < self._compacted:
                return problem(410, "compacted", "changes")
            changes = [one for one in self._changes if one["revision"] > after]
            if not changes and self.now < visit.until:
                return None
            return ok(revision=self.revision, changes=changes)
        if "key" in given:
            holder = self.names.get(str(given["key"]))
            if holder is not None or "gone" in given:
                found = [holder] if holder else []
                return ok(revision=self.revision, registrations=found)
            return None if self.now < visit.until else problem(404, "not_found", "key")
        if not self.registry_exists:
            return problem(404, "not_found", "registry")
        return self._list(given)

    def _list(self, given: Parameters) -> Response:
        prefix, limit = str(given["prefix"]), int(given.get("limit", _PAGE))
        if prefix in self.unreadable:
            return problem(403, "permission_denied")
        revision, _, start = str(given.get("from", "0,")).partition(",")
        places = sorted(
            (key, one["revision"])
            for key, one in self.names.items()
            if key.startswith(prefix)
            and (key, one["revision"]) > (start, int(revision))
        )
        page = places[:limit]
        more = places[limit:]
        return ok(
            revision=self.revision,
            registrations=[
                {"key": key, "registration": self.names[key]} for key, _ in page
            ],
            next=f"/v1/names?from={page[-1][1]},{page[-1][0]}" if more else None,
        )

    def _serve_waiting(self) -> None:
        waiting, self._waiting = self._waiting, []
        for visit in waiting:
            writes = visit.request.writes
            response = self._resume_lock(visit) if writes else self._read(visit)
            if response is None:
                self._waiting.append(visit)
            else:
                visit.respond(response)

    def _end(self, session: Session) -> None:
        if self.sessions.get(session.name) is session:
            self.revision += 1
            del self.sessions[session.name]
            self._remove_all(lambda _, who: who[0] == session.number)

    def _remove_all(self, matches: Callable[[str, Owner], bool]) -> int:
        removed = 0
        for key, queue in self.queues.items():
            for who in [who for who in queue if matches(key, who)]:
                del queue[who]
                removed += 1
        for key, holder in tuple(self.names.items()):
            if matches(key, owner(holder)):
                self._remove(key)
                removed += 1
        return removed

    def _remove(self, key: str) -> None:
        self._record("unregistered", key)
        del self.names[key]
        queue = self.queues.get(key)
        if queue:
            who = next(iter(queue))
            self._grant(key, who, queue.pop(who))

    def _grant(self, key: str, who: Owner, value: Any) -> None:
        self.names[key] = {"session": who[0], "process": who[1], "value": value}
        self.names[key].update(revision=self.revision, modified=self.revision)
        self._record("registered", key)

    def _set(self, key: str, value: Any) -> None:
        self.names[key] = dict(self.names[key], value=value, modified=self.revision)
        self._record("updated", key)

    def _record(self, event: str, key: str) -> None:
        change = {"revision": self.revision, "event": event, "key": key}
        self._changes.append(dict(change, registration=self.names[key]))
        if len(self._changes) > _CHANGES_KEPT:
            self._compacted = self._changes.pop(0)["revision"]
