"""Runs the steps and the entry point of the Containerfile without a container engine.

    debootstrap --variant=minbase bookworm ROOT
    python3 tools/package/container_check.py ROOT bazel-bin/tools/package

Run both commands as root. ROOT takes the place of the base image, and is modified. The
RUN step uses the network to install packages. The node then runs as process 1 in its
own network namespace, and is tested through a veth pair from a second namespace.
"""

import contextlib
import dataclasses
import json
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys
from typing import Iterator

CONTAINERFILE = pathlib.Path(__file__).with_name("Containerfile")
ADDRESS = "192.0.2.2"
# Runs a command in the root directory $0 as the user $1, with a container's mounts.
ENTER = """set -e
mount -t proc proc "$0/proc"
mount --rbind /dev "$0/dev"
mount -t tmpfs -o size=64m tmpfs "$0/dev/shm"
user=$1; shift
exec chroot --userspec="$user" "$0" "$@"
"""


@dataclasses.dataclass
class Image:
    root: pathlib.Path
    user: str = "0:0"
    environment: dict[str, str] = dataclasses.field(
        default_factory=lambda: {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
    )
    entry_point: list[str] = dataclasses.field(default_factory=list)
    health_check: list[str] = dataclasses.field(default_factory=list)
    stop_signal: int = signal.SIGTERM

    def command(self, words: list[str], namespace: str = "", **more: str) -> list[str]:
        variables = [f"{k}={v}" for k, v in (self.environment | more).items()]
        return [
            *(["ip", "netns", "exec", namespace] if namespace else []),
            *["unshare", "--mount", "--pid", "--kill-child", "sh", "-c", ENTER],
            *[str(self.root), self.user, "env", "-i", *variables, *words],
        ]


def build(root: pathlib.Path, context: pathlib.Path) -> Image:
    image = Image(root)
    for line in CONTAINERFILE.read_text("utf-8").replace("\\\n", "").splitlines():
        keyword, _, rest = line.partition(" ")
        if keyword == "COPY":
            pattern, target = rest.split()
            for file in context.glob(pattern):
                shutil.copy(file, root / target.lstrip("/"))
        elif keyword == "RUN":
            subprocess.run(image.command(["sh", "-c", rest]), check=True)
        elif keyword == "ENV":
            for pair in shlex.split(rest):
                name, _, value = pair.partition("=")
                image.environment[name] = value
        elif keyword == "USER":
            image.user = rest
        elif keyword == "STOPSIGNAL":
            image.stop_signal = signal.Signals[rest]
        elif keyword == "HEALTHCHECK":
            image.health_check = json.loads(rest.partition(" CMD ")[2])
        elif keyword == "ENTRYPOINT":
            image.entry_point = json.loads(rest)
        elif keyword not in ("", "#", "ARG", "FROM", "VOLUME", "EXPOSE"):
            sys.exit(f"container_check.py does not implement {keyword}")
    return image


@contextlib.contextmanager
def network() -> Iterator[tuple[str, str]]:
    """Yields the names of two connected namespaces. The first one has ADDRESS."""
    inside, outside = (f"raregistry-{os.getpid()}-{side}" for side in ("in", "out"))
    with contextlib.ExitStack() as stack:
        for name in (inside, outside):
            subprocess.run(["ip", "netns", "add", name], check=True)
            stack.callback(subprocess.call, ["ip", "netns", "delete", name])
        for arguments in (
            f"{inside} link add eth0 type veth peer name eth0 netns {outside}",
            f"{inside} address add {ADDRESS}/24 dev eth0",
            f"{outside} address add 192.0.2.1/24 dev eth0",
            f"{inside} link set lo up",
            f"{inside} link set eth0 up",
            f"{outside} link set eth0 up",
        ):
            subprocess.run(["ip", "-n", *arguments.split()], check=True)
        yield inside, outside


@contextlib.contextmanager
def container(image: Image, namespace: str, **variables: str) -> Iterator[None]:
    command = image.command(image.entry_point, namespace, **variables)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as parent:
        try:
            assert parent.stdout is not None
            if not any(line.startswith("ready") for line in parent.stdout):
                sys.exit("the entry point exited before the node was ready")
            yield
            children = pathlib.Path(f"/proc/{parent.pid}/task/{parent.pid}/children")
            os.kill(int(children.read_text("utf-8")), image.stop_signal)
            if parent.wait(timeout=30) != 0:
                sys.exit(f"the stopped node exited with code {parent.returncode}")
        finally:
            parent.kill()


def expect(claim: str, command: list[str], text: str = "") -> None:
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0 or text not in done.stdout:
        sys.exit(f"FAILED: {claim}: exit code {done.returncode}: {done.stdout}")
    print(f"ok: {claim}", flush=True)


def check(image: Image, inside: str, outside: str) -> None:
    ctl = image.command(["registryctl", f"--endpoints={ADDRESS}:7200"], outside)
    curl = ["ip", "netns", "exec", outside, "curl", "-fsS", "--noproxy", "*"]
    refused = subprocess.run(image.command(image.entry_point, inside), timeout=30)
    if refused.returncode != 2:
        sys.exit("FAILED: the node must refuse plaintext HTTP that nobody asked for")
    image.environment["RAREGISTRY_NODE_PLAINTEXT"] = "http"
    health = image.command(image.health_check, inside)
    with container(image, inside):
        expect("the client port responds", ctl + ["create", "s", "--kind=unique"])
        expect("a name is registered", ctl + ["register", "s", "k", "v1", "--ttl=1h"])
        expect("the HTTP port has it", curl + [f"{ADDRESS}:7280/v1/names/s/k"], "v1")
        expect("the health check passes", health)
    if subprocess.run(health, capture_output=True).returncode == 0:
        sys.exit("FAILED: the health check passes without a node")
    with container(image, inside):
        expect("the name survives a restart", ctl + ["lookup", "s", "k"], "v1")
    with container(
        image,
        inside,
        RAREGISTRY_DATA_DIR="/var/lib/raregistry/second",
        RAREGISTRY_CLUSTER=f"1=192.0.2.1:7101/192.0.2.1:7200,"
        f"2={ADDRESS}:7101/{ADDRESS}:7200",
    ):
        expect("the health check passes without a leader", health)
        expect("the node is live without a leader", curl + [f"{ADDRESS}:7280/livez"])


def main() -> None:
    if len(sys.argv) != 3 or os.geteuid() != 0:
        sys.exit(__doc__)
    root, context = (pathlib.Path(word).resolve() for word in sys.argv[1:])
    if root == pathlib.Path("/") or not (root / "etc/debian_version").exists():
        sys.exit(f"{root} is not a separate Debian system; create one with debootstrap")
    image = build(root, context)
    with network() as (inside, outside):
        check(image, inside, outside)


if __name__ == "__main__":
    main()
