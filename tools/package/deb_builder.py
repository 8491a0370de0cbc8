"""The steps that all of the project's Debian packages have in common."""

import email.utils
import gzip
import hashlib
import os
import pathlib
import subprocess

import install

DEBIAN = pathlib.Path(__file__).resolve().parent / "debian"
# Debian requires an address. The project has none, so this address is in a domain that
# is reserved for examples.
MAINTAINER = "RaRegistry maintainers <raregistry@example.org>"
# The time of every file and of the changelog entry (2026-01-01). A fixed time makes the
# packages reproducible.
BUILD_TIME = 1767225600


def compressed(text: str) -> bytes:
    return gzip.compress(text.encode(), mtime=0)


def add_documents(root: pathlib.Path, package: str, version: str) -> None:
    directory = root / "usr/share/doc" / package
    install.put((DEBIAN / "copyright").read_bytes(), directory / "copyright", 0o644)
    date = email.utils.formatdate(BUILD_TIME).replace("-0000", "+0000")
    changelog = (
        f"{package} ({version}) unstable; urgency=medium\n\n"
        "  * CHANGELOG.md in the package raregistry lists the changes.\n\n"
        f" -- {MAINTAINER}  {date}\n"
    )
    install.put(compressed(changelog), directory / "changelog.gz", 0o644)


def build(root: pathlib.Path, target: pathlib.Path, fields: dict[str, str]) -> None:
    """Packs the files under `root`. `fields` are the package's own control fields."""
    add_documents(root, fields["Package"], fields["Version"])
    control = root / "DEBIAN"
    size = 0
    sums = ""
    for file in sorted(root.rglob("*")):
        if file.is_file() and not file.is_symlink() and file.parent != control:
            data = file.read_bytes()
            size += len(data)
            digest = hashlib.md5(data, usedforsecurity=False).hexdigest()
            sums += f"{digest}  {file.relative_to(root)}\n"
    install.put(sums.encode(), control / "md5sums", 0o644)
    common = {
        "Maintainer": MAINTAINER,
        "Installed-Size": str(size // 1024),
        "Priority": "optional",
    }
    text = "".join(f"{name}: {value}\n" for name, value in (fields | common).items())
    install.put(text.encode(), control / "control", 0o644)
    for directory, _, _ in os.walk(root):
        os.chmod(directory, 0o755)
    subprocess.run(
        # The default level of xz takes half a minute of each build.
        ["dpkg-deb", "--root-owner-group", "-Zxz", "-z1"]
        + ["--build", str(root), str(target)],
        check=True,
        stdout=subprocess.DEVNULL,
        env=os.environ | {"SOURCE_DATE_EPOCH": str(BUILD_TIME)},
    )
