"""Tests the behavior of nodes and of loadgen on which the benchmark's figures rest."""

import dataclasses
import os
import pathlib
import shutil
import unittest
from unittest import mock

import skip
from benchmark import processes
from benchmark.deployment import REGISTRY, Deployment, Load
from benchmark.processes import BenchmarkError, proc_bytes, proc_field, wait_for
from benchmark.settings import SONAME, Settings

SETTINGS = Settings(
    binaries=pathlib.Path(os.environ.get("BIN", "tools")).absolute(),
    plot=pathlib.Path(),
    rounds=1,
    seconds=0.1,
    names=1000,
    smoke=False,
    etcd=None,
    redis=None,
)


class DeploymentTest(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Deployment(SETTINGS, size=1))

    def test_an_idle_node_returns_the_memory_of_its_log(self):
        [pid] = self.node.pids
        if b"san_init" in pathlib.Path(f"/proc/{pid}/exe").read_bytes():
            skip.because("a sanitizer has its own heap")
        # The log grows by 28 MiB, which is too little for a regular snapshot.
        self.node.import_names(220_000)

        def returned():
            status = f"{pid}/status"
            return proc_bytes(status, "VmHWM") - proc_bytes(status, "VmRSS") > 15e6

        wait_for("a snapshot", lambda: list(self.node.directory.rglob("snapshot-*")))
        wait_for("the memory to be returned", returned)
        self.node.restart("1")
        self.assertEqual(self.node.names("1"), 220_000)

    def test_an_overloaded_open_loop_omits_no_request(self):
        load = Load("lookup", 1, 1)
        sample = self.node.measure(load, rate=2_000_000, duration="20ms", warmup="0s")
        self.assertGreaterEqual(sample.requests, 40_000)

    def test_a_node_that_dies_fails_the_measurement(self):
        with self.assertRaisesRegex(BenchmarkError, "node 1 exited"):
            with Deployment(SETTINGS, size=1) as cluster:
                cluster.nodes["1"].process.kill()
                cluster.nodes["1"].process.wait()

    def test_the_wait_for_quiet_outlasts_a_write_to_the_raft_log(self) -> None:
        [pid] = self.node.pids
        self.node.ctl("records", "put", REGISTRY, "key", "value")
        readings = []

        def read_and_write(file: str, name: str) -> str:
            readings.append(int(value := proc_field(file, name)))
            if len(readings) == 1:
                self.node.ctl("records", "put", REGISTRY, "key", "x" * 10_000)
            return value

        with mock.patch.object(processes, "proc_field", read_and_write):
            processes.await_no_writes([pid], 0.01)
        self.assertGreater(len(readings), 2)
        self.assertLess(readings[-1] - readings[-2], processes.BLOCK_BYTES)

    def test_a_count_is_exact(self):
        for flags in ({}, {"rate": 100_000}):
            sample = self.node.measure(Load("register", 3, 7), count=1000, **flags)
            self.assertEqual(sample.requests, 1000)

    def test_a_release_runs_on_its_own_library(self) -> None:
        release = self.node.directory / "release"
        (release / "lib").mkdir(parents=True)
        (release / "registryd").symlink_to(SETTINGS.program("registryd"))
        shutil.copy(SETTINGS.library, release / "lib" / SONAME)
        settings = dataclasses.replace(SETTINGS, baseline=release / "registryd")
        with (
            Deployment(settings, size=1, baseline=True) as node,
            node.library_app("names") as app,
        ):
            self.assertEqual(app.command("holds", 3, 2, 0)["calls"], 3)
            with self.assertRaisesRegex(BenchmarkError, "loaded .*/release/lib/"):
                app.check_library(SETTINGS.library.resolve())


if __name__ == "__main__":
    unittest.main()
