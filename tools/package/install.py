"""Installs the programs and the client library.

    ./bazelw run //:install -- --prefix=DIR

puts them into DIR/bin, DIR/lib and DIR/include, with what pkg-config and CMake
need to find them, and the manual into DIR/share/doc/raregistry. If DESTDIR is set, as
when a package is built, the files go below that directory instead. Each file is
replaced atomically, so running programs are not disturbed.
"""

import argparse
import os
import pathlib
import shutil
import sys
import tempfile

# Names in BUILD.bazel -> where they go. {lib} is the folder of libraries.
PLACES: dict[str, str] = {
    "static_library.a": "{lib}/libraregistry.a",
    "libraregistry.so": "{lib}/libraregistry.so.{version}",
    "raregistry.pc.in": "{lib}/pkgconfig/raregistry.pc",
    "raregistryConfig.cmake.in": "{lib}/cmake/raregistry/raregistryConfig.cmake",
    "raregistryConfigVersion.cmake.in":
        "{lib}/cmake/raregistry/raregistryConfigVersion.cmake",
}
# The dynamic linker looks there by itself.
SYSTEM_PREFIXES = ["/usr", "/usr/local"]


def filled(text: str, place: str, values: dict[str, str]) -> str:
    """The template with its @NAMES@; @UP@ leads from its folder to the prefix."""
    up = "/".join([".."] * place.count("/"))
    for name, value in (values | {"UP": up}).items():
        text = text.replace(f"@{name}@", value)
    return text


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
        file.name: "share/doc/raregistry/"
        + ("docs/" if file.parent.name == "docs" else "")
        + file.name
        for file in files
        if file.suffix in (".md", ".png", ".svg")
    }


def programs(files: list[pathlib.Path]) -> dict[str, str]:
    """Maps each program of programs.bzl, which Bazel puts in tools/, to its place."""
    return {f.name: f"bin/{f.name}" for f in files if f.parent.name == "tools"}


def install(
    files: list[pathlib.Path],
    prefix: str,
    lib: str,
    version: str,
    soversion: str,
    destdir: str = "",
) -> list[str]:
    """Returns the paths that were written, as they are called in the end."""
    given = {file.name: file for file in files}
    libs = given["linker_flags.txt"].read_text(encoding="utf-8").split()
    system = any(prefix == known for known in SYSTEM_PREFIXES)
    values = {
        "VERSION": version,
        "MAJOR": version.split(".", maxsplit=1)[0],
        "SOVERSION": soversion,
        "LIBDIR": lib,
        "LIBS": " ".join(libs),
        "LIBS_LIST": ";".join(libs),
        "RPATH": "" if system else "-Wl,-rpath,${libdir} ",
    }
    root = pathlib.Path(destdir + prefix)
    written: list[str] = []
    headers = {
        name: f"include/raregistry/{name}"
        for name in sorted(given)
        if name.endswith(".h")
    }
    for name, pattern in (programs(files) | PLACES | headers | manual(files)).items():
        place = pattern.format(lib=lib, version=version)
        data = given[name].read_bytes()
        if name.endswith(".in"):
            data = filled(data.decode(), place, values).encode()
        mode = 0o755 if place.startswith("bin/") else 0o644
        put(data, root / place, mode)
        written.append(f"{prefix}/{place}")
    shared = root / lib / "libraregistry.so"
    link(shared.with_name(f"{shared.name}.{soversion}"), f"{shared.name}.{version}")
    link(shared, f"{shared.name}.{soversion}")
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
