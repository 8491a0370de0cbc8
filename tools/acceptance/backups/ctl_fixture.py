"""A base class for tests of registryctl that need nodes of several releases."""

import json
import pathlib
import subprocess
import tempfile
import unittest
from typing import Any

from cluster import TIMEOUT, PIPES, REGISTRYD, Cluster
from ports import free_ports


def run(*words: Any, **options: Any) -> subprocess.CompletedProcess[bytes]:
    """Runs a program to its end, and captures its output by default."""
    return subprocess.run(list(map(str, words)), timeout=TIMEOUT, **(PIPES | options))


class CtlTest(unittest.TestCase):
    """`ctl` and `spawn_ctl` contact the endpoints of the newest `cluster`."""

    def setUp(self) -> None:
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def new_cluster(self, size: int, **settings: object) -> Cluster:
        """Returns a cluster whose nodes are not configured yet."""
        self.cluster = Cluster(
            size=size,
            start=False,
            host="localhost",
            ctl_timeout=TIMEOUT,
            settings={"http_listen": None, "http_names": None, **settings},
        )
        self.addCleanup(self.cluster.close)
        return self.cluster

    def configure(self, node: str, /, **settings: Any) -> None:
        # A killed node would leave its recorder in shared memory.
        self.cluster.configure(node, recorder_mib=0, **settings)

    def found(self, size: int = 1, **settings: object) -> Cluster:
        """Starts a cluster of `size` nodes."""
        cluster = self.new_cluster(size, **settings)
        for node in cluster.initial_members:
            self.configure(node)
            cluster.format(node)
            cluster.start(node)
        self.ctl("registries")
        return cluster

    def spawn(self, *words: Any, **options: Any) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(list(map(str, words)), **(PIPES | options))
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def ctl(self, *words: Any, **options: Any) -> subprocess.CompletedProcess[bytes]:
        return self.cluster.run_ctl(*words, timeout=TIMEOUT, **options)

    def spawn_ctl(self, *words: Any, **options: Any) -> subprocess.Popen[bytes]:
        return self.spawn(*self.cluster.ctl_command(*words), **options)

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
            directory = pathlib.Path(tempfile.mkdtemp(dir=self.directory))
            (directory / "backup").write_bytes(backup)
            flags = [f"--data_dir={directory}/data", "--node=1", "--cluster_token=t"]
            flags.append("--cluster=1=localhost:{}/localhost:{}".format(*free_ports(2)))
            restores.append(
                self.spawn(REGISTRYD, "restore", directory / "backup", "--now", *flags)
            )
        for restore in restores:
            errors = restore.communicate(timeout=TIMEOUT)[1]
            self.assertEqual(restore.returncode, 0, errors)
