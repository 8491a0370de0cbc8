"""Judges the events of a run. It performs no I/O and reads no clock.

All events are in one sequence, and only their order matters. A client reports a grant
after it happened and announces a check before it begins, so a delay can hide a
violation but cannot create one.

An attempt is one call for a lock. Its name, CLIENT/NUMBER, is also the lock's value.

Events from clients:
    granted ATTEMPT KEY TOKEN   the call has returned the lock
    check ATTEMPT               the client is about to check its lock
    valid ATTEMPT               that check has returned true
    done ATTEMPT                the client has released the lock or given up the call
Events from the test:
    killed CLIENT, frozen CLIENT, thawed CLIENT
    fault ..., healed ...       a fault of a node or of the network begins; it has ended
    probe, expired              a session is about to be opened and never renewed; the
                                cluster has ended it
    look                        a linearizable read is about to be sent
    seen ATTEMPT KEY TOKEN      that read has found this holder
    free KEY                    that read has found no holder
    note ...                    is ignored
"""

import collections
import dataclasses

# A lease can last 2.25 times its length while leaders change
# (docs/reference/registryctl.md).
LEASES_ALLOWED = 3

TWO_HOLDERS = "two holders"
REPEATED_TOKEN = "repeated token"
STUCK_LOCK = "stuck lock"


@dataclasses.dataclass(frozen=True)
class Violation:
    condition: str
    key: str
    text: str


@dataclasses.dataclass(frozen=True)
class Grant:
    attempt: str
    key: str
    token: int


def client_of(attempt: str) -> str:
    return attempt.partition("/")[0]


class LeaseClock:
    """Measures time in leases that the cluster itself has let expire.

    On an overloaded machine this clock slows down together with the cluster.
    """

    def __init__(self) -> None:
        self._faults = 0
        self._probe = 0
        self._probe_is_calm = False
        self._calm_probes: list[int] = []
        # A whole lease has passed since each event before this position.
        self.one_lease_ago = 0

    def on_fault(self, change: int) -> None:
        """A fault can delay a release, or a renewal that then extends a lease."""
        self._faults += change
        self._probe_is_calm = False
        self._calm_probes.clear()

    def on_probe(self, position: int) -> None:
        self._probe = position
        self._probe_is_calm = self._faults == 0

    def on_expired(self) -> None:
        self.one_lease_ago = self._probe
        if self._probe_is_calm:
            self._calm_probes.append(self._probe)

    def overdue_before(self) -> int:
        """LEASES_ALLOWED leases without a fault have passed since this position."""
        if len(self._calm_probes) < LEASES_ALLOWED:
            return 0
        return self._calm_probes[-LEASES_ALLOWED]


class Checker:
    def __init__(self) -> None:
        self.violations: list[Violation] = []
        # By client: the attempts with at least one check that returned true.
        self.turns: collections.Counter[str] = collections.Counter()
        self.valid_checks = 0
        self.holders: dict[str, str] = {}  # by key, the client last known to hold it
        # Keys that should be free by now. A further fault could end the session that
        # has leaked one, and so hide that it is stuck.
        self.suspects: set[str] = set()
        # By key, the position of the last read that found it free.
        self.free_at: dict[str, int] = {}
        self.position = 0
        self._clock = LeaseClock()
        self._look = 0
        self._overdue_before = 0
        self._owners: dict[tuple[str, int], str] = {}
        self._highest: dict[str, Grant] = {}
        self._grants: dict[str, Grant] = {}
        self._highest_at_check: dict[str, Grant] = {}
        self._counted: set[str] = set()
        self._done: dict[str, int] = {}
        self._stopped: dict[str, int] = {}
        self._thawed: dict[str, int] = {}

    def add(self, event: str) -> None:
        """Raises ValueError for a line that is not an event."""
        self.position += 1
        match event.split():
            case ["granted", attempt, key, token]:
                self._grants[attempt] = Grant(attempt, key, int(token))
                self._on_grant(self._grants[attempt])
            case ["check", attempt] if attempt in self._grants:
                key = self._grants[attempt].key
                self._highest_at_check[attempt] = self._highest[key]
            case ["valid", attempt] if attempt in self._highest_at_check:
                self._on_valid(attempt)
            case ["done", attempt]:
                self._done[attempt] = self.position
            case ["killed" | "frozen", client]:
                self._stopped.setdefault(client, self.position)
            case ["thawed", client] if client in self._stopped:
                del self._stopped[client]
                self._thawed[client] = self.position
            case ["fault", *_]:
                self._clock.on_fault(+1)
            case ["healed", *_]:
                self._clock.on_fault(-1)
            case ["probe"]:
                self._clock.on_probe(self.position)
            case ["expired"]:
                self._clock.on_expired()
            case ["look"]:
                self._look = self.position
                self._overdue_before = self._clock.overdue_before()
            case ["seen", attempt, key, token]:
                self._on_seen(Grant(attempt, key, int(token)))
            case ["free", key]:
                self.free_at[key] = self._look
                self.holders.pop(key, None)
                self.suspects.discard(key)
            case ["note", *_]:
                pass
            case _:
                raise ValueError(f"unexpected event: {event!r}")

    def _on_grant(self, grant: Grant) -> None:
        owner = self._owners.setdefault((grant.key, grant.token), grant.attempt)
        if owner != grant.attempt:
            text = f"token {grant.token} was granted to {owner} and to {grant.attempt}"
            self.violations.append(Violation(REPEATED_TOKEN, grant.key, text))
        if grant.token >= self._highest.get(grant.key, grant).token:
            self._highest[grant.key] = grant
            self.holders[grant.key] = client_of(grant.attempt)

    def _on_valid(self, attempt: str) -> None:
        own, highest = self._grants[attempt], self._highest_at_check.pop(attempt)
        self.valid_checks += 1
        if attempt not in self._counted:
            self._counted.add(attempt)
            self.turns[client_of(attempt)] += 1
        if highest.token > own.token:
            text = (
                f"a check of {attempt} (token {own.token}) returned true although it"
                f" began after token {highest.token} was granted to {highest.attempt}"
            )
            self.violations.append(Violation(TWO_HOLDERS, own.key, text))

    def _on_seen(self, grant: Grant) -> None:
        self._on_grant(grant)
        self.suspects.discard(grant.key)
        gone = self._gone_since(grant.attempt)
        if gone is None:
            return
        stopped = client_of(grant.attempt) in self._stopped
        if gone < (self._clock.one_lease_ago if stopped else self._look):
            self.suspects.add(grant.key)
        if gone < self._overdue_before:
            text = (
                f"{grant.attempt} (token {grant.token}) still has the lock"
                f" {LEASES_ALLOWED} leases after it released it, gave up or was stopped"
            )
            self.violations.append(Violation(STUCK_LOCK, grant.key, text))

    def _gone_since(self, attempt: str) -> int | None:
        """The position since which the attempt has not been a live holder."""
        client = client_of(attempt)
        if client in self._stopped:
            # It may have renewed its session until then, also after a release.
            return self._stopped[client]
        if attempt in self._done:
            # A frozen client cannot complete its release.
            return max(self._done[attempt], self._thawed.get(client, 0))
        return None
