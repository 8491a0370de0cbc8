"""Makes an installation independent of the toolchain that ./bazelw has provided.

The shared libraries of a conda-forge environment are copied into the installation. An
application's search path gets only PUBLIC, so that it keeps its own OpenSSL and
Protobuf. A build with Debian's libraries needs no copies, and only loses its search
path.
"""

import os
import pathlib
import re
import subprocess
import tempfile

PUBLIC = "raregistry"
PRIVATE = "raregistry/private"
# The application's compiler may be older than the one that built the library.
RUNTIME = ["-lstdc++"]


def dynamic_entries(file: pathlib.Path, tag: str) -> list[str]:
    headers = subprocess.check_output(["objdump", "-p", file], text=True)
    return re.findall(rf"^ +(?:{tag}) +(.+)$", headers, re.M)


def directory_of(soname: str) -> str:
    public = soname.startswith(("libstdc++", "libgcc_s", "libabsl_"))
    return PUBLIC if public else PRIVATE


class Bundle:
    """Collects the libraries that are needed from `source`, a lib directory."""

    def __init__(self, source: pathlib.Path) -> None:
        self._source = source
        self._needed: set[str] = set()
        self.is_conda = (source.parent / "conda-meta").is_dir()

    @staticmethod
    def of(binary: pathlib.Path) -> "Bundle | None":
        """Returns None if `binary` uses only the system's libraries."""
        for path in ":".join(dynamic_entries(binary, "RPATH|RUNPATH")).split(":"):
            if os.path.isabs(path) and os.path.isfile(f"{path}/../bazelrc"):
                return Bundle(pathlib.Path(path))
        return None

    def linker_flags(self, flags: list[str]) -> list[str]:
        """Returns flags that name the copies, below ${libdir}."""
        result: list[str] = []
        directories: set[str] = set()
        for flag in flags + RUNTIME:
            file = self._source / f"lib{flag.removeprefix('-l')}.so"
            if not file.exists():
                result.append(flag)
                continue
            (soname,) = dynamic_entries(file, "SONAME")
            self._needed.add(soname)
            directories.add("${libdir}/" + directory_of(soname))
            result.append(f"-l:{soname}")
        options = ("-L", "-Wl,-rpath,")
        return [o + d for d in sorted(directories) for o in options] + result

    def relocate(self, files: dict[str, bytes], lib: str) -> dict[str, bytes]:
        """Returns `files` with relative search paths, preceded by their libraries."""
        files = {place: self._patch(data, place, lib) for place, data in files.items()}
        copies: dict[str, bytes] = {}
        while self._needed:
            file = self._source / self._needed.pop()
            place = f"{lib}/{directory_of(file.name)}/{file.name}"
            if place not in copies and file.exists():
                copies[place] = self._patch(file.read_bytes(), place, lib)
        return copies | files

    def _patch(self, data: bytes, place: str, lib: str) -> bytes:
        # OpenSSL would look for its configuration and modules in the environment.
        # patchelf also leaves the text of a removed search path in the file.
        environment = bytes(self._source.parent)
        data = data.replace(environment, b"/nonexistent".ljust(len(environment), b"/"))
        if not data.startswith(b"\x7fELF"):
            return data
        up = os.path.relpath(lib, os.path.dirname(place))
        path = f"$ORIGIN/{up}/{PUBLIC}:$ORIGIN/{up}/{PRIVATE}"
        with tempfile.TemporaryDirectory() as directory:
            file = pathlib.Path(directory, "binary")
            file.write_bytes(data)
            command = ["patchelf", "--remove-rpath"]
            if self.is_conda:
                self._needed.update(dynamic_entries(file, "NEEDED"))
                patchelf = str(self._source.parent / "bin/patchelf")
                # Unlike RUNPATH, RPATH takes precedence over LD_LIBRARY_PATH.
                command = [patchelf, "--force-rpath", "--set-rpath", path]
            subprocess.run([*command, file], check=True)
            return file.read_bytes()
