"""Pins the `detail` strings that nodes store, and that programs send to each other.

Arguments: the golden file, then the C++ sources. testdata/details/README.md explains
why the strings are frozen.
"""

import os
import pathlib
import re
import sys
import unittest

# Nearly every string in these directories is a detail or a part of one, so the golden
# file lists all of them. For other directories it lists only the details.
FULLY_PINNED = (
    "registry/calls",
    "registry/client",
    "registry/node",
    "registry/protocol",
    "registry/state",
    "registry/watch",
    "registry/wire",
)
# The messages of the snapshot loader only go to the diagnostic log.
SKIPPED_FILES = re.compile(r"_(test|fuzz|benchmark)|generators\.h|snapshot_loader")
# Code that precedes a string which is not a detail: the name of a type or of a field in
# debug output, a metric's description, or a message of the compiler.
SKIPPED_CONTEXT = re.compile(
    r"(\bkName =|\bf\(|\n +\{|\.help =|static_assert\([^;]*)\s*$"
)
CONSTANT = re.compile(r"\b(k[A-Z]\w*)(?:\[\])? =\s*(?://[^\n]*\s*)?$")
LITERAL = r'"(?:\\.|[^"\\\n])*"'
TOKEN = re.compile(
    r"//[^\n]*|/\*.*?\*/|#include[^\n]*|'(?:\\.|[^'\\])'"
    rf"|(?P<string>{LITERAL}(?:\s*{LITERAL})*)",
    re.DOTALL,
)
WHY_FROZEN = """
A `detail` string must not change by even one byte. Nodes store replies in the
replicated state, so two releases with different strings compute different state
digests, and a node stops during a rolling upgrade. Released clients also compare
details to decide what to do. Restore the string, and reword it where it is displayed
(for HTTP, in the title). If the code has only moved, correct the directory in
testdata/details/strings.txt."""


def strings_in(source: str) -> set[str]:
    """Returns each string as `"text"`, or as `kConstant "text"` if it has a name."""
    found = set()
    for token in TOKEN.finditer(source):
        if not token["string"]:
            continue
        text = "".join(part[1:-1] for part in re.findall(LITERAL, token["string"]))
        before = source[: token.start()][-200:]
        if text and not SKIPPED_CONTEXT.search(before):
            constant = CONSTANT.search(before)
            found.add(f'{constant[1]} "{text}"' if constant else f'"{text}"')
    return found


def scan(paths: list[str]) -> set[str]:
    """Returns the strings of the sources in the format of the golden file."""
    lines = set()
    for path in paths:
        if not SKIPPED_FILES.search(os.path.basename(path)):
            source = pathlib.Path(path).read_text(encoding="utf-8")
            directory = re.sub(r"/(access|messages)$", "", os.path.dirname(path))
            lines |= {f"{directory} {one}" for one in strings_in(source)}
    return lines


class DetailsTest(unittest.TestCase):
    golden: set[str]
    found: set[str]

    @classmethod
    def setUpClass(cls) -> None:
        lines = pathlib.Path(sys.argv[1]).read_text(encoding="utf-8").splitlines()
        cls.golden = {line for line in lines if line and not line.startswith("#")}
        cls.found = scan(sys.argv[2:])

    def test_no_pinned_string_has_changed(self) -> None:
        if missing := sorted(self.golden - self.found):
            self.fail("\n".join(["These strings have changed:", *missing, WHY_FROZEN]))

    def test_every_string_is_pinned(self) -> None:
        new = sorted(self.found - self.golden)
        if new := [line for line in new if line.split()[0] in FULLY_PINNED]:
            advice = "If they are new, add these to testdata/details/strings.txt:"
            self.fail("\n".join([advice, *new, WHY_FROZEN]))

    def test_the_scan_joins_literals_and_ignores_comments(self) -> None:
        source = 'kA =  // "no"\n "a " "b"; Reply(\'"\', "c\\"d"); kName = "Type";'
        self.assertEqual(strings_in(source), {'kA "a b"', '"c\\"d"'})


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
