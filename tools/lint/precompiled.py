"""Headers that clang parses once for many sources.

Most of clang-tidy's time for a source goes into what it includes, and the sources
below one top-level directory include mostly the same headers.
"""

import collections
import pathlib
import re
import subprocess

# A header that fewer sources include does not pay.
SOURCES_MIN = 3
# These declare names that hide others in most sources: `testing` and `Reply`.
CLASHING = (
    "registry/protocol/draws.h",
    "registry/protocol/generators.h",
    "registry/state/reply.h",
)
# They must be equal for a precompiled header and all that use it; no check cares.
SAME = ["-O2", "-fPIC", "-fno-semantic-interposition"]
# With modules, which C++20 turns on, clang-tidy preprocesses every header once more.
SAME += ["-Xclang", "-fno-cxx-modules"]


def frequent(lists: list[list[str]]) -> list[str]:
    counts = collections.Counter(word for words in lists for word in words)
    return [word for word, count in counts.items() if count >= SOURCES_MIN]


def precompile(
    flags_of: dict[str, list[str]], header: pathlib.Path, root: pathlib.Path
) -> list[str]:
    """Further flags for these sources; none if their headers do not go together."""
    texts = [(root / name).read_text(encoding="utf-8") for name in flags_of]
    includes = frequent([re.findall(r"^#include \S+", text, re.M) for text in texts])
    includes = [line for line in includes if line.split()[1][1:-1] not in CLASHING]
    if not includes:
        return []
    header.write_text("\n".join(includes) + "\n", encoding="utf-8")
    flags = list(flags_of.values())
    shared = SAME + [flag for flag in frequent(flags) if flag[:2] in ("-D", "-I")]
    made = subprocess.run(
        ["clang++-22", *flags[0], *shared, "-w", "-fpch-instantiate-templates"]
        + ["-xc++-header", str(header), "-o", f"{header}.pch"],
        cwd=root,
        check=False,
        capture_output=True,
    )
    return [*shared, "-include-pch", f"{header}.pch"] if made.returncode == 0 else []
