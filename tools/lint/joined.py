"""Sources that clang-tidy reads as one file.

The sources of a target instantiate much the same templates, and are compiled as one
unit anyway (tools/unity_build). Together they take clang-tidy a third of the time.
Each run also takes seconds to start, so the targets of a directory are joined too.
"""

import collections
import os
import re

DECLARED = re.compile(r"^(?:using [\w:]*::(\w+)|namespace (\w+) = [\w:]+);", re.M)
UNNAMED = re.compile(r"^namespace \{$.*?^\}  // namespace$", re.M | re.S)
MAIN = re.compile(r"(^int main\(.*?)^\}$", re.M | re.S)
NO_CODE = re.compile(r'//.*|#include.*|"[^"\n]*"')
# A source with one of these clashes with its neighbors, and a batch that fails is
# linted again, target by target. GrownTest has its own copy of the public headers.
CLASHING = ("\n#define", "<linux/tcp.h>", "LLVMFuzzerTestOneInput", "GrownTest")


def has_unused_name(text: str) -> bool:
    """Whether a using-declaration or an alias of a namespace may have no use.

    In a joined file, the use in another source would count for it.
    """
    rest = NO_CODE.sub("", DECLARED.sub("", text))
    used = set(re.findall(r"(?<![\w:.])(?<!->)\w+", rest))
    return any((one or other) not in used for one, other in DECLARED.findall(text))


def groups(target_of: dict[str, int], texts: dict[str, str]) -> list[list[str]]:
    """The sources of each target."""
    found = collections.defaultdict(list)
    for name, text in texts.items():
        found[name if has_unused_name(text) else target_of[name]].append(name)
    return list(found.values())


def batches(targets: list[list[str]], texts: dict[str, str]) -> list[list[list[str]]]:
    """The targets of each directory, with the tests last.

    A target stays apart if its macros could change the headers that the others include.
    """
    found = collections.defaultdict(list)
    for names in targets:
        apart = any(has_unused_name(texts[n]) for n in names)
        apart |= any(word in texts[n] for n in names for word in CLASHING)
        found[names[0] if apart else os.path.dirname(names[0])].append(names)
    return [sorted(batch, key=is_test) for batch in found.values()]


def is_test(names: list[str]) -> bool:
    return any(name.endswith("_test.cc") for name in names)


def batch_text(batch: list[list[str]], texts: dict[str, str]) -> str:
    """Joins targets. Each keeps its own `main`, and each test its own names."""
    if len(batch) == 1:
        return "".join(texts[name] for name in batch[0])
    parts = []
    for number, names in enumerate(batch):
        text = "".join(texts[name] for name in names)
        if is_test(names):
            text = UNNAMED.sub(rf"inline namespace test{number} {{\n\g<0>\n}}", text)
        parts.append(MAIN.sub(rf"namespace main{number} {{\n\1return 0; }}}}", text))
    return "".join(parts)
