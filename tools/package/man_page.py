"""Makes the man page of a program from its --help."""

import gzip
import pathlib
import subprocess

# The manual section and the summary of each program that is not a general tool.
PAGES = {
    "registryd": (8, "node"),
    "registryctl": (1, "client"),
    "raregistry-demo": (1, "demonstration"),
    "raregistry-replay": (1, "debugger for the recordings"),
    "raregistry-wal-dump": (1, "inspector for the data directories"),
}


def render(program: pathlib.Path, version: str) -> tuple[str, bytes]:
    """Returns the page's path, which begins with man/, and its compressed text."""
    name = program.name
    section, role = PAGES.get(name, (1, "tool"))
    said = subprocess.check_output([program, "--help"], text=True).strip("\n")
    text = said.replace("\\", "\\e").replace("-", "\\-")
    lines = [
        f"\\&{line}" if line[:1] in ("'", ".") else line for line in text.split("\n")
    ]
    page = [
        f'.TH {name.upper()} {section} "" "RaRegistry {version}"',
        ".SH NAME",
        f"{name} \\- {role} of a RaRegistry cluster",
        ".SH DESCRIPTION",
        ".nf",
        *lines,
        ".fi",
        "",
    ]
    compressed = gzip.compress("\n".join(page).encode(), mtime=0)
    return f"man/man{section}/{name}.{section}.gz", compressed
