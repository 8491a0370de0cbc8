"""Lints one batch, which lint.bzl describes in a JSON file. Bazel runs this as a test.

C++ gets clang-format and clang-tidy. Python gets flake8, and mypy unless it is a test.
The files in exempt.txt are left out.
"""

import functools
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable

import joined

SOURCES = (".cc", ".h", ".py")
PYTHON = ["/usr/bin/python3", "-m"]
TIDY = [
    "clang-tidy-22",
    "--quiet",
    "--load=tools/lint/main_file_only.so",
    "--checks=raregistry-main-file-only",  # beside those of the configuration
    "--config-file=.clang-tidy",
]
CLANG_FLAGS = [
    "-iquote.",
    "-DNDEBUG",
    "-Wno-deprecated-declarations",  # for RapidCheck, as in .bazelrc
    # The use may be in a function body that the plugin has skipped.
    "-Wno-unused-const-variable",
    "-Wno-unused-function",
    "-Wno-unused-private-field",
    # With modules, which C++20 turns on, clang-tidy preprocesses every header twice.
    "-Xclang=-fno-cxx-modules",
]
# A tenth faster: clang-tidy holds all headers in memory.
FAST = {**os.environ, "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}


def exempt(root: pathlib.Path) -> set[str]:
    lines = (root / "tools/lint/exempt.txt").read_text(encoding="utf-8").splitlines()
    return {line for line in lines if line and not line.startswith("#")}


def linted(files: Iterable[str], exempted: set[str]) -> list[str]:
    return [name for name in files if name.endswith(SOURCES) and name not in exempted]


@functools.cache
def standard_library() -> str:
    """The flag that gives clang the C++ library of the build's g++."""
    libgcc = subprocess.check_output(["g++", "-print-libgcc-file-name"], text=True)
    return f"--gcc-install-dir={pathlib.Path(libgcc.strip()).resolve().parent}"


def commands(names: list[str]) -> list[list[str]]:
    """The linters other than clang-tidy, each for as many files as it can take."""
    python = [name for name in names if name.endswith(".py")]
    cpp = [name for name in names if not name.endswith(".py")]
    runs = [
        (["clang-format", "--dry-run", "--Werror"], cpp),
        ([*PYTHON, "flake8", "--config=tools/lint/flake8.ini", "--jobs=1"], python),
    ]
    # mypy refuses two modules with the same name, so it gets one directory at a time.
    typed: dict[str, list[str]] = {}
    for name in python:
        if not name.endswith("_test.py"):
            typed.setdefault(os.path.dirname(name), []).append(name)
    mypy = [*PYTHON, "mypy", "--config-file=tools/lint/mypy.ini"]
    mypy += [f"--cache-dir={os.devnull}"]
    runs += [(mypy, files) for files in typed.values()]
    return [words + files for words, files in runs if files]


def complaints(command: list[str]) -> str:
    """Returns the output of a linter that fails, and otherwise nothing."""
    done = subprocess.run(
        command, env=FAST, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    if done.returncode == 0:
        return ""
    # clang-tidy prints absolute paths, and Bazel deletes this directory afterward.
    said = done.stdout.replace(os.getcwd() + "/", "")
    return said or f"{command} exited with {done.returncode}\n"


def tidy(path: str, flags: list[str]) -> str:
    return complaints([*TIDY, path, "--", standard_library(), *flags, *CLANG_FLAGS])


def tidy_joined(
    targets: list[list[str]],
    flags: dict[str, list[str]],
    check: Callable[[str, list[str]], str] = tidy,
) -> str:
    """Returns what `check` says about the sources of these targets.

    The sources are tried as one file, then target by target, and then one by one.
    Their names may clash, so only a complaint about a single source counts.
    """
    names = [name for target in targets for name in target]
    if len(names) == 1:
        return check(names[0], flags[names[0]])
    texts = {name: pathlib.Path(name).read_text(encoding="utf-8") for name in names}
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".cc") as unit:
        unit.write(joined.batch_text(targets, texts))
        unit.flush()
        merged = dict.fromkeys(flag for name in names for flag in flags[name])
        if not check(unit.name, list(merged)):
            return ""
    parts = targets if len(targets) > 1 else [[name] for name in names]
    return "".join(tidy_joined([part], flags, check) for part in parts)


def main(path: str) -> int:
    batch = json.loads(pathlib.Path(path).read_bytes())
    names = linted(batch["files"], exempt(pathlib.Path()))
    target_of, flags = {}, {}
    for number, target in enumerate(batch["targets"]):
        for name in target["sources"]:
            if name in names:
                target_of[name] = number
                flags[name] = batch["flags"] + target["flags"]
    texts = {name: pathlib.Path(name).read_text(encoding="utf-8") for name in flags}
    said = "".join(map(complaints, commands(names)))
    for targets in joined.batches(joined.groups(target_of, texts), texts):
        said += tidy_joined(targets, flags)
    print(f"{said}Files linted: {len(names)}")
    return 1 if said else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
