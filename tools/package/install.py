"""Installs the programs and the client library.

    ./bazelw run //:install -- --prefix=DIR

puts them into DIR/bin, DIR/lib and DIR/include, with what pkg-config and CMake
need to find them, and the manual into DIR/share/doc/raregistry. If DESTDIR is set, as
when a package is built, the files go below that directory instead. Each file is
replaced atomically, so running programs are not disturbed.
"""

import argparse
import functools
import os
import pathlib
import re
import shutil
import sys
import tempfile

from bundle import Bundle

# Maps names in BUILD.bazel to their destinations. {lib} is the library directory.
PLACES: dict[str, str] = {
    "static_library.a": "{lib}/libraregistry.a",
    "libraregistry.so": "{lib}/libraregistry.so.{version}",
    "libraregistry-simulation.so": "{lib}/libraregistry-simulation.so.{version}",
    "libraregistry-simulation.a": "{lib}/libraregistry-simulation.a",
    "raregistry-simulation.pc.in": "{lib}/pkgconfig/raregistry-simulation.pc",
    "libraregistry-isolated.a": "{lib}/libraregistry-isolated.a",
    "raregistry-isolated.pc.in": "{lib}/pkgconfig/raregistry-isolated.pc",
    "raregistry.pc.in": "{lib}/pkgconfig/raregistry.pc",
    "raregistryConfig.cmake.in": "{lib}/cmake/raregistry/raregistryConfig.cmake",
    "raregistryConfigVersion.cmake.in":
        "{lib}/cmake/raregistry/raregistryConfigVersion.cmake",
    "BUILD.bazel.in": "BUILD.bazel",
    "MODULE.bazel.in": "MODULE.bazel",
}
# Template variables, each with the file that lists its linker flags.
FLAGS = {"LIBS": "linker_flags.txt", "ISOLATED_LIBS": "isolated_flags.txt"}
# A relative Markdown link, with its text and path. The path has no spaces, unlike the
# parameters of a C++ lambda in an example.
LINK = re.compile(r"\[([^\[\]]+)\]\(([\w./-]+)(?:#[\w-]*)?\)")
MANUAL = "share/doc/raregistry/"
# The dynamic linker looks there by itself.
SYSTEM_PREFIXES = ["/usr", "/usr/local"]


def filled(text: str, place: str, values: dict[str, str]) -> str:
    """Fills in the @NAMES@. @UP@ leads from the file's directory to the prefix."""
    up = "/".join([".."] * place.count("/"))
    values = values | {"UP": up}
    return re.sub(r"@(\w+)@", lambda name: values.get(name[1], ""), text)


def put(data: bytes, target: pathlib.Path, mode: int) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    handle, name = tempfile.mkstemp(dir=target.parent, prefix=f".{target.name}.")
    try:
        with os.fdopen(handle, "wb") as file:
            file.write(data)
        os.chmod(name, mode)
        os.replace(name, target)
    except BaseException:
        os.unlink(name)
        raise


def link(target: pathlib.Path, to: str) -> None:
    temporary = target.with_name(f".{target.name}.new")
    temporary.unlink(missing_ok=True)
    temporary.symlink_to(to)
    os.replace(temporary, target)


def manual(files: list[pathlib.Path]) -> dict[str, str]:
    """Maps the name of each page and picture to its place below the prefix."""
    return {
        file.name: MANUAL
        + ("docs/" if file.parent.name == "docs" else "")
        + (f"docs/{file.parent.name}/" if file.parent.parent.name == "docs" else "")
        + file.name
        for file in files
        if file.suffix in (".md", ".png", ".svg")
    }


def without_dead_links(files: dict[str, bytes]) -> dict[str, bytes]:
    """Returns the pages, with plain text for each link that leaves `files`."""

    def replace(page: str, link: re.Match[str]) -> str:
        text, target = link.groups()
        path = os.path.normpath(os.path.join(os.path.dirname(page), target))
        if any(pathlib.PurePath(name).is_relative_to(path) for name in files):
            return link.group()
        path = path.removeprefix(MANUAL)
        return text if path in text else f"{text} (`{path}` in the source tree)"

    return {
        page: LINK.sub(functools.partial(replace, page), data.decode()).encode()
        for page, data in files.items()
        if page.endswith(".md")
    }


def programs(files: list[pathlib.Path]) -> dict[str, str]:
    """Maps each program of programs.bzl, which Bazel puts in tools/, to its place."""
    return {f.name: f"bin/{f.name}" for f in files if f.parent.name == "tools"}


def contents(files: list[pathlib.Path], values: dict[str, str]) -> dict[str, bytes]:
    """Returns the contents of each place below the prefix."""
    given = {file.name: file for file in files}
    shared = given.get("libraregistry.so")
    bundle = Bundle.of(shared) if shared else None
    flags = {k: given[n].read_text().split() for k, n in FLAGS.items() if n in given}
    if bundle and bundle.is_conda:
        flags["RUNTIME_LIBS"] = []
        flags = {key: bundle.linker_flags(words) for key, words in flags.items()}
    values = values | {key: " ".join(words) for key, words in flags.items()}
    headers = {n: f"include/raregistry/{n}" for n in sorted(given) if n.endswith(".h")}
    result: dict[str, bytes] = {}
    for name, pattern in (programs(files) | PLACES | headers | manual(files)).items():
        if name in given:
            place = pattern.format(lib=values["LIBDIR"], version=values["VERSION"])
            result[place] = given[name].read_bytes()
            if name.endswith(".in"):
                result[place] = filled(result[place].decode(), place, values).encode()
    result |= without_dead_links(result)
    return bundle.relocate(result, values["LIBDIR"]) if bundle else result


def install(
    files: list[pathlib.Path],
    prefix: str,
    lib: str,
    version: str,
    soversion: str,
    destdir: str = "",
) -> list[str]:
    """Returns the paths that were written, as they are called in the end."""
    values = {
        "VERSION": version,
        "SOVERSION": soversion,
        "LIBDIR": lib,
        "RPATH": "" if prefix in SYSTEM_PREFIXES else "-Wl,-rpath,${libdir} ",
    }
    root = pathlib.Path(destdir + prefix)
    written: list[str] = []
    for place, data in contents(files, values).items():
        mode = 0o755 if place.startswith("bin/") else 0o644
        put(data, root / place, mode)
        written.append(f"{prefix}/{place}")
    for name in ("libraregistry.so", "libraregistry-simulation.so"):
        link(root / lib / f"{name}.{soversion}", f"{name}.{version}")
        link(root / lib / name, f"{name}.{soversion}")
    return written


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./bazelw run //:install --",
        description="Installs the programs, the library and the manual.",
    )
    parser.add_argument("--prefix", default="/usr/local", help="default: /usr/local")
    parser.add_argument(
        "--libdir", default="lib", help="library directory in the prefix; default: lib"
    )
    parser.add_argument("--version", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--soversion", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--files", nargs="+", help=argparse.SUPPRESS)
    return parser.parse_args(words)


def main(words: list[str]) -> int:
    args = parse(words)
    if not args.prefix:
        print("install: --prefix is empty; give a directory", file=sys.stderr)
        return 2
    caller = os.environ.get("RAREGISTRY_CALLER_DIR", os.getcwd())
    prefix = os.path.normpath(
        os.path.join(caller, os.path.expanduser(args.prefix))
    )
    try:
        written = install(
            [pathlib.Path(file) for file in args.files],
            prefix,
            os.path.normpath(args.libdir.strip("/")),
            args.version,
            args.soversion,
            os.environ.get("DESTDIR", ""),
        )
    except OSError as error:
        print(f"install: {error.filename}: {error.strerror}", file=sys.stderr)
        if isinstance(error, PermissionError):
            print(
                "install: choose a writable directory with --prefix=DIR, or run"
                " this command as root",
                file=sys.stderr,
            )
        return 1
    print("\n".join(written))
    if prefix not in SYSTEM_PREFIXES:
        lib = f"{prefix}/{args.libdir}"
        print(f"\nFor pkg-config: export PKG_CONFIG_PATH={lib}/pkgconfig")
        print(f"For CMake:      -DCMAKE_PREFIX_PATH={prefix}")
    elif not os.environ.get("DESTDIR") and shutil.which("ldconfig"):
        print("\nRun ldconfig once, so that programs find the shared library.")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
