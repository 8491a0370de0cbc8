"""A backup, and the commands of registryd that write a data directory."""

import contextlib
import os
import pathlib
import re
import socket
import subprocess
import tempfile
import unittest
from typing import Any, Iterator, Optional

from cluster import TIMEOUT, Cluster

REGISTRYD = os.path.abspath(os.environ.get("REGISTRYD", "tools/registryd"))
REGISTRYCTL = os.path.abspath(os.environ.get("REGISTRYCTL", "tools/registryctl"))
NAMES = 8
LISTEN = ["--peer_listen=127.0.0.1:0", "--client_listen=127.0.0.1:0"]


def run(words: list[str], **more: Any) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        words, capture_output=True, text=True, timeout=TIMEOUT, check=False, **more
    )


def contents(directory: pathlib.Path) -> dict[str, Optional[bytes]]:
    """Everything below `directory`, by relative name. A directory has None."""
    return {
        str(path.relative_to(directory)): None if path.is_dir() else path.read_bytes()
        for path in directory.rglob("*")
    }


@contextlib.contextmanager
def started(words: list[str], **more: Any) -> Iterator["subprocess.Popen[str]"]:
    """A process that is killed at the end of the block."""
    pipe = subprocess.PIPE
    with subprocess.Popen(words, stdout=pipe, stderr=pipe, text=True, **more) as child:
        try:
            yield child
        finally:
            child.kill()


class DiskCase(unittest.TestCase):
    """Has a running `cluster` with NAMES names, and a `backup` of it."""

    cluster: Cluster
    backup: pathlib.Path
    addresses: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(REGISTRYD, REGISTRYCTL, "recorder_mib = 1\n")
        cls.addClassCleanup(cls.cluster.close)
        # The backup is larger than the buffer of a pipe.
        lines = ['{"registry":"s","kind":"unique"}'] + [
            f'{{"registry":"s","key":"k{n}","value":"{"v" * 20_000}"}}'
            for n in range(NAMES)
        ]
        cls.cluster.ctl("import", "-", text="\n".join(lines) + "\n")
        cls.backup = cls.cluster.directory / "names.backup"
        cls.cluster.ctl("backup", str(cls.backup))
        # These ports are reserved and refuse connections, like a stopped member's.
        addresses = []
        for _ in range(2):
            reserved = socket.socket()
            cls.addClassCleanup(reserved.close)
            reserved.bind(("127.0.0.1", 0))
            addresses.append(f"127.0.0.1:{reserved.getsockname()[1]}")
        cls.addresses = "/".join(addresses)

    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = pathlib.Path(directory.name)
        self.program = REGISTRYD

    def registryd(self, data: pathlib.Path, *words: str) -> list[str]:
        """The command for the only node of a cluster, with its data in `data`."""
        return [self.program, *words, f"--data_dir={data}", "--node=1"] + [
            "--cluster_token=t",
            f"--cluster=1={self.addresses}",
            "--recorder_mib=1",
        ]

    def expect(self, code: int, words: list[str], **more: Any) -> str:
        """Runs a command, and returns its standard output and standard error."""
        done = run(words, **more)
        self.assertEqual(done.returncode, code, f"{words}: {done.stderr}")
        return done.stdout + done.stderr

    def restored(self, data: pathlib.Path) -> pathlib.Path:
        self.expect(0, self.registryd(data, "restore", str(self.backup), "--now"))
        return data

    def inspect(self, data: pathlib.Path) -> tuple[int, int]:
        """The number of names in a valid data directory, and its last index."""
        report = self.expect(0, self.registryd(data, "recover"))
        found = re.search(r"names +(\d+).*\n.*index (\d+)", report)
        assert found is not None, report
        return int(found[1]), int(found[2])

    @contextlib.contextmanager
    def serving(
        self, data: pathlib.Path, *flags: str, **more: Any
    ) -> Iterator["subprocess.Popen[str]"]:
        """A node that has opened `data`, and is stopped at the end of the block."""
        with started(self.registryd(data, *LISTEN, *flags), **more) as node:
            assert node.stdout is not None
            if not node.stdout.readline().startswith("ready "):
                self.fail(node.communicate()[1])
            yield node
            node.terminate()
            node.communicate()
