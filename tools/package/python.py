"""Packs the Python package: python.py WHEEL_OR_DEB --version=V FILE...

A wheel is a zip of the files with a list of them (PEP 427). There is nothing to
compile, so no build system is needed.
"""

import argparse
import base64
import hashlib
import pathlib
import tempfile
import zipfile

import deb_builder
import install

SUMMARY = "names that running programs hold in a cluster"


def wheel(target: pathlib.Path, version: str, files: list[pathlib.Path]) -> None:
    info = f"raregistry-{version}.dist-info"
    content = {f"raregistry/{file.name}": file.read_bytes() for file in files}
    content[f"{info}/METADATA"] = (
        f"Metadata-Version: 2.1\nName: raregistry\nVersion: {version}\n"
        f"Summary: {SUMMARY}\nLicense: Apache-2.0\nRequires-Python: >=3.9\n"
    ).encode()
    content[f"{info}/WHEEL"] = (
        b"Wheel-Version: 1.0\nGenerator: raregistry\nRoot-Is-Purelib: true\n"
        b"Tag: py3-none-any\n"
    )
    record = ""
    for name, data in content.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode()
        record += f"{name},sha256={digest.rstrip('=')},{len(data)}\n"
    content[f"{info}/RECORD"] = (record + f"{info}/RECORD,,\n").encode()
    with zipfile.ZipFile(target, "w", zipfile.ZIP_DEFLATED) as packed:
        for name, data in content.items():
            entry = zipfile.ZipInfo(name)  # of 1980: the same files, the same wheel
            entry.external_attr = 0o644 << 16
            packed.writestr(entry, data, zipfile.ZIP_DEFLATED)


def deb(target: pathlib.Path, version: str, files: list[pathlib.Path]) -> None:
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        place = root / "usr/lib/python3/dist-packages/raregistry"
        for file in files:
            install.put(file.read_bytes(), place / file.name, 0o644)
        fields = {
            "Package": "python3-raregistry",
            "Version": version,
            "Architecture": "all",
            "Depends": "python3:any (>= 3.9)",
            "Section": "python",
            "Description": f"{SUMMARY}\n This package contains the Python client.",
        }
        deb_builder.build(root, target, fields)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("output", type=pathlib.Path)
    parser.add_argument("--version", required=True)
    parser.add_argument("files", nargs="+", type=pathlib.Path)
    args = parser.parse_args()
    files: list[pathlib.Path] = sorted(args.files)
    make = wheel if args.output.suffix == ".whl" else deb
    make(args.output, args.version, files)


if __name__ == "__main__":
    main()
