"""Where the processes run: in network namespaces, or else on loopback."""

import ctypes
import os
import pathlib
import random
import shutil
import subprocess
from collections.abc import Iterable

import skip
import supervisor
from ports import free_ports

CLONE_NEWUSER = 0x10000000
CLONE_NEWNET = 0x40000000
# A user's node may listen on the default ports of all loopback addresses.
PEER_PORT, CLIENT_PORT = free_ports(2)

Link = tuple[str, str]  # packets from the first address to the second


def entries(hosts: Iterable[str]) -> list[str]:
    """Returns the entries of the `cluster` setting for one node on each host."""
    return [
        f"{node}={host}:{PEER_PORT}/{host}:{CLIENT_PORT}"
        for node, host in enumerate(hosts, 1)
    ]


class Network:
    """All hosts are on loopback, each with an address of its own."""

    def __init__(self) -> None:
        self._prefix = f"127.{random.randint(1, 254)}.{random.randint(1, 254)}"
        self._hosts = 1
        self.own_address = f"{self._prefix}.1"

    def add_host(self) -> str:
        self._hosts += 1
        return f"{self._prefix}.{self._hosts}"

    def command(self, host: str, words: list[str]) -> list[str]:
        """The command that runs `words` on the host, as the same process."""
        return words


class Namespaces(Network):
    """Moves this process into a new namespace, which routes between one per host.

    Nothing is connected to the machine's own network, or changes it.
    """

    def __init__(self) -> None:
        _enter_new_namespace()
        self.own_address = "10.0.0.1"
        self._keepers: dict[str, subprocess.Popen[bytes]] = {}
        pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        self._ip(
            "link set lo up",
            f"address add {self.own_address}/32 dev lo",
            # The rules of `cut` must also apply to packets for this namespace itself.
            "rule add priority 100 lookup local",
            "rule del priority 0",
        )

    @staticmethod
    def available() -> bool:
        """Tries every step in a child process, because entering cannot be undone."""

        def attempt() -> int:
            try:
                network = Namespaces()
                network.cut([(network.add_host(), network.own_address)])
            except (OSError, subprocess.CalledProcessError):
                return 1
            return 0

        works = os.waitpid(supervisor.fork(attempt), 0)[1] == 0
        if "TEST_TARGET" in os.environ:
            skip.has(works, "network namespaces and the program ip, for partitions")
        return works

    def add_host(self) -> str:
        number = len(self._keepers) + 2
        host = f"10.0.0.{number}"
        # `cat` keeps the namespace alive, and its echo shows that the namespace exists.
        keeper = subprocess.Popen(
            ["unshare", "--net", "cat"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            bufsize=0,
        )
        assert keeper.stdin is not None and keeper.stdout is not None
        keeper.stdin.write(b"\n")
        if not keeper.stdout.read(1):
            raise OSError("unshare could not create a network namespace")
        self._keepers[host] = keeper
        self._ip(
            f"link add host{number} type veth peer name eth0 netns {keeper.pid}",
            f"link set host{number} up",
            f"route add {host}/32 dev host{number}",
        )
        self._ip(
            "link set lo up",
            f"address add {host}/32 dev eth0",
            "link set eth0 up",
            f"route add default via {self.own_address} dev eth0 onlink",
            host=host,
        )
        return host

    def command(self, host: str, words: list[str]) -> list[str]:
        return ["nsenter", f"--net=/proc/{self._keepers[host].pid}/ns/net", *words]

    def cut(self, links: Iterable[Link]) -> None:
        """Drops their packets silently."""
        self._rules("add priority 10 blackhole", links)

    def heal(self, links: Iterable[Link]) -> None:
        self._rules("del priority 10 blackhole", links)

    def forbid(self, links: Iterable[Link]) -> None:
        """Refuses their connections for the rest of the run."""
        self._rules("add priority 20 prohibit", links)

    def _rules(self, action: str, links: Iterable[Link]) -> None:
        self._ip(*(f"rule {action} from {a} to {b}" for a, b in links))

    def _ip(self, *lines: str, host: str = "") -> None:
        # /usr/sbin is not in every user's PATH.
        ip = shutil.which("ip") or "/usr/sbin/ip"
        words = [ip, "-batch", "-"]
        subprocess.run(
            self.command(host, words) if host else words,
            input="\n".join(lines) + "\n",
            text=True,
            check=True,
        )


def _enter_new_namespace() -> None:
    """A process without privileges gets them in a user namespace of its own."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNET) == 0:
        return
    user, group = os.geteuid(), os.getegid()
    if libc.unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")
    pathlib.Path("/proc/self/setgroups").write_text("deny")
    pathlib.Path("/proc/self/uid_map").write_text(f"0 {user} 1")
    pathlib.Path("/proc/self/gid_map").write_text(f"0 {group} 1")
