"""Lints the files that came after the linters.

    RAREGISTRY_WITH=lint ./bazelw run //tools/lint              # all of them
    RAREGISTRY_WITH=lint ./bazelw run //tools/lint -- FILE...   # these

C++ gets clang-format and clang-tidy, Python flake8 and, but for its tests, mypy.
Files that stood before are in exempt.txt: they get no lint pass, wherever they are
moved. clang-tidy reads generated headers: build //... first. --prepared: the plugin
and compile_commands.json are there too, so that Bazel is free for other work.
"""

import concurrent.futures
import functools
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Iterable

import joined
import precompiled

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
SOURCES = (".cc", ".h", ".py")
PYTHON = ["/usr/bin/python3", "-m"]
# Flags that only gcc knows.
GCC_ONLY = ("-fno-canonical", "-Wunused-but-set", "-Wno-free-nonheap")
# Built for this release of clang-tidy, which finds it here.
PLUGIN = "bazel-bin/tools/lint/main_file_only.so"
# A tenth faster: clang-tidy holds all headers in memory.
FAST = {**os.environ, "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}

Command = tuple[str, list[str]]  # the working directory and the arguments


def tracked(root: pathlib.Path) -> list[str]:
    """Files of the project: those in git, and new ones that git does not ignore."""
    listed = subprocess.run(
        ["git", "ls-files", "--cached", "--others", "--exclude-standard"],
        cwd=root,
        check=True,
        stdout=subprocess.PIPE,
        text=True,
    ).stdout.splitlines()
    return sorted({name for name in listed if (root / name).is_file()})


def exempt(text: str) -> set[str]:
    return {line for line in text.splitlines() if line and not line.startswith("#")}


def chosen(files: Iterable[str], exempted: set[str], named: list[str]) -> list[str]:
    """What is to be linted: everything new, or of that what was named."""
    new = [name for name in files if name.endswith(SOURCES) and name not in exempted]
    return [name for name in new if not named or name in named]


@functools.cache
def standard_library(compiler: str) -> str:
    """The flag that gives clang the C++ library of the build's g++."""
    libgcc = subprocess.check_output([compiler, "-print-libgcc-file-name"], text=True)
    return f"--gcc-install-dir={pathlib.Path(libgcc.strip()).resolve().parent}"


def tidy_command(entry: dict[str, object]) -> Command:
    """clang-tidy with the flags that the file is compiled with."""
    arguments = entry["arguments"]
    assert isinstance(arguments, list)
    flags = [
        flag
        for flag in arguments[1:]
        if flag not in ("-c", entry["file"]) and not flag.startswith(GCC_ONLY)
    ]
    # Do not run in `directory`, because Bazel cleans that directory up.
    return str(ROOT), [
        "clang-tidy-22",
        "--quiet",
        f"--load={ROOT}/{PLUGIN}",
        "--checks=raregistry-main-file-only",  # beside those of the configuration
        f"--config-file={ROOT}/.clang-tidy",
        str(entry["file"]),
        "--",
        standard_library(arguments[0]),
        *flags,
        "-Wno-deprecated-declarations",  # for RapidCheck, as in .bazelrc
    ]


def commands(names: list[str]) -> list[Command]:
    """The linters other than clang-tidy, each for as many files as it can take."""
    python = [name for name in names if name.endswith(".py")]
    cpp = [name for name in names if not name.endswith(".py")]
    runs = [
        (["clang-format", "--dry-run", "--Werror"], cpp),
        ([*PYTHON, "flake8", "--config=tools/lint/flake8.ini"], python),
    ]
    # mypy refuses two modules with the same name, so it gets one directory at a time.
    typed: dict[str, list[str]] = {}
    for name in python:
        if not name.endswith("_test.py"):
            typed.setdefault(os.path.dirname(name), []).append(name)
    mypy = [*PYTHON, "mypy", "--config-file=tools/lint/mypy.ini"]
    runs += [(mypy, files) for files in typed.values()]
    return [(str(ROOT), words + files) for words, files in runs if files]


def complaints(todo: list[Command]) -> str:
    """What the linters say; nothing if they are content."""
    said = ""
    for folder, words in todo:
        done = subprocess.run(
            words,
            cwd=folder,
            env=FAST,
            check=False,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        if done.returncode != 0:
            said += done.stdout or f"{words} exited with {done.returncode}\n"
    return said


def tidy_text(text: str, name: str, command: Command, more: list[str]) -> str:
    """Runs the command of the source `name` on `text` instead, with more flags."""
    folder, words = command
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".cc") as unit:
        unit.write(text)
        unit.flush()
        words = [unit.name if word == name else word for word in words]
        return complaints([(folder, words + more)])


def tidy_group(
    alone: dict[str, Command], text: str, more: list[str]
) -> dict[str, str]:
    """What clang-tidy says of some sources, which make `text` together.

    They are tried as one file, first with the flags `more` for precompiled headers.
    Those headers and the other sources may clash with the names of one source, so a
    complaint counts only if it remains without them.
    """
    first, command = next(iter(alone.items()))
    attempts: list[list[str]] = [more, []] if more and len(alone) > 1 else [more]
    if not all(tidy_text(text, first, command, flags) for flags in attempts):
        return {}
    return {name: complaints([command]) for name, command in alone.items()}


def lint_all(names: list[str], compiled: dict[str, dict[str, object]]) -> list[str]:
    """The output of each run of a linter that fails."""
    tidy = {name: tidy_command(compiled[name]) for name in names if name in compiled}
    texts = {name: (ROOT / name).read_text(encoding="utf-8") for name in tidy}
    objects = {name: str(compiled[name]["output"]) for name in tidy}
    own = {name: [w for w in tidy[name][1] if w[:2] in ("-D", "-I")] for name in tidy}
    tops: dict[str, dict[str, list[str]]] = {}
    for name, (_, words) in tidy.items():
        tops.setdefault(name.split("/")[0], {})[name] = words[words.index("--") + 1 :]
    with (
        tempfile.TemporaryDirectory() as folder,
        concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool,
    ):
        more = {
            top: pool.submit(
                precompiled.precompile, flags, pathlib.Path(folder, f"{top}.h"), ROOT
            )
            for top, flags in tops.items()
        }

        def lint(batch: list[list[str]]) -> dict[str, str]:
            first = batch[0][0]
            flags = more[first.split("/")[0]].result()
            if len(batch) > 1:
                extra = flags + [flag for group in batch for flag in own[group[0]]]
                text = joined.batch_text(batch, texts)
                if not tidy_text(text, first, tidy[first], extra):
                    return {}
            said: dict[str, str] = {}
            for group in batch:
                alone = {name: tidy[name] for name in group}
                said |= tidy_group(alone, "".join(texts[n] for n in group), flags)
            return said

        targets = joined.groups(objects, texts)
        tidied = pool.map(lint, joined.batches(targets, texts, own))
        others = pool.map(complaints, ([command] for command in commands(names)))
        said = [text for group in tidied for text in group.values()]
        return [text for text in [*said, *others] if text]


def prepare() -> None:
    subprocess.run(
        [str(ROOT / "bazelw"), "build", "//tools/lint:main_file_only"],
        check=True,
        stdin=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    subprocess.run(
        [str(ROOT / "tools/dev/compile_commands.py")],
        check=True,
        stdout=subprocess.DEVNULL,
    )


def compile_commands() -> dict[str, dict[str, object]]:
    text = (ROOT / "compile_commands.json").read_text(encoding="utf-8")
    return {entry["file"]: entry for entry in json.loads(text)}


def main(words: list[str]) -> int:
    prepared = "--prepared" in words
    words = [word for word in words if word != "--prepared"]
    files = tracked(ROOT)
    exempted = exempt((HERE / "exempt.txt").read_text(encoding="utf-8"))
    here = os.environ.get("RAREGISTRY_CALLER_DIR", str(ROOT))
    named = [os.path.relpath(os.path.join(here, word), ROOT) for word in words]
    new = chosen(files, exempted, named)
    wrong = [
        f"{name}: is in tools/lint/exempt.txt, but not in the tree"
        for name in sorted(exempted - set(files))
    ] + [
        f"{name}: no source that is linted" for name in sorted(set(named) - set(new))
    ]
    has_cpp = any(name.endswith(".cc") for name in new)
    if has_cpp and not prepared:
        prepare()
    compiled = compile_commands() if has_cpp else {}
    wrong += lint_all(new, compiled)
    print("\n".join(wrong))
    print(f"{len(new)} files linted, {len(wrong)} complaints")
    return 1 if wrong or not new else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
