"""Requests, and what a response says about their outcome. This module does no I/O."""

from __future__ import annotations

import dataclasses
import json
from typing import NamedTuple, Optional, Union

from raregistry._answers import Error, Json, NoSpace, OutcomeUnknown, Unavailable
from raregistry._answers import Value, to_bytes, to_error
from raregistry._tasks import NEVER, Signal

Parameters = dict[str, Union[str, int]]
LARGE = 2048  # bytes; the progress of a smaller body is not tracked
_CALL_TIMEOUT_MAX = 60  # the limit of the nodes
_HOLDS_TOO_MUCH = (
    "this client holds too much of the node's memory",
    "too many long messages are under way",
)


class ClusterIds(NamedTuple):
    """The cluster ID and the founding ID. An ID of 0 matches anything."""

    cluster: int = 0
    founding: int = 0

    def matches(self, other: ClusterIds) -> bool:
        return all(a == b or not a or not b for a, b in zip(self, other))


@dataclasses.dataclass(frozen=True)
class Request:
    method: str
    path: str
    parameters: Parameters = dataclasses.field(default_factory=dict)
    body: bytes = b""
    # A field that a successful response has. None: the body need not be JSON.
    expects: Optional[str] = ""
    wait: float = 0  # the node may delay its response for so long
    overtime: float = 0  # a sent attempt may outlast the deadline by so long
    repeatable: bool = True
    has_receipt: bool = False  # so it can be repeated after the loss of its node
    stream: bool = False  # the connection stays open after the first line of the body
    events: bool = False  # a stream that only reads, and whose whole body matters
    page: bool = False  # the node chooses its size, so it times out only in silence
    # Later attempts get these parameters, if a node dies while it has the request.
    after_loss: Parameters = dataclasses.field(default_factory=dict)
    generation: Optional[int] = None  # of the cluster whose revision it names

    @property
    def writes(self) -> bool:
        return self.method not in ("GET", "HEAD") and not self.events

    @property
    def stale(self) -> bool:
        """Whether a node without a leader may serve the request."""
        return not self.parameters.keys().isdisjoint(("at_least", "max_age"))

    @property
    def holds(self) -> bool:
        """Whether the node may end a session when the request's connection closes."""
        return "hold" in self.parameters


# Every response to this request shows that the node is not frozen.
PROBE = Request("GET", "/readyz", expects=None)


@dataclasses.dataclass(frozen=True)
class Response:
    status: int
    body: bytes
    proxied: bool = False  # it has a header that only a proxy adds
    ids: ClusterIds = ClusterIds()


class Exchange:
    """One attempt of a request at one node. The network reports through its methods."""

    def __init__(self, node: int, request: Request, now: float, signal: Signal) -> None:
        self.node = node
        self.request = request
        self.started = now
        self.signal = signal
        self.expected = ClusterIds()  # a node of another cluster refuses the request
        self.refusals = 0  # of this request by another cluster, just before
        self.inconclusive = False  # only more attempts can show whose address this is
        self.sent = False
        self.result: Union[None, Response, Error] = None
        self.open = True  # false once the network has finished with it
        self.overdue = False
        self.unread = bytearray()  # of a stream of events
        # The progress of large bodies, in bytes.
        self.unacknowledged = len(request.body) if len(request.body) >= LARGE else 0
        self.received = 0
        self.missing = 0  # as far as the response has announced them
        # The machine collects the bytes here, and then notes the time.
        self.arrivals: dict[Exchange, int] = {}
        self.advanced = -NEVER
        self.response_began = NEVER

    @property
    def misdirected(self) -> bool:
        """Whether the response is from another cluster than the request expected."""
        result = self.result
        return isinstance(result, Response) and not self.expected.matches(result.ids)

    def on_sending(self) -> None:
        """From now on the request may reach the node."""
        self.sent = True

    def on_rejected(self) -> None:
        """The node has refused the connection without reading the request."""
        self.sent = False

    def on_acknowledged(self, left: int) -> None:
        """The peer has received the request, except for `left` bytes."""
        if left < self.unacknowledged:
            self._note_arrival(self.unacknowledged - left)
            self.unacknowledged = left

    def on_receiving(self, received: int, missing: int) -> None:
        """`received` bytes of the response's body have arrived in all."""
        if received > self.received and received + missing >= LARGE:
            self._note_arrival(received - self.received)
            self.received, self.missing = received, missing

    def _note_arrival(self, count: int) -> None:
        self.arrivals[self] = self.arrivals.get(self, 0) + count

    def on_response(self, response: Response) -> None:
        self.result = response
        if self.request.events:
            self.unread += response.body
        self.open = self.request.stream and response.status == 200
        self.signal.notify()

    def on_failure(self, error: Error) -> None:
        """The connection failed, before the response or in the stream after it."""
        self.open = False
        if self.result is None:
            self.result = error
        self.signal.notify()


@dataclasses.dataclass(frozen=True)
class Send:
    """An effect: start the exchange."""

    exchange: Exchange


@dataclasses.dataclass(frozen=True)
class Abort:
    """An effect: close the connection of the exchange.

    A node ends a session when its stream is closed in an orderly way, but not when the
    stream is reset. The connection is therefore reset unless `orderly` is set. A proxy
    may turn the reset into an orderly close.
    """

    exchange: Exchange
    orderly: bool = False


Effect = Union[Send, Abort]


@dataclasses.dataclass
class Reply:
    """The cluster's decision about a request: `fields` and `body`, or a `refusal`."""

    exchange: Exchange
    body: bytes = b""
    fields: Json = dataclasses.field(default_factory=dict)
    refusal: Optional[Error] = None
    # Another attempt of this write may have been applied, or may still be applied.
    doubtful: bool = False

    def accepted(self) -> Json:
        if self.refusal is not None:
            raise self.refusal
        return self.fields

    def refused(self, name: str, detail: Optional[str] = None) -> bool:
        error = self.refusal
        if error is None or error.name != name:
            return False
        return detail is None or error.detail == detail


def classify(exchange: Exchange, address: str) -> Union[Reply, Error]:
    """Returns the decision in a finished exchange, or the reason why it has none.

    The reason is `OutcomeUnknown` if the attempt may have changed something, and
    `Unavailable` otherwise.
    """
    request, result = exchange.request, exchange.result
    assert result is not None
    failure = OutcomeUnknown if request.writes and exchange.sent else Unavailable
    if isinstance(result, Error):
        if isinstance(result, Unavailable):
            return failure(f"{address}: {result}")
        return Reply(exchange, refusal=result)
    if request is PROBE or (result.status == 200 and request.expects is None):
        return Reply(exchange, result.body)
    fields = _parse(result.body)
    if result.status == 200:
        if fields is not None and (not request.expects or request.expects in fields):
            return Reply(exchange, result.body, fields)
    elif fields is not None and {"error", "detail", "title"} <= fields.keys():
        error = to_error(fields, str(request.parameters.get("key", "")))
        if isinstance(error, NoSpace) or not isinstance(
            error, (Unavailable, OutcomeUnknown)
        ):
            return Reply(exchange, refusal=error)
        if isinstance(error, OutcomeUnknown) or _may_be_repeated(request, result):
            doubt = failure(str(error), error.name, detail=error.detail)
            doubt.short_of = error.short_of
            return doubt
        return error
    # A gateway's own error page does not say whether the node received the request.
    return failure(foreign_page(result, address))


def foreign_page(response: Response, address: str) -> str:
    excerpt = response.body[:100].decode(errors="replace").strip()
    return (
        f"{address} sent a response that is not from RaRegistry:"
        f" HTTP status {response.status}, {excerpt}"
    )


def holds_too_much(error: Optional[Error]) -> bool:
    """Whether a node has refused this client in favor of clients that hold less."""
    return isinstance(error, Unavailable) and error.detail.endswith(_HOLDS_TOO_MUCH)


def not_named(response: Response, named: int) -> str:
    """Why a client that has named its cluster refuses the response."""
    stated = f"the cluster ID {response.ids.cluster:016x}"
    if not response.ids.cluster:
        stated = f"no cluster ID (HTTP status {response.status})"
    return f"it states {stated}, but RAREGISTRY_CLUSTER_ID is {named:016x}"


def other_cluster(
    exchange: Exchange, response: Response, address: str, named: int = 0
) -> Error:
    """Like `classify`, for a response from a cluster that the request was not for."""
    request = exchange.request
    # A gateway may have dropped the expected IDs from the request.
    refused = exchange.misdirected and response.status in (412, 503)
    harmless = refused and not _may_be_repeated(request, response)
    failure = OutcomeUnknown if request.writes and not harmless else Unavailable
    if named and response.ids.cluster != named:
        return failure(f"{address}: {not_named(response, named)}")
    advice = "check the endpoints, or restart this program to use that cluster"
    if response.ids.cluster == exchange.expected.cluster:
        advice = (
            "if the cluster was recreated or restored, calls resume after the old"
            " cluster has failed to respond for a lease; otherwise check the endpoints"
        )
    return failure(f"{address} belongs to another cluster: {advice}")


def _may_be_repeated(request: Request, response: Response) -> bool:
    """A proxy may have sent an idempotent request to another node first."""
    return response.proxied and request.method in ("PUT", "DELETE")


def _parse(body: bytes) -> Optional[Json]:
    try:
        fields = json.loads(body)
    except (ValueError, RecursionError):
        return None
    return fields if isinstance(fields, dict) else None


def duration(seconds: float) -> str:
    return f"{max(0, round(seconds * 1000))}ms"


def call_timeout(seconds: float) -> str:
    return duration(max(0.001, min(seconds, _CALL_TIMEOUT_MAX)))


def lookup_request(where: Parameters, wait: float = 0) -> Request:
    if wait:
        where = {**where, "wait": duration(wait)}
    return Request("GET", "/v1/names", where, expects="registrations", wait=wait)


def value_request(
    method: str, where: Parameters, value: Value, wait: float = 0
) -> Request:
    if isinstance(value, int):
        where = {**where, "integer": ""}
    return Request(method, "/v1/names", where, to_bytes(value), "registration", wait)
