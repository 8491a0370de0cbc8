"""Finds misspelled environment variables, by the rules of net/config/variables.cc."""

from __future__ import annotations

from collections.abc import Mapping

_PREFIX = "RAREGISTRY_"
_RELEASE = "RAREGISTRY_NAME_RELEASE"
_READ = (
    "CLUSTER_ID",
    "HTTP",
    "MACHINE",
    "MUTUAL_TLS",
    "NAME_RELEASE",
    "PLAINTEXT",
    "PROGRAM",
    "SECRET",
    "SECRET_FILE",
    "TLS",
)
_LENGTH_MAX = 64
_WARNED: set[str] = set()


def _edits(a: str, b: str) -> int:
    """Counts insertions, deletions, replacements and swaps of adjacent characters."""
    cost = [[i + j for j in range(len(b) + 1)] for i in range(len(a) + 1)]
    for i in range(1, len(a) + 1):
        for j in range(1, len(b) + 1):
            replaced = cost[i - 1][j - 1] + (a[i - 1] != b[j - 1])
            cost[i][j] = min(cost[i - 1][j] + 1, cost[i][j - 1] + 1, replaced)
            if i > 1 and j > 1 and (a[i - 1], a[i - 2]) == (b[j - 2], b[j - 1]):
                cost[i][j] = min(cost[i][j], cost[i - 2][j - 2] + 1)
    return cost[-1][-1]


def _is_of_kubernetes(name: str) -> bool:
    return name.endswith("_SERVICE_HOST") or "_PORT_" in name + "_"


def new_warnings(environment: Mapping[str, str]) -> list[str]:
    """Warns of each name once, and omits the values, which may be secrets."""
    found = []
    for name in sorted(name for name in environment if name.startswith(_PREFIX)):
        ending = name[len(_PREFIX) :]
        if ending in _READ or len(ending) > _LENGTH_MAX or _is_of_kubernetes(name):
            continue
        word = "MUTUAL_TLS" if ending.upper() == "MTLS" else ending.upper()
        edits, meant = min((_edits(word, one), one) for one in _READ)
        near = edits <= max(1, len(word) // 3)
        if near and environment.get(name) and name not in _WARNED:
            _WARNED.add(name)
            found.append(
                f"the environment variable {name!r} is not a setting and is ignored;"
                f" did you mean {_PREFIX}{meant}?"
            )
    release = environment.get(_RELEASE, "").strip(" \t\r\n\"'")
    if release not in ("", "direct", "early", "lease") and _RELEASE not in _WARNED:
        _WARNED.add(_RELEASE)
        found.append(f"{_RELEASE} is ignored, because it is not direct, early or lease")
    return found
