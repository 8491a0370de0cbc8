"""Makes the Debian package: deb.py OUTPUT.deb --files F... --version=V --soversion=N

The package depends on the libraries that its programs are linked with, under the names
and versions of the Debian release that builds it. The service's files are in debian/.
"""

import argparse
import pathlib
import subprocess
import sys
import tempfile

import deb_builder
import install
import man_page

DESCRIPTION = """process registry for service discovery and distributed locks
 This package contains registryd (a node of the cluster), registryctl (the
 command-line client), the diagnostic programs raregistry-replay and
 raregistry-wal-dump, raregistry-demo, the C++ client library and the manual."""


def output(*command: str) -> str:
    return subprocess.run(
        command, check=True, stdout=subprocess.PIPE, text=True
    ).stdout


def architecture() -> str:
    return output("dpkg", "--print-architecture").strip()


def multiarch() -> str:
    return output("gcc", "-print-multiarch").strip()


def needed_packages(binaries: list[pathlib.Path]) -> str:
    """Returns the Depends entries for the libraries that the binaries need."""
    with tempfile.TemporaryDirectory() as directory:
        # dpkg-shlibdeps runs only in a source package.
        install.put(b"Source: raregistry\n", pathlib.Path(directory, CONTROL), 0o644)
        # The dynamic linker of this machine may prefer the compiler's own runtime.
        system = [f"-l{top}/{multiarch()}" for top in ("/lib", "/usr/lib")]
        found = subprocess.check_output(
            ["dpkg-shlibdeps", "-O", "--warnings=0", *system, *map(str, binaries)],
            cwd=directory,
            text=True,
        )
    return found.strip().removeprefix("shlibs:Depends=")


CONTROL = "debian/control"
# postinst calls useradd, and the unit calls kill.
SERVICE_DEPENDS = "passwd, procps"
# Maps the files in debian/ to their destinations.
SERVICE = {
    "raregistry.service": "usr/lib/systemd/system/raregistry.service",
    "registryd.conf": "etc/raregistry/registryd.conf",
    "alerts.yml": "usr/share/raregistry/alerts.yml",
}
SCRIPTS = ["preinst", "postinst", "prerm", "postrm"]


def add_service(root: pathlib.Path, version: str, soversion: str) -> None:
    for name, path in SERVICE.items():
        install.put((deb_builder.DEBIAN / name).read_bytes(), root / path, 0o644)
    control = root / "DEBIAN"
    for name in SCRIPTS:
        install.put((deb_builder.DEBIAN / name).read_bytes(), control / name, 0o755)
    conffile = f"/{SERVICE['registryd.conf']}\n"
    (control / "conffiles").write_text(conffile, encoding="utf-8")
    libraries = [
        f"{name} {soversion} raregistry (>= {version})\n"
        for name in ("libraregistry", "libraregistry-simulation")
    ]
    (control / "shlibs").write_text("".join(libraries), encoding="utf-8")
    share = root / "usr/share"
    for program in (root / "usr/bin").iterdir():
        place, page = man_page.render(program, version)
        install.put(page, share / place, 0o644)
    completion = output(str(root / "usr/bin/registryctl"), "completion", "bash")
    install.put(
        completion.encode(), share / "bash-completion/completions/registryctl", 0o644
    )


def make(target: pathlib.Path, args: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        files = [pathlib.Path(file) for file in args.files]
        lib = f"lib/{multiarch()}"
        install.install(
            files, "/usr", lib, args.version, args.soversion, destdir=folder
        )
        programs = sorted((root / "usr/bin").iterdir())
        shared = sorted((root / "usr" / lib).glob(f"*.so.{args.version}"))
        for binary in programs + shared:
            subprocess.run(["strip", "--strip-unneeded", str(binary)], check=True)
        control = root / "DEBIAN"
        control.mkdir()
        add_service(root, args.version, args.soversion)
        (control / "triggers").write_text("activate-noawait ldconfig\n")
        fields = {
            "Package": "raregistry",
            "Version": args.version,
            "Architecture": architecture(),
            "Depends": f"{needed_packages(programs + shared)}, {SERVICE_DEPENDS}",
            "Suggests": "libabsl-dev, libprotobuf-dev, libssl-dev",
            "Section": "net",
            "Description": DESCRIPTION,
        }
        deb_builder.build(root, target, fields)


if __name__ == "__main__":
    make(pathlib.Path(sys.argv[1]), install.parse(sys.argv[2:]))
