"""The session that a program's names belong to.

It lives as long as a connection that this process keeps open: when the process is
killed, its kernel closes the connection, and the names are free at once. Beside that
a thread renews the session, so that it outlives a connection that breaks.
"""

from __future__ import annotations

import http.client
import os
import select
import threading
import time
import uuid
import weakref
from typing import Callable, Optional

from raregistry._answers import AlreadyRegistered, Error, Lost, OutcomeUnknown
from raregistry._answers import Registration, Unavailable, Value, to_bytes
from raregistry._answers import to_registration
from raregistry._asking import Members, Parameters, target

_SOON = 0.2  # after a renewal that nobody answered, or a connection that broke
_LOOKS = 100  # at names, with each renewal
_SESSIONS: weakref.WeakSet[Session] = weakref.WeakSet()


def _close_inherited() -> None:
    """A forked child would keep the names of its parent after that was killed."""
    for session in _SESSIONS:
        session.close_stream()


os.register_at_fork(after_in_child=_close_inherited)


class Session:
    def __init__(self, members: Members, lease: float) -> None:
        self.name = str(uuid.uuid4())
        self.ended = False
        self.adding = threading.Lock()  # sequences arrive in their order
        self._sequence = 0
        self._members = members
        self._lease = lease
        self._until = 0.0
        self._turn = 0
        self._stream: Optional[http.client.HTTPConnection] = None
        self._open_at = 0.0  # the next stream
        self._held: dict[int, Held] = {}
        self._looked = 0
        self._left: list[Parameters] = []  # names to be freed when somebody answers
        self._renew(opens=True)
        self._wake, self._woken = os.pipe()
        self._streams = threading.Event()
        _SESSIONS.add(self)
        threading.Thread(target=self._live, name="raregistry", daemon=True).start()
        # Else a program that is killed, or forks, right after its first `hold` would
        # leave the name taken for the lease.
        self._streams.wait(min(2.0, lease / 3))

    def alive(self) -> bool:
        """By this machine's clock, which a twentieth of the lease is left for."""
        return (
            not self.ended
            and time.monotonic() < self._until
            and not self._members.forked()
        )

    def next_sequence(self) -> int:
        self._sequence += 1
        return self._sequence

    def keep(self, held: Held) -> None:
        self._held[id(held)] = held

    def drop(self, held: Held) -> None:
        self._held.pop(id(held), None)

    def end(self) -> None:
        if self.ended or self._members.forked():
            return
        self.ended = True
        os.write(self._woken, b"x")
        try:
            self._members.ask("DELETE", f"sessions/{self.name}", {})
        except Error:
            pass  # its lease ends it

    def _renew(self, opens: bool = False) -> None:
        sent = time.monotonic()
        ttl: Parameters = {}
        if opens:
            ttl = {"ttl": f"{round(self._lease * 1000)}ms"}
        self._members.ask("PUT", f"sessions/{self.name}", ttl)
        self._until = sent + self._lease * 0.95

    def _live(self) -> None:
        due = time.monotonic()
        while not self.ended:
            now = time.monotonic()
            if self._stream is None and now >= self._open_at:
                self._open_stream()
            files = [self._wake]
            if self._stream is not None:
                files.append(self._stream.sock.fileno())
            next_turn = due if self._stream is not None else min(due, self._open_at)
            ready = select.select(files, [], [], max(0.0, next_turn - now))[0]
            if files[-1] in ready and self._stream is not None:
                self._read_stream()
            if time.monotonic() < due:
                continue
            try:
                self._renew()
                self._look()
                due = time.monotonic() + self._lease / 3
            except Lost:
                self.ended = True
            except Error:
                due = time.monotonic() + _SOON
        self.close_stream()
        os.close(self._wake)
        os.close(self._woken)

    def _open_stream(self) -> None:
        """Until there is one, the lease decides when the names are free."""
        self._turn += 1
        self._open_at = time.monotonic() + _SOON
        stream = self._members.connect(self._turn, self._lease / 3)
        try:
            where = target(f"sessions/{self.name}", {"hold": ""})
            stream.request("PUT", where, headers=self._members.headers(stream))
            if stream.getresponse().status == 200:
                self._stream = stream
                self._streams.set()
                return
        except (OSError, http.client.HTTPException):
            pass
        stream.close()

    def _read_stream(self) -> None:
        assert self._stream is not None
        try:
            if self._stream.sock.recv(4096):
                return  # a newline: the member is there
        except OSError:
            pass
        self.close_stream()

    def close_stream(self) -> None:
        if self._stream is not None:
            self._stream.close()
        self._stream = None

    def _look(self) -> None:
        """Nobody tells that a name was taken away: so many are looked at each time."""
        held = list(self._held.values())
        for _ in range(min(len(held), _LOOKS)):
            self._looked += 1
            held[self._looked % len(held)].check()
        while self._left:
            self.free(self._left.pop())

    def free(self, where: Parameters) -> None:
        """As soon as somebody answers: the session would keep the name."""
        try:
            self._members.ask("DELETE", "names", where)
        except Lost:
            pass
        except (Unavailable, OutcomeUnknown):
            if not self.ended:
                self._left.append(where)


class Held:
    """A name that this program has. It is false as soon as that is not certain, and
    before the session can end. If an operator takes the name away, it is false within
    half a lease: what must not happen twice checks the token."""

    def __init__(
        self,
        session: Session,
        members: Members,
        registry: str,
        registration: Optional[Registration],
        given: Callable[[], None],
    ) -> None:
        self._given = given  # back to the other threads of this program
        self._session = session
        self._members = members
        self._registry = registry
        self._registration = registration
        if registration is not None:
            session.keep(self)

    def __bool__(self) -> bool:
        return self._registration is not None and self._session.alive()

    def __enter__(self) -> Held:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()

    @property
    def token(self) -> int:
        """It grows with each holder: whoever gets an older one is late."""
        if self._registration is None:
            raise Lost("the name is not held")
        return self._registration.revision

    @property
    def key(self) -> str:
        return self._registration.key if self._registration is not None else ""

    def update(self, value: Value) -> None:
        """The new value of the name."""
        if not self:
            raise Lost("the name is not held any more")
        parameters = self._where()
        if isinstance(value, int):
            parameters["integer"] = ""
        before = self.token
        try:
            told = self._members.ask("PUT", "names", parameters, to_bytes(value))
        except AlreadyRegistered as taken:
            raise Lost("another program has the name", holder=taken.holder) from None
        self._registration = to_registration(told["key"], told["registration"])
        if self.token != before:  # it was gone, and this has made another one
            self.release()
            raise Lost("the name was taken away")

    def release(self) -> None:
        """The name is free. That it is gone already is no error."""
        self._given()
        self._session.drop(self)
        if self._registration is None or self._members.forked():
            return
        parameters = self._where()
        self._registration = None
        if self._session.ended:
            return
        self._session.free(parameters)

    def check(self) -> None:
        registration = self._registration
        if registration is None:
            return
        parameters = self._where()
        del parameters["session"]
        parameters["gone"] = ""  # that nobody has it is an answer
        told = self._members.ask("GET", "names", parameters)
        if registration.revision not in [
            one["revision"] for one in told["registrations"]
        ]:
            self._registration = None
            self._session.drop(self)

    def _where(self) -> Parameters:
        assert self._registration is not None
        return {
            "registry": self._registry,
            "key": self._registration.key,
            "session": self._session.name,
        }
