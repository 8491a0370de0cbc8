"""One seeded run of several clients, and the rules that must hold in it.

    PYTHONPATH=net/python python3 net/python/testing/simulation.py FIRST_SEED COUNT
"""

from __future__ import annotations

import collections
import dataclasses
import math
import sys
from collections.abc import Sequence
from typing import Any, Callable, Optional

from cluster_model import ClusterModel
from raregistry import AlreadyRegistered, Change, LockTimeout, Lost, OutcomeUnknown
from raregistry import Unavailable, Value
from raregistry._holds import Hold
from raregistry._machine import Call, Machine
from raregistry._operations import Watch
from raregistry._requests import ClusterIds, Request
from raregistry._tasks import Done, Steps
from world import DELAY_MAX, LEASE, NODES, TIMEOUT, Client, World

_BUSY_SECONDS = 40.0
_FAR = 0.15
_CALM_SECONDS = DELAY_MAX + 6 * LEASE


class Violation(AssertionError):
    """The message starts with the name of the rule."""


@dataclasses.dataclass(frozen=True)
class Profile:
    fault_rate: float = 0
    # Outages, paused clients, stopped proxies, and removals and writes by others.
    disasters: bool = False
    frozen_node: bool = False
    plain_locks: bool = False  # no holds, timeouts, cancellations or updates
    # An address leads to another cluster, or the cluster is recreated, or both.
    other_clusters: bool = False
    far_node: bool = False
    wrong_address: bool = False  # from the start
    restarting_proxy: bool = False  # which all nodes notice


PROFILES = {
    "healthy": Profile(),
    "frozen node": Profile(frozen_node=True),
    "far node": Profile(frozen_node=True, far_node=True),
    "lossy": Profile(fault_rate=0.03),
    "disasters": Profile(fault_rate=0.01, disasters=True, frozen_node=True),
    "hostile": Profile(fault_rate=0.08, disasters=True, frozen_node=True),
    "other clusters": Profile(fault_rate=0.01, other_clusters=True),
    "wrong address": Profile(wrong_address=True),
    "restarting proxy": Profile(restarting_proxy=True),
}


@dataclasses.dataclass
class Use:
    """What the application knows about a name that it has acquired."""

    client: Client
    hold: Hold
    values: set[Value]  # the last confirmed value, and later ones in doubt
    was_false: bool = False
    awaits_loss: bool = False
    false_since: float = math.inf  # while it awaits the loss


class Simulation:
    """If `rule` is given, the run checks only the rules whose names start with it."""

    def __init__(self, seed: int, profile: Profile, rule: str = "") -> None:
        self._rule = rule
        self._seed = seed
        self.world = World(seed)
        self.profile = profile
        self.random = self.world.random
        self.clients = [Client(self.world, f"client{n}") for n in range(2)]
        named = self.world.cluster.ids.cluster if seed % 3 else 0
        self.clients.append(Client(self.world, "client2", cluster_id=named))
        if profile.far_node:
            self.world.distance[1] = _FAR
        self.clients[1].proxied = True
        self.world.notices_proxies = [
            profile.restarting_proxy or self.random.random() < 0.5 for _ in range(NODES)
        ]
        self.seen: collections.Counter[str] = collections.Counter()
        self._reliable = not (
            profile.fault_rate or profile.disasters or profile.wrong_address
        )
        self._busy = True
        self._old_leases_end = 0.0  # after the cluster was recreated
        self._uses: dict[Hold, Use] = {}
        self._requests: dict[Hold, tuple[Client, Call]] = {}
        self._tokens: dict[tuple[str, int], Hold] = {}
        self._released: dict[tuple[Client, str, int], float] = {}
        self._removed: set[tuple[str, int]] = set()
        self._additions: list[tuple[int, ...]] = []  # how often each may have counted
        self._view: dict[str, tuple[int, Value]] = {}

    def run(self) -> None:
        world = self.world
        world.fault_rate = self.profile.fault_rate
        if self.profile.wrong_address:
            self._misconfigure()
        self._watch(self.clients[0], Watch({"registry": "r", "prefix": ""}))
        for client in self.clients:
            for _ in range(3):
                self._later(1, self._acquire, client)
            self._later(3, self._add, client)
        self._later(10, self._disturb)
        if self.profile.other_clusters:
            self._later(10, self._change_clusters)
        world.run(_BUSY_SECONDS, self._check_holders)
        self._busy, world.fault_rate = False, 0
        world.run(_CALM_SECONDS, self._check_holders)
        for hold in tuple(self._requests):
            self._cancel(hold)
        world.run(3 * LEASE, self._check_holders)
        self._check_calm()
        self._uses.clear()
        for client in self.clients:
            client.do(lambda: client.machine.close(TIMEOUT, lambda *_: None))
        world.run(0.5)
        self._require(not world.cluster.sessions, "leak", "sessions after close")
        for client in self.clients:
            self._require(client.machine.idle and not client.links, "leak", "not idle")

    # The application.

    def _later(self, seconds: float, action: Callable[..., None], *words: Any) -> None:
        time = self.world.now + self.random.random() * seconds
        self.world.at(time, lambda: action(*words) if self._busy else None)

    def _call(
        self, client: Client, begin: Callable[[Machine], Steps[Any]], done: Done
    ) -> Call:
        def finished(result: Any, error: Optional[Exception]) -> None:
            self.seen[type(error).__name__] += 1
            self._require("not understood" not in str(error), "crash", error)
            if self._reliable and self._busy:
                expected = error is None or isinstance(error, AlreadyRegistered)
                self._require(expected, "needless failure", error)
            self.world.at(self.world.now, lambda: done(result, error))

        call = Call(begin, finished)
        client.do(lambda: client.machine.start(call))
        return call

    def _acquire(self, client: Client) -> None:
        choose, plain = self.random.choice, self.profile.plain_locks
        wait = math.inf if plain else choose((None, None, 0, 0.5, 5, math.inf))
        again = wait is None and choose((False, True))
        key = choose("ab" if plain else "aaabbcde")
        patient, began = again and choose((False, True)), self.world.now
        hold = Hold("r", "unique", key, "first", wait, again, patient)
        hold.owners = (object(),)  # each has its own thread
        hold.in_block = True

        def done(_: None, error: Optional[Exception]) -> None:
            if self._requests.pop(hold, None) is None:
                return
            if self._reliable:
                late = self.world.now - began - (wait or 0)
                self._require(late < 0.8 * TIMEOUT, "slow", late)
            if error is None:
                self._uses[hold] = use = Use(client, hold, {"first"})
                if not plain and choose((False, True)):
                    self._await_loss(use)
                return self._later(choose((0.05, 1, 8)), self._work, hold)
            outage = isinstance(error, (Unavailable, OutcomeUnknown))
            self._require(not (patient and outage), "gave up", error)
            if isinstance(error, AlreadyRegistered):
                self._check_refusal(client, hold, error, began)
            self._later(1, self._acquire, client)

        call = self._call(client, lambda machine: machine.holds.acquire(hold), done)
        self._requests[hold] = (client, call)
        if not plain and self.random.random() < 0.25:
            self._later(choose((0.03, 0.1, 3)), self._cancel, hold)

    def _cancel(self, hold: Hold) -> None:
        if hold in self._requests:
            self.seen["cancellation"] += 1
            client, call = self._requests.pop(hold)
            client.do(lambda: client.machine.cancel(call))
            client.do(lambda: client.machine.holds.end(hold))
            self._later(0.01, self._acquire, client)

    def _await_loss(self, use: Use) -> None:
        """Waits for the loss, then for the name to return, and so on."""
        hold = use.hold

        def wait(machine: Machine) -> Steps[None]:
            use.awaits_loss, use.false_since = True, math.inf
            yield from machine.holds.await_loss(hold, math.inf)
            use.awaits_loss = False
            self._require(not hold.valid(self.world.now), "needless event", hold.key)
            self._require(hold.ended or not hold.is_lock, "kept lost lock", hold.key)
            self.seen["loss event"] += hold in self._uses
            if not hold.ended:
                yield from machine.holds.await_held(hold, math.inf)

        def done(_: None, error: Optional[Exception]) -> None:
            if isinstance(error, Violation):
                raise error
            if error is None and not hold.ended:
                self.seen["held again"] += 1
                self._await_loss(use)

        def start() -> None:
            machine = use.client.machine
            machine.scheduler.spawn(wait(machine), done)

        use.client.do(start)

    def _lock_again(self, use: Use) -> None:
        """The thread that holds a name asks for the same name as a lock."""
        client, errors = use.client, []
        if self.world.now < client.paused_until or not use.hold.valid(self.world.now):
            return
        inner = Hold("r", "unique", use.hold.key, "", self.random.choice((5, math.inf)))
        inner.owners = use.hold.owners
        call = Call(lambda m: m.holds.acquire(inner), lambda _, e: errors.append(e))
        client.do(lambda: client.machine.start(call))
        refused = [type(error) for error in errors] == [AlreadyRegistered]
        self._require(refused, "deadlock", errors)
        client.do(lambda: client.machine.cancel(call))
        self.seen["nested lock"] += 1

    def _release(self, use: Use) -> None:
        client, hold = use.client, use.hold
        place = (hold.key, hold.token)
        del self._uses[hold]
        self._released[client, hold.key, hold.token] = self.world.now
        intact = self.world.now >= client.paused_until and hold.valid(self.world.now)
        cluster = self.world.cluster

        def done(*_: object) -> None:
            if intact and hold.lost and cluster is self.world.cluster:
                self._require(place in self._removed, "needless loss", place)
                self.seen["loss at release"] += 1

        self._call(client, lambda machine: machine.holds.release(hold), done)

    def _work(self, hold: Hold) -> None:
        use = self._uses[hold]
        client = use.client
        if not self.profile.plain_locks and self.random.random() < 0.1:
            self._lock_again(use)
        if self.profile.plain_locks or self.random.random() < 0.6:
            self._release(use)
            return self._later(self.random.choice((0, 1)), self._acquire, client)
        values: tuple[Value, ...] = ("", "second", self.random.randrange(100))
        value = self.random.choice(values)

        def done(_: None, error: Optional[Exception]) -> None:
            if error is None:
                use.values = {value}
            elif isinstance(error, (OutcomeUnknown, Lost)):
                use.values.add(value)
            self._later(2, self._work, hold)

        self._call(client, lambda machine: machine.holds.update(hold, value), done)

    def _add(self, client: Client) -> None:
        """Each addition has its own decimal digit, which shows how often it counted."""
        digit = len(self._additions)
        self._additions.append((0, 1))
        request = Request("POST", "/v1/names", {"key": "n", "add": 10**digit})

        def done(_: object, error: Optional[Exception]) -> None:
            if not isinstance(error, OutcomeUnknown):
                self._additions[digit] = (0,) if error else (1,)
            self._later(6, self._add, client)

        self._call(client, lambda machine: machine.counters.change(request), done)

    def _watch(self, client: Client, watch: Watch) -> None:
        def done(changes: Sequence[Change], error: Optional[Exception]) -> None:
            if isinstance(error, Unavailable) and error.name == "closed":
                return
            self._require(error is None, "watch", error)
            for change in changes:
                one = change.registration
                known = self._view.pop(one.key, (None, None))[0]
                fits = known == (None if change.event == "registered" else one.revision)
                self._require(fits, "watch", change)
                if change.event != "unregistered":
                    self._view[one.key] = (one.revision, one.value)
            self._watch(client, watch)

        self._call(client, lambda machine: watch.next_changes(machine.nodes), done)

    def _disturb(self) -> None:
        world, client = self.world, self.random.choice(self.clients)
        until = world.now + self.random.uniform(0.2, 2) * LEASE
        kind = self.random.randrange(6) if self.profile.disasters else 0
        if self.profile.restarting_proxy:
            world.close_connections(self.clients[1])
        elif kind == 0 and self.profile.frozen_node:
            # The next freeze begins only after the clients have recovered.
            if world.now > max(world.frozen_until) + TIMEOUT:
                world.frozen_until[self.random.randrange(NODES)] = until
        elif kind == 1:
            world.outage_until = until
        elif kind == 2:
            client.paused_until = max(client.paused_until, until)
        elif kind == 3:
            world.close_connections(client)
        elif kind == 4 and world.cluster.names:
            key = self.random.choice(sorted(world.cluster.names))
            self._removed.add((key, world.cluster.names[key]["revision"]))
            world.cluster.force_out(key)
            if self.random.random() < 0.3:
                world.cluster.unreadable.add(key)
        elif kind == 5:
            for key in tuple(world.cluster.names):
                world.cluster.rewrite(key)
        self._later(8, self._disturb)

    def _misconfigure(self) -> None:
        """At the start, the right cluster may have an election or a frozen node.
        Later, only the wrong cluster responds for a while."""
        world, choose = self.world, self.random.choice
        wrong, *right = self.random.sample(range(NODES), NODES)
        world.foreign[wrong] = ClusterModel(ClusterIds(choose((1, 1, 2)), 99))
        world.outage_until = choose((0, TIMEOUT / 4))
        world.frozen_until[right[0]] = choose((0, LEASE))

        def freeze() -> None:
            for node in right:
                world.frozen_until[node] = world.now + 2 * LEASE

        world.at(3 * LEASE, freeze)

    def _change_clusters(self) -> None:
        world = self.world
        # Lost probes could make the other cluster win the vote.
        if not all(one.machine.nodes.cluster.ids.founding for one in self.clients):
            return self._later(1, self._change_clusters)
        kind = ("foreign", "same token", "recreated", "both")[self._seed % 4]
        self.seen[kind] += 1
        if kind != "recreated":
            ids = ClusterIds(1 if kind == "same token" else 2, 99)
            node = self.random.randrange(NODES)
            world.foreign[node] = ClusterModel(ids)
            for client in self.clients:
                world.close_connections(client)
        if kind in ("recreated", "both"):
            world.recreate(self.clients)
            self._old_leases_end = world.outage_until
            world.at(self._old_leases_end, self._tokens.clear)

    # The rules.

    def _require(self, condition: object, rule: str, evidence: object) -> None:
        if not condition and rule.startswith(self._rule):
            raise Violation(f"{rule}: {evidence!r} at {self.world.now:.3f} s")

    def _check_holders(self) -> None:
        names, now = self.world.cluster.names, self.world.now
        for foreign in self.world.foreign.values():
            self._require(foreign.revision == 1, "foreign write", foreign.sessions)
        if now < self._old_leases_end:
            return
        for hold, use in self._uses.items():
            if not hold.valid(now):
                self._require(not self._reliable, "needless loss", hold.key)
                self.seen["loss"] += not use.was_false
                use.was_false = True
                if use.awaits_loss:
                    use.false_since = min(use.false_since, now)
                    due = max(use.false_since, use.client.paused_until)
                    self._require(now <= due, "late event", hold.key)
                continue
            use.false_since = math.inf
            self._require(not (hold.is_lock and use.was_false), "revived", hold.key)
            place = (hold.key, hold.token)
            first = self._tokens.setdefault(place, hold)
            self._require(first is hold, "repeated token", place)
            current = names.get(hold.key, {}).get("revision")
            if current != hold.token and place not in self._removed:
                self._require(False, "true without the name", (place, current))

    def _check_refusal(
        self, client: Client, hold: Hold, error: AlreadyRegistered, began: float
    ) -> None:
        if isinstance(error, LockTimeout):
            return
        self._require(not hold.is_lock, "refused instead of queued", error)
        self._require(error.holder, "no holder", error)
        assert error.holder is not None
        released = self._released.get((client, hold.key, error.holder.revision))
        if self._reliable and released is not None:
            self._require(released > began, "refused by a released name", error.holder)

    def _check_calm(self) -> None:
        """Long after the last fault, the cluster has what the clients think it has."""
        cluster = self.world.cluster
        for client in self.clients:
            warns = client.warnings[len(self.world.foreign) :]
            self._require(not warns, "needless warning", client.warnings)
        # The watch keeps this client busy, and an idle client does not search.
        current = self.clients[0].machine.nodes.current
        self._require(not self.world.distance[current], "stays far", current)
        valid = [hold for hold in self._uses if hold.valid(self.world.now)]
        for hold in valid:
            place = (hold.key, hold.token)
            self._require(place not in self._removed, "unnoticed removal", place)
        held = {hold.key: hold for hold in valid}
        tokens = {key: one["revision"] for key, one in cluster.names.items()}
        expected = {key: hold.token for key, hold in held.items()}
        self._require(tokens == expected, "orphaned name", (tokens, expected))
        self._require(not any(cluster.queues.values()), "orphaned position", tokens)
        for hold, use in self._uses.items():
            if held.get(hold.key) is hold:
                value = cluster.names[hold.key]["value"]
                self._require(value in use.values, "value", (value, use.values))
                self.seen["recovery"] += use.was_false
            elif hold.register_again and hold.token:
                taken = isinstance(hold.error, AlreadyRegistered)
                self._require(taken, "not registered again", hold.error)
        state = {key: (n["revision"], n["value"]) for key, n in cluster.names.items()}
        self._require(self._view == state, "watch", (self._view, state))
        for digit, allowed in enumerate(self._additions):
            count = cluster.counter // 10**digit % 10
            self._require(count in allowed, "addition", (digit, count, allowed))


def sweep(seeds: range) -> collections.Counter[str]:
    """Runs each seed with each profile. Returns what the runs contained."""
    seen: collections.Counter[str] = collections.Counter()
    for seed in seeds:
        for name, profile in PROFILES.items():
            simulation = Simulation(seed, profile)
            try:
                simulation.run()
            except Exception as error:
                raise Violation(f"seed {seed}, {name}: {error}") from error
            seen.update(simulation.seen, runs=1, requests=simulation.world.requests)
    return seen


if __name__ == "__main__":
    first, count = map(int, sys.argv[1:])
    print(dict(sweep(range(first, first + count))))
