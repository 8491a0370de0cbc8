"""Brings the patches of testdata/mutants up to date with the sources.

    python3 tools/mutants/refresh.py

The build applies a patch only where every line of it fits. After a change
nearby this writes those anew that still apply with two lines of fuzz, and
names the others. Read the difference: a bug may need other words now.

The first `@@` line of a patch ends with the functions that the patch changes.
This script adds missing names, and refuses a patch that now changes other
functions. After renaming a function, correct or delete its name in the patch.

A source that was moved is found by its name; its label in bugs.bzl is
corrected too.
"""

import pathlib
import re
import subprocess
import sys
import tempfile
from typing import Optional

import merge

ROOT = pathlib.Path(__file__).resolve().parents[2]
# Where a source may lie, and the table that names the source of each patch.
SOURCES = ["raft", "registry", "sim", "net"]
TABLE = "tools/mutants/bugs.bzl"
# A patch has three lines of context. If all were ignored, it could apply anywhere.
FUZZ = 2
HUNK = re.compile(r"^(@@ [^@]* @@)(.*)$", re.MULTILINE)
FUNCTION = re.compile(r"([^\s(]+)\(")


def apply(patch: pathlib.Path, source: pathlib.Path, fuzz: int) -> Optional[bytes]:
    """The patched text, or None."""
    with tempfile.TemporaryDirectory() as folder:
        copy = pathlib.Path(folder, "copy")
        copy.write_bytes(source.read_bytes())
        command = ["patch", "-s", "-f", f"--fuzz={fuzz}", str(copy), str(patch)]
        if subprocess.run(command, capture_output=True, check=False).returncode != 0:
            return None
        return copy.read_bytes()


def find(root: pathlib.Path, name: str) -> Optional[str]:
    """Where the source lies now that was `name`; None if that is not certain."""
    if (root / name).is_file():
        return name
    base = pathlib.PurePosixPath(name).name
    found = [p for top in SOURCES for p in (root / top).rglob(base)]
    return str(found[0].relative_to(root)) if len(found) == 1 else None


def label(name: str) -> str:
    path = pathlib.PurePosixPath(name)
    return f"//{path.parent}:{path.name}"


def move_labels(root: pathlib.Path, moved: dict[str, str]) -> None:
    path = root / TABLE
    text = path.read_text()
    for old, new in moved.items():
        text = re.sub(re.escape(label(old)) + r"(?=\")", label(new), text)
    path.write_text(text)


def changed_functions(source: str, planted: str) -> list[str]:
    kept = set(merge.blocks(planted.splitlines(keepends=True)))
    names: set[str] = set()
    for block in merge.blocks(source.splitlines(keepends=True)):
        if block.body is not None and block not in kept:
            names.update(FUNCTION.findall(block.head)[:1])
    return sorted(names)


def named_functions(patch: str) -> list[str]:
    hunk = HUNK.search(patch)
    return sorted(FUNCTION.findall(hunk[2])) if hunk else []


def with_functions(patch: str, functions: list[str]) -> str:
    names = "".join(f" {name}()" for name in functions)
    return HUNK.sub(lambda hunk: hunk[1] + names, patch, count=1)


def difference(root: pathlib.Path, name: str, planted: bytes) -> str:
    labels = ["--label", f"a/{name}", "--label", f"b/{name}"]
    return subprocess.run(
        ["diff", "-u", *labels, str(root / name), "-"],
        input=planted,
        capture_output=True,
        check=False,
    ).stdout.decode()


def refresh(root: pathlib.Path) -> int:
    """Rewrites what it can; returns how many patches are left to do by hand."""
    left = 0
    moved: dict[str, str] = {}
    for patch in sorted((root / "testdata/mutants").rglob("*.patch")):
        old = patch.read_text().split(maxsplit=2)[1].removeprefix("a/")
        name = find(root, old)
        if name is None:
            left += 1
            print(f"by hand: {patch.relative_to(root)}: there is no {old}")
            continue
        if name != old:
            moved[old] = name
        exact = apply(patch, root / name, fuzz=0)
        planted = exact or apply(patch, root / name, fuzz=FUZZ)
        if planted is None:
            left += 1
            print(f"by hand: {patch.relative_to(root)} no longer fits {name}")
            continue
        text = patch.read_text()
        before = named_functions(text)
        after = changed_functions((root / name).read_text(), planted.decode())
        if after != before and (before or exact is None):
            left += 1
            print(
                f"by hand: {patch.relative_to(root)} would change the functions "
                f"{after}, but its first @@ line names {before}"
            )
            continue
        if exact is None or name != old:
            text = difference(root, name, planted)
        elif after == before:
            continue
        patch.write_text(with_functions(text, after))
        print(f"refreshed: {patch.relative_to(root)}")
    move_labels(root, moved)
    return left


if __name__ == "__main__":
    sys.exit(refresh(ROOT) > 0)
