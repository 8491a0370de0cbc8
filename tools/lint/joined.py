"""Sources that clang-tidy reads as one file.

The sources of a target instantiate much the same templates, and are compiled as one
unit anyway (tools/unity_build). Together they take clang-tidy a third of the time.
"""

import collections
import os
import re

DECLARED = re.compile(r"^(?:using [\w:]*::(\w+)|namespace (\w+) = [\w:]+);", re.M)
NO_CODE = re.compile(r'//.*|#include.*|"[^"\n]*"')


def has_unused_name(text: str) -> bool:
    """Whether a using-declaration or an alias of a namespace may have no use.

    In a joined file, the use in another source would count for it.
    """
    rest = NO_CODE.sub("", DECLARED.sub("", text))
    used = set(re.findall(r"(?<![\w:.])(?<!->)\w+", rest))
    return any((one or other) not in used for one, other in DECLARED.findall(text))


def groups(objects: dict[str, str], texts: dict[str, str]) -> list[list[str]]:
    """The sources of each target, by their object files; the longest groups first."""
    found = collections.defaultdict(list)
    for name, text in texts.items():
        target = os.path.dirname(objects[name])
        found[name if has_unused_name(text) else target].append(name)
    return sorted(found.values(), key=lambda names: -sum(len(texts[n]) for n in names))
