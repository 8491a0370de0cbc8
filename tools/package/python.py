"""Packs the Python package: python.py WHEEL_OR_DEB --version=V FILE...

This module is also the build backend (PEP 517) that pyproject.toml names, so it must
run on Python 3.9 with the standard library. It runs in the root of the source tree.
A wheel is a zip of the files with a list of them (PEP 427).
"""

import argparse
import base64
import hashlib
import io
import pathlib
import runpy
import tarfile
import tempfile
import zipfile

SUMMARY = "names that running programs hold in a cluster"
PACKAGE = pathlib.Path("net/python/raregistry")
VERSION_FILE = "tools/package/version.bzl"


def sources() -> list[pathlib.Path]:
    return sorted([*PACKAGE.glob("*.py"), PACKAGE / "py.typed"])


def build_wheel(
    wheel_directory: str,
    config_settings: object = None,
    metadata_directory: object = None,
) -> str:
    return wheel_in(wheel_directory, modules(sources()))


def build_editable(
    wheel_directory: str,
    config_settings: object = None,
    metadata_directory: object = None,
) -> str:
    """PEP 660. A .pth file would also make the package's siblings importable."""
    link = (
        f"__path__ = [{str(PACKAGE.resolve())!r}]\n"
        "__file__ = __path__[0] + '/__init__.py'\n"
        "with open(__file__, 'rb') as _file:\n"
        "    exec(compile(_file.read(), __file__, 'exec'))\n"
    )
    return wheel_in(wheel_directory, {"raregistry/__init__.py": link.encode()})


def wheel_in(directory: str, content: dict[str, bytes]) -> str:
    version = runpy.run_path(VERSION_FILE)["VERSION"]
    name = f"raregistry-{version}-py3-none-any.whl"
    wheel(pathlib.Path(directory, name), version, content)
    return name


def modules(files: list[pathlib.Path]) -> dict[str, bytes]:
    return {f"raregistry/{file.name}": file.read_bytes() for file in files}


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    version = runpy.run_path(VERSION_FILE)["VERSION"]
    paths = ["LICENSE", "pyproject.toml", "tools/package/python.py", VERSION_FILE]
    paths += map(str, sources())
    content = {path: pathlib.Path(path).read_bytes() for path in paths}
    content["PKG-INFO"] = metadata(version)
    name = f"raregistry-{version}.tar.gz"
    with tarfile.open(pathlib.Path(sdist_directory, name), "w:gz") as packed:
        for path, data in content.items():
            entry = tarfile.TarInfo(f"raregistry-{version}/{path}")
            entry.size = len(data)
            packed.addfile(entry, io.BytesIO(data))
    return name


def metadata(version: str) -> bytes:
    return (
        f"Metadata-Version: 2.2\nName: raregistry\nVersion: {version}\n"
        f"Summary: {SUMMARY}\nLicense: Apache-2.0\nRequires-Python: >=3.9\n"
        "Classifier: Operating System :: POSIX :: Linux\n"
    ).encode()


def wheel(target: pathlib.Path, version: str, content: dict[str, bytes]) -> None:
    info = f"raregistry-{version}.dist-info"
    content[f"{info}/LICENSE"] = pathlib.Path("LICENSE").read_bytes()
    content[f"{info}/METADATA"] = metadata(version)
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
    # The source distribution does not contain these modules.
    import deb_builder
    import install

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
    if args.output.suffix == ".whl":
        wheel(args.output, args.version, modules(files))
    else:
        deb(args.output, args.version, files)


if __name__ == "__main__":
    main()
