#!/usr/bin/env python3
"""Runs the procedures of docs/kubernetes.md on Kubernetes, in a guest with no network.

The guest is built in DIR on the first run. It is stopped and forgets all changes when
the command ends, unless you pass --keep. Examples:

    trial.py /tmp/guest                          # all steps
    trial.py /tmp/guest install update --keep    # leaves the guest paused
    trial.py /tmp/guest grow shrink              # continues, and stops the guest
"""

import argparse
import os
import shlex
import socket
import subprocess
import sys
import tarfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
FILES = ["docs/kubernetes.md", "examples/kubernetes", "tools/acceptance/kubernetes"]
# The emulated clock counts instructions, so a busy host causes no timeouts.
EMULATION = "-accel tcg,tb-size=1024 -icount shift=0 -cpu Nehalem -rtc clock=vm"
QEMU = """qemu-system-x86_64 -m 5G -nodefaults -nic none -display none -daemonize
    -pidfile pid -serial file:console -monitor unix:monitor,server=on,wait=off
    -drive file=root.img,format=raw,if=virtio,snapshot=on
    -drive file=files.tar,format=raw,if=virtio,readonly=on,file.locking=off
    -device virtio-rng-pci -device virtio-serial
    -chardev socket,id=agent,path=agent,server=on,wait=off
    -device virtserialport,chardev=agent,name=agent -kernel vmlinuz -initrd initrd
    -append 'root=/dev/vda console=ttyS0 quiet mitigations=off cryptomgr.notests
        init_on_alloc=0 no_timer_check tsc=reliable norandmaps'"""
UNPACK = """blockdev --flushbufs /dev/vdb && mkdir -p /trial && cd /trial &&
    tar xmf /dev/vdb && for deb in *.deb; do dpkg -x $deb /; done"""
IMPORT = "for tar in product pause; do ctr -n k8s.io images import $tar.tar; done"


def monitor(command: str) -> bool:
    """Sends a command to QEMU. Returns false if QEMU is not running."""
    with socket.socket(socket.AF_UNIX) as link:
        if link.connect_ex("monitor") != 0:
            return False
        link.sendall(command.encode() + b"\n")
        seen = b""
        while seen.count(b"(qemu)") < 2 and (data := link.recv(4096)):
            seen += data
    return True


def in_guest(script: str) -> None:
    """Runs a script, prints its output, and exits if it fails."""
    tag = os.urandom(8).hex()
    with socket.socket(socket.AF_UNIX) as link:
        link.settimeout(1800)
        link.connect("agent")
        link.sendall(f"({' '.join(script.split())}); echo {tag} $?\n".encode())
        for line in link.makefile(errors="replace"):
            if line.endswith(f"{tag} 0\n"):
                return
            if tag in line:
                break
            print(line, end="", flush=True)
    sys.exit(f"The trial failed at: {script}\nTo inspect the guest, pass --keep.")


def pack(packages: Path, images: bool) -> None:
    """Overwrites the guest's second disk, whose size must not change."""
    with open("files.tar", "r+b" if Path("files.tar").exists() else "wb") as disk:
        disk.truncate(2**30)
        with tarfile.open(fileobj=disk, mode="w", dereference=True) as tar:
            for name in FILES:
                tar.add(ROOT / name, name)
            for deb in packages.glob("*raregistry_*.deb"):
                tar.add(deb, deb.name)
            for name in ("product.tar", "pause.tar") if images else ():
                tar.add(name)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add, built = parser.add_argument, ROOT / "bazel-bin"
    add("dir", type=Path, metavar="DIR")
    add("steps", nargs="*", metavar="STEP", help="see steps.py; default: all")
    add("--packages", type=Path, help="a directory with both Debian packages and rooms")
    add("--programs", type=Path, help="a directory of programs to put into the image")
    add("--keep", action="store_true", help="pause the guest instead of stopping it")
    add("--shell", metavar="LINE", help="run this command in the guest, and no steps")
    flags = parser.parse_intermixed_args()
    packages = (flags.packages or built / "tools/package").resolve()
    programs = [(flags.packages or built / "examples").resolve() / "rooms"]
    programs += flags.programs.resolve().iterdir() if flags.programs else []
    if len(list(packages.glob("*raregistry_*.deb"))) != 2 or not programs[0].exists():
        parser.error("build one release of //:deb, //:python and //examples:rooms")
    if os.geteuid() != 0:
        parser.error("building the guest needs root; use sudo")
    flags.dir.mkdir(parents=True, exist_ok=True)
    os.chdir(flags.dir)

    if not Path("root.img").exists():
        subprocess.run([HERE / "build.sh"], check=True)
    running = monitor("stop")
    if images := not running or bool(flags.programs):
        command = [HERE / "image.sh", ROOT / "tools/package/Containerfile", packages]
        subprocess.run(["unshare", "--mount", "--net", *command, *programs], check=True)
    pack(packages, images)
    try:
        if not monitor("cont"):
            subprocess.run(shlex.split(f"{QEMU} {EMULATION}"), check=True)
        in_guest(UNPACK)
        if not running:
            in_guest("/trial/tools/acceptance/kubernetes/start.sh")
        if images:
            in_guest(f"cd /trial && {IMPORT}")
        steps = ["python3", "-u", "tools/acceptance/kubernetes/steps.py", *flags.steps]
        in_guest(f"cd /trial; {flags.shell or shlex.join(steps)}")
    finally:
        monitor("stop" if flags.keep else "quit")


if __name__ == "__main__":
    main()
