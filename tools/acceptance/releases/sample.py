"""The contents of each sample in testdata/clusters. Samples never change."""

Name = dict[str, object]

KINDS = {"services": "unique", "workers": "duplicate", "notes": "unique"}
# The large values cause a snapshot.
LARGE = "x" * 60_000
NAMES: list[Name] = [
    {"registry": "services", "key": str(n), "value": LARGE} for n in range(30)
]
NAMES += [
    {"registry": "services", "key": "zo\u00eb", "value": 7},
    {"registry": "workers", "key": "pool", "value": "a"},
]
# These changes came after the export and the backup: the name LATE was registered and
# updated, another was removed, and a session with a lease got `held` in `leases`.
LATE: Name = {"registry": "services", "key": "late", "value": 2}
# The newest write creates this registry. The stopped nodes lack it.
LAST = "last"

# The first release whose sample has each feature.
_SINCE = {
    "export": (1, 1),
    "accounts": (1, 2),
    "backup": (1, 2),
    "records": (1, 3),
    "messages": (1, 4),
    "plan": (1, 6),
}


def has(release: str, feature: str) -> bool:
    return tuple(map(int, release.split("."))) >= _SINCE[feature]
