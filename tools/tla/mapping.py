"""Maps the lines of `simulate --raft_steps_out` to the actions of Trace.tla.

This module only names the actions that would explain each step. TLC decides whether
the specification allows them, so nothing here may repair or skip an illegal step.
"""

import dataclasses
import json
from typing import Any, Iterable, Optional

Json = dict[str, Any]

FORMAT = "raregistry-raft-steps"
VERSION = 1
# The specification's logs begin with one more entry; see FirstLog in Trace.tla.
SHIFT = 1
NOBODY = "nobody"
# These faults let a node take part with a disk that it has not written. After
# ReplaceDisk, a node must not take part at all, which is like being down.
UNCOVERED_FAULTS = ("WipeDisk", "CloneNode", "LoseCluster")
INVARIANTS = (
    "LogInv",
    "MoreThanOneLeaderInv",
    "ElectionSafetyInv",
    "QuorumLogInv",
    "LeaderCompletenessInv",
)


class BadSteps(Exception):
    """The input is not a file of Raft steps that this module can read."""


class NotCovered(Exception):
    """The run does something for which the mapping has no action."""


@dataclasses.dataclass
class Trace:
    """The actions for a run, or for its beginning."""

    voters: list[str] = dataclasses.field(default_factory=list)
    actions: list[Json] = dataclasses.field(default_factory=list)
    last_step: int = 0
    # The first step that has no actions, and the reason.
    uncovered: Optional[tuple[int, str]] = None
    # The simulator's own rules that the run has violated.
    violated: list[str] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Node:
    """What the mapping remembers about one process of a node."""

    name: str
    state: Json
    # For each write under way, the acknowledgment that a leader then gives itself.
    writes: dict[int, Optional[Json]] = dataclasses.field(default_factory=dict)
    # The messages of the current turn that `make_ahead` has produced.
    made: list[Json] = dataclasses.field(default_factory=list)
    has_unsent: bool = False
    # The specification still has the vote requests with which this term began.
    has_vote_requests: bool = False

    @property
    def leads(self) -> bool:
        return bool(self.state["role"] == "leader")


def read_steps(text: Iterable[str]) -> list[Json]:
    lines = []
    for number, line in enumerate(text, 1):
        try:
            lines.append(json.loads(line))
        except ValueError as error:
            raise BadSteps(f"line {number} is not JSON") from error
    if not lines or not isinstance(lines[0], dict) or lines[0].get("format") != FORMAT:
        raise BadSteps("it was not written by simulate --raft_steps_out")
    if (version := lines[0].get("version")) != VERSION:
        raise BadSteps(f"it has version {version}, and this tool reads {VERSION}")
    return lines


def spec_message(message: Json) -> Optional[Json]:
    """Returns the message in the specification's form, or None if it is not mapped.

    Refusals are not mapped, because a node may refuse more than the specification does.
    """
    kind = message["type"]
    if message.get("pre_vote"):
        return None
    head = {"msource": message["from"], "mdest": message["to"]}
    head["mterm"] = message["term"]
    if kind == "VoteRequest":
        return head | {
            "mtype": "RequestVoteRequest",
            "mlastLogIndex": message["last_index"] + SHIFT,
            "mlastLogTerm": message["last_term"],
        }
    if kind == "VoteReply" and message["granted"]:
        return head | {"mtype": "RequestVoteResponse", "mvoteGranted": True}
    if kind == "AppendReply" and message["accepted"]:
        return head | {
            "mtype": "AppendEntriesResponse",
            "msubtype": "app",
            "msuccess": True,
            "mmatchIndex": message["match"] + SHIFT,
        }
    if kind == "AppendRequest":
        end = message["prev_index"] + len(message["entries"])
        return head | {
            "mtype": "AppendEntriesRequest",
            "msubtype": "app",
            "mprevLogIndex": message["prev_index"] + SHIFT,
            "mprevLogTerm": message["prev_term"],
            "mentries": [
                {"term": term, "type": "value", "value": {"val": 0}}
                for term in message["entries"]
            ],
            # The specification's sender applies this bound, and our receiver does.
            "mcommitIndex": min(message["commit"], end) + SHIFT,
        }
    if kind == "Heartbeat":
        return head | {
            "mtype": "AppendEntriesRequest",
            "msubtype": "heartbeat",
            "mprevLogIndex": 0,
            "mprevLogTerm": 0,
            "mentries": [],
            "mcommitIndex": message["commit"] + SHIFT,
        }
    return None


def without_committed(message: Json, commit: int) -> Json:
    """Removes the entries up to `commit` from an append that also has later entries.

    The specification's follower ignores such an append, and ours takes the later
    entries. Trace.tla checks that the leader could have sent the shorter append.
    """
    if message["type"] != "AppendRequest":
        return message
    known = commit - message["prev_index"]
    if not 0 < known < len(message["entries"]):
        return message
    return message | {
        "prev_index": commit,
        "prev_term": message["entries"][known - 1],
        "entries": message["entries"][known:],
    }


def spec_state(state: Json) -> Json:
    """Returns the record that StateOf in Trace.tla must give.

    Only a leader's role is compared. A candidate that begins a pre-vote may still win
    its election, so it remains a candidate in the specification.
    """
    return {
        "leads": state["role"] == "leader",
        "term": state["term"],
        "vote": state["vote"] or NOBODY,
        "commit": state["commit"] + SHIFT,
        "last_index": state["last_index"] + SHIFT,
        "last_term": state["last_term"],
    }


class Mapper:
    def __init__(self, lines: list[Json]) -> None:
        self.lines = lines
        self.position = 0
        self.step = 0
        self.trace = Trace(last_step=lines[-1].get("step", 0))
        self.nodes: dict[str, Node] = {}
        # The `copies` of the latest Transmit of each message.
        self.copies: dict[str, list[Json]] = {}
        self.lying_disks = bool(lines[0]["lying_disks"])
        # The victims of DamageDisk. The page cache can hide corruption from a restart,
        # so a node remains in this set.
        self.corrupt: set[str] = set()

    def run(self) -> Trace:
        try:
            for self.position, line in enumerate(self.lines[1:], 1):
                self.step = line["step"]
                self.require_covered(line)
                self.map_line(line)
            if self.lines[-1]["type"] != "end":
                self.step += 1
                raise NotCovered("the run has crashed, or the file is incomplete")
        except NotCovered as reason:
            self.trace.uncovered = (self.step, str(reason))
        self.trace.violated = sorted(set(self.lines[-1].get("violated", [])))
        if self.trace.actions:
            self.step = self.trace.actions[-1]["step"]
            # The time for LogMatchingInv is quadratic in the length of the log.
            self.check_invariants(INVARIANTS + ("LogMatchingInv",))
        elif self.trace.uncovered is None:
            self.trace.uncovered = (self.step, "no member has started")
        return self.trace

    def require_covered(self, line: Json) -> None:
        if line["type"] == "fault" and line["name"] in UNCOVERED_FAULTS:
            raise NotCovered(f"the fault {line['name']} begins")
        if line["type"] not in ("start", "step"):
            return
        name, voters = line["node"], self.trace.voters
        members = line.get("members")
        if members and members["voters"]:
            if not voters:
                voters += members["voters"]
            if members != {"voters": voters, "learners": []}:
                raise NotCovered("the membership changes")
        has_data = "state" in line and line["state"]["term"] > 0
        received = line.get("receive")
        if name not in voters and (has_data or received):
            raise NotCovered(f"{name} is not an initial member")
        if received and received["from"] not in voters:
            raise NotCovered(f"{received['from']} is not an initial member")
        if has_data and name not in self.nodes:
            raise NotCovered(f"{name} begins with existing data")
        if received and received["type"] == "SnapshotRequest":
            raise NotCovered(f"{name} receives a snapshot")
        if "persist" in line and line["persist"]["base"] > 0:
            raise NotCovered(f"a snapshot replaces the Raft log of {name}")

    def map_line(self, line: Json) -> None:
        if line["type"] == "fault" and line["name"] == "DamageDisk":
            if victim := line.get("victim"):
                self.corrupt.add(victim)
        elif line["type"] == "start" and line["node"] in self.trace.voters:
            self.map_start(line)
        elif line["type"] == "step" and line["node"] in self.trace.voters:
            self.map_step(self.nodes[line["node"]], line)

    def emit(self, action: str, node: Optional[Node] = None, **fields: Any) -> Json:
        record = {"action": action, "step": self.step} | fields
        if node:
            record["i"] = node.name
        self.trace.actions.append(record)
        return record

    def check_invariants(self, names: tuple[str, ...] = INVARIANTS) -> None:
        for name in names:
            self.emit("CheckInvariant", name=name)

    def map_start(self, line: Json) -> None:
        restarts = line["node"] in self.nodes
        node = self.nodes[line["node"]] = Node(line["node"], line["state"])
        state = spec_state(node.state)
        if restarts:
            found = {key: state[key] for key in ("term", "vote", "commit")}
            found |= {"base": line["base"] + SHIFT, "terms": line["entries"]}
            may_lie = self.lying_disks or node.name in self.corrupt
            self.emit("Recover", node, disks_may_lie=may_lie, **found)
            self.emit("Restart", node)
            self.check_invariants()
        self.emit("CheckState", node, state=state)

    def map_step(self, node: Node, line: Json) -> None:
        old, led = node.state, node.leads
        new = node.state = line.get("state", old)
        received = None if line.get("ignored") else line.get("receive")
        if old["role"] == "candidate":
            self.make_ahead(node, old["term"], only="VoteRequest")
        if led and (not node.leads or new["term"] != old["term"]):
            self.make_ahead(node, old["term"])
            self.emit("StepDownToFollower", node)
            led = False
        if new["term"] > old["term"]:
            self.begin_term(node, received)
        if received and self.is_handled(node, received):
            self.receive(node, received, old["commit"])
        if "persisted" in line:
            self.sync(node, line["persisted"])
        if node.leads:
            if not led:
                self.become_leader(node)
            for _ in range(new["last_index"] - old["last_index"]):
                self.emit("ClientRequest", node)
            if new["commit"] > old["commit"]:
                self.emit("AdvanceCommitIndex", node)
        if "state" in line or received:
            self.emit("CheckState", node, state=spec_state(new))
        if "persist" in line:
            self.write(node, line["persist"])
        for message in line.get("send", []):
            if message not in node.made:
                self.make(node, message)
            self.transmit(node, message)
        if line.get("ends_turn"):
            node.made = []
            # A message only outlasts its turn while it waits for a write.
            if node.has_unsent and not node.writes:
                self.emit("DropUnsent", node)
                node.has_unsent = node.has_vote_requests = False

    def make_ahead(self, node: Node, term: int, only: str = "") -> None:
        """Produces the messages of this turn, or only those of one type.

        They leave when the turn ends, even if the leader is deposed before then, or if
        the candidate gets the vote that it asks for.
        """
        for position in range(self.position, len(self.lines)):
            line = self.lines[position]
            if line.get("node") != node.name:
                continue
            for message in line.get("send", []):
                wanted = message["term"] == term and only in ("", message["type"])
                if wanted and message not in node.made:
                    self.make(node, message)
                    node.made.append(message)
            if line["type"] != "step" or line.get("ends_turn"):
                break

    def begin_term(self, node: Node, received: Optional[Json]) -> None:
        if node.state["role"] in ("candidate", "leader"):
            self.emit("Timeout", node)
            for voter in self.trace.voters:
                if voter != node.name:
                    self.emit("RequestVote", node, j=voter)
            node.has_unsent = node.has_vote_requests = True
        elif received:
            self.emit("UpdateTerm", node, j=received["from"], term=received["term"])

    def is_handled(self, node: Node, message: Json) -> bool:
        """Whether the specification receives the message. If not, it was lost.

        A node that acts on a lost message fails its next CheckState or Transmit.
        """
        if message["term"] != node.state["term"]:
            return False
        if message["type"] == "VoteRequest":
            return bool(node.state["vote"] == message["from"])
        return node.leads or message["type"] != "AppendReply"

    def receive(self, node: Node, message: Json, commit: int = 0) -> None:
        copy = spec_message(without_committed(message, commit))
        if copy is None:
            return
        # If nobody has sent the message, TLC does not find it in the network.
        self.copies.get(json.dumps(message, sort_keys=True), []).append(copy)
        self.emit("Receive", node, m=copy)
        node.has_unsent |= copy["mtype"].endswith("Request")

    def make(self, node: Node, message: Json) -> None:
        """Produces a leader's request, or a vote request that a candidate repeats.

        Other messages have been produced earlier.
        """
        if message["type"] == "VoteRequest":
            if not message.get("pre_vote") and not node.has_vote_requests:
                self.emit("RequestVote", node, j=message["to"])
                node.has_unsent = True
        elif message["type"] == "Heartbeat":
            self.emit("Heartbeat", node, j=message["to"])
            node.has_unsent = True
        elif message["type"] == "AppendRequest":
            first = message["prev_index"] + SHIFT + 1
            entries = [first, first + len(message["entries"])]
            self.emit("AppendEntries", node, j=message["to"], range=entries)
            node.has_unsent = True

    def transmit(self, node: Node, message: Json) -> None:
        if sent := spec_message(message):
            action = self.emit("Transmit", node, m=sent, copies=[])
            self.copies[json.dumps(message, sort_keys=True)] = action["copies"]

    def to_self(self, node: Node, **fields: Any) -> Json:
        """The specification counts a node's own vote and entries by messages."""
        node.has_unsent = True
        return {"from": node.name, "to": node.name, "term": node.state["term"]} | fields

    def become_leader(self, node: Node) -> None:
        vote = self.to_self(node, type="VoteReply", granted=True)
        self.emit("RequestVote", node, j=node.name)
        self.transmit(node, vote)
        self.receive(node, vote)
        self.emit("BecomeLeader", node)
        self.check_invariants()

    def write(self, node: Node, persist: Json) -> None:
        cut = persist["truncate_from"]
        image = {"term": persist["term"], "vote": persist["vote"] or NOBODY}
        image |= {"from": cut + SHIFT if cut else 0, "terms": persist["entries"]}
        self.emit("Write", node, **image)
        ack = None
        if node.leads:
            self.emit("AppendEntriesToSelf", node)
            last = node.state["last_index"]
            ack = self.to_self(node, type="AppendReply", accepted=True, match=last)
        node.writes[persist["token"]] = ack

    def sync(self, node: Node, token: int) -> None:
        acks = [node.writes.pop(done) for done in list(node.writes) if done <= token]
        self.emit("Sync", node, count=len(acks))
        if acks and acks[-1] and self.is_handled(node, acks[-1]):
            self.transmit(node, acks[-1])
            self.receive(node, acks[-1])


def map_steps(lines: list[Json]) -> Trace:
    try:
        return Mapper(lines).run()
    except (KeyError, TypeError, AttributeError) as error:
        raise BadSteps(f"a line lacks a field, or is misplaced ({error})") from error
