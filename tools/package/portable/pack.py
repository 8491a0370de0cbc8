"""Writes the release archive and its checksum file.

The archive depends only on the contents of its files: the order, owners, modes and
times of its entries are fixed.
"""

import argparse
import gzip
import hashlib
import io
import os
import pathlib
import re
import subprocess
import tarfile

import install
import man_page

# One header of each library that is compiled into the programs from its headers. The
# link maps name all other libraries.
HEADERS = [
    "/usr/include/asio.hpp",
    "/usr/include/boost/version.hpp",
    "/usr/include/fmt/format.h",
    "/usr/include/nlohmann/json.hpp",
    "/usr/include/spdlog/spdlog.h",
]
CMAKE_LISTS = b"""# For FetchContent and add_subdirectory. This builds nothing.
set(_raregistry_scope GLOBAL)
include("${CMAKE_CURRENT_LIST_DIR}/lib/cmake/raregistry/raregistryConfig.cmake")
"""
# The compiler need not be a Debian package.
GCC_ARCHIVES = ("libstdc++.a", "libgcc.a", "libgcc_eh.a")
GCC_NOTICE = b"""The programs contain parts of libgcc and libstdc++, the runtime of GCC.
Copyright Free Software Foundation, Inc.
License: GPL 3 or later, with the GCC Runtime Library Exception 3.1.
See https://www.gnu.org/licenses/gcc-exception-3.1.html.
"""
COMMON_LICENSES = pathlib.Path("/usr/share/common-licenses")
# 2020-01-01. GNU tar warns about the time 0.
ENTRY_TIME = 1577836800
CMAKE_DIGEST = b"""set_property(TARGET raregistry::raregistry raregistry::isolated
  APPEND PROPERTY INTERFACE_COMPILE_DEFINITIONS RAREGISTRY_ARCHIVE_%s)
"""


def query(*arguments: str) -> list[str]:
    command = ["dpkg-query", *arguments]
    return subprocess.check_output(command, text=True).splitlines()


def linked_packages(maps: list[pathlib.Path]) -> list[str]:
    """Returns the Debian packages whose code is in the programs."""
    files = set(HEADERS)
    for link_map in maps:
        text = link_map.read_text(encoding="utf-8")
        archives = set(re.findall(r"^(/\S+\.a)\(", text, re.M))
        files |= {os.path.realpath(archive) for archive in archives}
    files = {file for file in files if not file.endswith(GCC_ARCHIVES)}
    return sorted({line.split(":")[0] for line in query("-S", *sorted(files))})


def licenses(packages: list[str]) -> dict[str, bytes]:
    """Returns each package's copyright file, and the license texts that it cites."""
    files = {"licenses/gcc.txt": GCC_NOTICE}
    for package in packages:
        notice = pathlib.Path("/usr/share/doc", package, "copyright").read_bytes()
        files[f"licenses/{package}.txt"] = notice
        for cited in re.findall(rb"common-licenses/([\w.+-]*\w)", notice):
            text = COMMON_LICENSES / cited.decode()
            if text.exists():
                files[f"licenses/common-licenses/{text.name}"] = text.read_bytes()
    versions = query("-W", "-f=${Package} ${Version}\n", *packages)
    gcc = subprocess.check_output(["g++", "-dumpfullversion"], text=True)
    versions.append(f"gcc {gcc.strip()}")
    files["licenses/VERSIONS"] = "".join(f"{v}\n" for v in versions).encode()
    return files


def library(inputs: list[pathlib.Path], version: str) -> dict[str, bytes]:
    """Returns the isolated library, with its headers and the files of build systems."""
    files = install.contents(inputs, {"VERSION": version, "LIBDIR": "lib"})
    # As the only library, it also has the default name.
    files["lib/pkgconfig/raregistry.pc"] = files["lib/pkgconfig/raregistry-isolated.pc"]
    # Every archive has the same file times, so only a changed flag causes a rebuild.
    digest = hashlib.sha256(checksums(files)).hexdigest()[:16]
    files["CMakeLists.txt"] = CMAKE_LISTS + CMAKE_DIGEST % digest.encode()
    return files | {"WORKSPACE": b'workspace(name = "raregistry")\n'}


def checksums(files: dict[str, bytes]) -> bytes:
    """Returns the input for `sha256sum --check`."""
    return "".join(
        f"{hashlib.sha256(data).hexdigest()}  {name}\n"
        for name, data in sorted(files.items())
    ).encode()


def pack(top: str, files: dict[str, bytes]) -> bytes:
    """Returns a compressed tar file that has `files` in the directory `top`."""
    paths = {pathlib.PurePath(top, name): data for name, data in files.items()}
    directories = {parent for path in paths for parent in path.parents if parent.name}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.USTAR_FORMAT) as tar:
        for path in sorted(directories | paths.keys()):
            entry = tarfile.TarInfo(str(path))
            entry.mtime = ENTRY_TIME
            entry.mode = 0o755
            if path in directories:
                entry.type = tarfile.DIRTYPE
                tar.addfile(entry)
                continue
            if path.parent.name != "bin":
                entry.mode = 0o644
            entry.size = len(paths[path])
            tar.addfile(entry, io.BytesIO(paths[path]))
    return gzip.compress(packed.getvalue(), compresslevel=6, mtime=0)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("archive", type=pathlib.Path)
    parser.add_argument("--version", required=True)
    for flag in ("--programs", "--maps", "--documents", "--service", "--library"):
        parser.add_argument(flag, nargs="+", type=pathlib.Path, required=True)
    args = parser.parse_args()
    files = licenses(linked_packages(args.maps))
    files |= {f"bin/{file.name}": file.read_bytes() for file in args.programs}
    files |= {str(file): file.read_bytes() for file in args.documents}
    files |= install.without_dead_links(files)
    files |= dict(man_page.render(file, args.version) for file in args.programs)
    for file in args.service:
        text = file.read_bytes().replace(b"=/usr/bin/", b"=/usr/local/bin/")
        files[f"service/{file.name}"] = text
    files |= library(args.library, args.version)
    files["SHA256SUMS"] = checksums(files)
    name = args.archive.name
    packed = pack(name.removesuffix(".tar.gz"), files)
    args.archive.write_bytes(packed)
    args.archive.with_name(f"{name}.sha256").write_bytes(checksums({name: packed}))


if __name__ == "__main__":
    main()
