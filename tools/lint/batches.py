"""Lints the packages whose sources have changed since the last release.

example:
  RAREGISTRY_WITH=lint ./bazelw run //tools/lint -- sim/property.cc
"""

import argparse
import os
import pathlib
import subprocess
import sys

import lint

# Every file passed the linters in this commit.
LAST_RELEASE = "5ee60c9a"
# After a change to one of these files, that no longer proves anything.
RULES = {".clang-format", ".clang-tidy", "tools/lint/flake8.ini", "tools/lint/mypy.ini"}
EXEMPT = "tools/lint/exempt.txt"


def git(root: pathlib.Path, command: str, *arguments: str) -> set[str]:
    """Returns the paths that a command of git lists."""
    words = ["git", command, "-z", *arguments]
    return set(subprocess.check_output(words, cwd=root, text=True).split("\0")) - {""}


def project_files(root: pathlib.Path) -> set[str]:
    """The files in git, and the new ones that git does not ignore."""
    listed = git(root, "ls-files", "--cached", "--others", "--exclude-standard")
    return {name for name in listed if (root / name).is_file()}


def changed_files(root: pathlib.Path, release: str) -> set[str]:
    """The files for which the lint run of that release does not vouch."""
    files = project_files(root)
    show = ["git", "show", f"{release}:{EXEMPT}"]
    exempt_then = subprocess.run(show, cwd=root, capture_output=True, text=True)
    if exempt_then.returncode != 0:  # A shallow clone lacks the commit.
        return files
    changed = git(root, "diff", "--name-only", "--no-renames", release, "--")
    changed |= git(root, "ls-files", "--others", "--exclude-standard")
    changed |= set(exempt_then.stdout.splitlines())
    return files if changed & RULES else files & changed


def label(root: pathlib.Path, name: str) -> str:
    """The test that lints a file. If its package has none, Bazel reports that."""
    parents = pathlib.PurePath(name).parents
    package = next(p for p in parents if (root / p / "BUILD.bazel").exists())
    return f"//{'/'.join(package.parts)}:lint_batch"


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="lint", description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("files", nargs="*", help="lint the packages of these files")
    parser.add_argument("--all", action="store_true", help="lint every package")
    parser.add_argument("--list", action="store_true", help="only print the tests")
    args = parser.parse_args()

    root = pathlib.Path(__file__).resolve().parents[2]
    files, exempted = project_files(root), lint.exempt(root)
    here = os.environ.get("RAREGISTRY_CALLER_DIR", os.getcwd())
    named = {os.path.relpath(pathlib.Path(here, f).resolve(), root) for f in args.files}
    errors = [f"{name} is in {EXEMPT}, but does not exist" for name in exempted - files]
    errors += [
        f"{name} is exempt, or is not a C++ or Python file of the project"
        for name in named.difference(lint.linted(files, exempted))
    ]
    if errors:
        sys.exit("\n".join(sorted(errors)))

    chosen = files if args.all else named or changed_files(root, LAST_RELEASE)
    labels = sorted({label(root, name) for name in lint.linted(chosen, exempted)})
    if args.list:
        sys.stdout.writelines(f"{test}\n" for test in labels)
    elif labels:
        return subprocess.call([root / "bazelw", "test", "-k", *labels], cwd=root)
    else:
        print("No linted file has changed since the last release.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
