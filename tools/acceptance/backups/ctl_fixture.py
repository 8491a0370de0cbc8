"""A base class for tests that start single nodes and registryctl."""

import json
import pathlib
import subprocess
import tempfile
import unittest
from typing import Any

from cluster import PATIENCE, free_ports

REGISTRYD = "tools/registryd"
REGISTRYCTL = "tools/registryctl"


def run(*words: Any, **options: Any) -> subprocess.CompletedProcess[bytes]:
    """Runs a program to its end, and captures its output by default."""
    streams: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    return subprocess.run(
        [str(word) for word in words], timeout=PATIENCE, **(streams | options)
    )


class Member:
    """The number, addresses and data directory of a node."""

    process: subprocess.Popen[bytes]

    def __init__(self, folder: pathlib.Path, node: str, ports: list[int]) -> None:
        self.node = node
        self.peer, self.client = (f"localhost:{port}" for port in ports)
        self.data = folder / f"n{node}-{ports[0]}"

    def __str__(self) -> str:
        return f"{self.node}={self.peer}/{self.client}"

    def flags(self, *cluster: "Member", token: str = "t") -> list[str]:
        return [
            f"--data_dir={self.data}",
            f"--node={self.node}",
            f"--cluster_token={token}",
            "--cluster=" + ",".join(map(str, cluster or [self])),
        ]


class CtlTest(unittest.TestCase):
    """`self.endpoints` are the nodes that `ctl` and `spawn_ctl` contact."""

    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.ports = free_ports(16)
        self.endpoints: list[Member] = []

    def member(self, node: str) -> Member:
        return Member(self.folder, node, [self.ports.pop(), self.ports.pop()])

    def spawn(self, *words: Any, **options: Any) -> subprocess.Popen[bytes]:
        streams: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        process = subprocess.Popen([str(word) for word in words], **(streams | options))
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def succeed(self, *words: Any) -> None:
        result = run(*words)
        self.assertEqual(result.returncode, 0, result.stderr)

    def start(self, member: Member, flags: list[str], program: str = REGISTRYD) -> None:
        if program == REGISTRYD:
            # A killed node would leave its recorder in shared memory.
            flags = flags + ["--founding_wait_ms=0", "--recorder_mib=0"]
        member.process = self.spawn(program, *flags, stderr=None)
        assert member.process.stdout is not None
        self.assertIn(b"ready", member.process.stdout.readline())

    def found(self, *programs: str, token: str = "t") -> list[Member]:
        """Starts a cluster with one node for each program."""
        members = [self.member(str(n + 1)) for n in range(len(programs))]
        for member, program in zip(members, programs):
            flags = member.flags(*members, token=token)
            self.succeed(program, "format", *flags)
            self.start(member, flags, program)
        self.endpoints = members
        self.ctl("registries")
        return members

    def command(self, *words: Any) -> list[Any]:
        endpoints = ",".join(member.client for member in self.endpoints)
        patient = not any(str(word).startswith("--timeout") for word in words)
        timeout = [f"--timeout={PATIENCE}s"] * patient
        return [REGISTRYCTL, f"--endpoints={endpoints}", *timeout, *words]

    def ctl(
        self, *words: Any, code: int = 0, **options: Any
    ) -> subprocess.CompletedProcess[bytes]:
        result = run(*self.command(*words), **options)
        self.assertEqual(result.returncode, code, result.stderr)
        return result

    def spawn_ctl(self, *words: Any, **options: Any) -> subprocess.Popen[bytes]:
        return self.spawn(*self.command(*words), **options)

    def fill(self, names: int) -> None:
        """Imports names of 60 kB each."""
        rows = (
            json.dumps({"registry": "s", "key": f"k{n}", "value": "v" * 60_000})
            for n in range(names)
        )
        self.ctl("import", "-", "--create=unique", input="\n".join(rows).encode())

    def assert_restores(self, *backups: bytes) -> None:
        restores = []
        for backup in backups:
            folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
            (folder / "backup").write_bytes(backup)
            flags = Member(folder, "1", free_ports(2)).flags()
            restores.append(
                self.spawn(REGISTRYD, "restore", folder / "backup", "--now", *flags)
            )
        for restore in restores:
            errors = restore.communicate(timeout=PATIENCE)[1]
            self.assertEqual(restore.returncode, 0, errors)
