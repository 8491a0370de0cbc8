"""Brings the patches of testdata/mutants up to date with the sources.

    python3 tools/mutants/refresh.py

The build applies a patch only where every line of it fits. After a change
nearby this writes those anew that still apply with three lines of fuzz, and
names the others. Read the difference: a bug may need other words now.

A source that was moved is found by its name; its label in bugs.bzl is
corrected too.
"""

import pathlib
import re
import subprocess
import sys
import tempfile
from typing import Optional

ROOT = pathlib.Path(__file__).resolve().parents[2]
# Where a source may lie, and the table that names the source of each patch.
SOURCES = ["raft", "registry", "sim", "net"]
TABLE = "tools/mutants/bugs.bzl"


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
        elif apply(patch, root / name, fuzz=0) is not None:
            continue
        planted = apply(patch, root / name, fuzz=3)
        if planted is None:
            left += 1
            print(f"by hand: {patch.relative_to(root)} no longer fits {name}")
            continue
        labels = ["--label", f"a/{name}", "--label", f"b/{name}"]
        difference = subprocess.run(
            ["diff", "-u", *labels, str(root / name), "-"],
            input=planted,
            capture_output=True,
            check=False,
        )
        patch.write_bytes(difference.stdout)
        print(f"refreshed: {patch.relative_to(root)}")
    move_labels(root, moved)
    return left


if __name__ == "__main__":
    sys.exit(refresh(ROOT) > 0)
