"""Merges several planted bugs into one source file, so that they compile together.

    merge.py OUT ORIGINAL NAME=PATCHED ...

A function that a bug changes gets both bodies, and runs the changed body if the bug is
active (planted.h). A change outside a function cannot be switched at run time, so it
is rejected.
"""

import difflib
import pathlib
import re
import sys
from typing import NamedTuple, Optional

# Matches the first line of a block that is not a function.
NOT_A_FUNCTION = re.compile(
    r"(namespace|enum|union|using|typedef|#|//|\}|extern)\b|[#}/]"
)
CLASS = re.compile(r"(template <.*> )?(class|struct) (?!.*\) )")


class Block(NamedTuple):
    """A function, split after its opening brace, or any other single line."""

    head: str
    body: Optional[str] = None


def has_indent(line: str, indent: str) -> bool:
    return line.startswith(indent) and not line[len(indent) :].startswith(" ")


def function(lines: list[str], at: int, indent: str) -> Optional[tuple[int, Block]]:
    """Returns the index after the function that begins at `at`, and that function."""
    first = lines[at][len(indent) :]
    if not first.strip() or not has_indent(lines[at], indent):
        return None
    if NOT_A_FUNCTION.match(first) or CLASS.match(first):
        return None
    head = ""
    for i in range(at, len(lines)):
        line = lines[i]
        if line.rstrip().endswith((" {", "){")) and "= {" not in line:
            head += line
            for end in range(i + 1, len(lines)):
                if lines[end].rstrip() == indent + "}":
                    return end + 1, Block(head, "".join(lines[i + 1 : end + 1]))
                if has_indent(lines[end], indent) and lines[end].strip():
                    # An access specifier, or `} else {` of a macro.
                    return None
            return None
        if line.rstrip().endswith(" }") and " { " in line:
            begin, _, body = line.partition(" { ")
            return i + 1, Block(head + begin + " {\n", body.rstrip()[:-1] + "\n}\n")
        if line.rstrip().endswith(";") or not line.strip():
            return None
        head += line
    return None


def blocks(lines: list[str]) -> list[Block]:
    found: list[Block] = []
    at = 0
    while at < len(lines):
        for indent in ("", "  "):  # Methods inside a class are indented.
            if (parsed := function(lines, at, indent)) is not None:
                at, block = parsed
                found.append(block)
                break
        else:
            found.append(Block(lines[at]))
            at += 1
    return found


def returns_nothing(head: str) -> bool:
    """Returns whether `head` declares a void function or a constructor."""
    words = head.split("(")[0].split()
    return "void" in words or len([w for w in words if w != "explicit"]) == 1


def merge(original: str, changed: dict[str, str]) -> str:
    old = blocks(original.splitlines(keepends=True))
    heads = [block.head for block in old]
    bodies: dict[int, list[tuple[str, str]]] = {}
    added: dict[int, str] = {}
    for name, text in changed.items():
        new = blocks(text.splitlines(keepends=True))
        matcher = difflib.SequenceMatcher(None, heads, [b.head for b in new], False)
        for what, begin, end, first, last in matcher.get_opcodes():
            if what == "insert":  # an #include, or a function that the bug adds
                more = "".join(b.head + (b.body or "") for b in new[first:last])
                added[begin] = added.get(begin, "") + more
            elif what != "equal":
                sys.exit(f"{name} changes more than the inside of functions")
            for before, after in zip(range(begin, end), new[first:last]):
                if old[before].body != after.body and after.body is not None:
                    bodies.setdefault(before, []).append((name, after.body))
    text = '#include "tools/mutants/planted.h"\n'
    for i, block in enumerate(old):
        text += added.get(i, "") + block.head
        if block.body is None:
            continue
        for name, body in bodies.get(i, []):
            flag = "planted_" + name.replace("-", "_")
            text += f'static const bool {flag} = ::raregistry::IsPlanted("{name}");\n'
            inside = body.rstrip().removesuffix("}")
            done = "return;\n" if returns_nothing(block.head) else ""
            text += f"if ({flag}) {{\n{inside}{done}}}\n"
        text += block.body
    return text


def main() -> None:
    out, original, *changed = sys.argv[1:]
    texts = {
        name: pathlib.Path(path).read_text()
        for name, _, path in (word.partition("=") for word in changed)
    }
    pathlib.Path(out).write_text(merge(pathlib.Path(original).read_text(), texts))


if __name__ == "__main__":
    main()
