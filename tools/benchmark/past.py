"""What it costs to keep the past, and to read it."""

import collections
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import time
from collections.abc import Callable, Sequence
from concurrent import futures
from functools import partial

from benchmark import processes, report
from benchmark.actors import MORE_IN_FLIGHT, SMALL
from benchmark.deployment import App, Deployment, Load
from benchmark.report import Comparison
from benchmark.settings import Settings
from benchmark.stats import alternate, median_interval, number, ratios

ARCHIVE_MIB = 256  # what a node keeps by default if its state is small
# The disk's tail latency drifts within seconds, so the clusters alternate often.
WRITES_PER_SAMPLE = 2_048
LATENCY_SECONDS_PER_ROUND = 40  # including the time to fill the archive
QUIET_SECONDS = 1
EVENTS = ("Archived", "Packed", "Expired")
NO_PAST = "past_mib = 0"


def _archive(cluster: Deployment) -> dict[pathlib.Path, int]:
    """Returns the sizes of the archived files of all nodes."""
    sizes = {}
    for path in cluster.directory.glob("n*/*/*.old"):
        with contextlib.suppress(FileNotFoundError):
            sizes[path] = path.stat().st_size
    return sizes


def _fill_archive(cluster: Deployment) -> None:
    """Overwrites a few large records, so that the state stays small."""
    path = cluster.directory / "ballast.jsonl"
    for _ in range(1 if cluster.settings.smoke else ARCHIVE_MIB * 3 // 2 // 4):
        line = {"registry": "ballast", "record": os.urandom(30_000).hex()}
        four_mib = (json.dumps(line | {"key": str(key)}) for key in range(70))
        path.write_text("\n".join(four_mib))
        cluster.ctl("import", str(path), "--create=unique", "--force")


class _Trial:
    """Compares a cluster that keeps its past, and a control, with a baseline.

    The control has the baseline's settings, so its ratio shows the method's error.
    The baseline's sample is in the middle of each round. The other two clusters
    therefore take turns in the same two positions.
    """

    def __init__(self, stack: contextlib.ExitStack, settings: Settings) -> None:
        configs = "", f"{NO_PAST}\n", f"{NO_PAST}\n"
        self.clusters = [stack.enter_context(Deployment(settings, c)) for c in configs]
        self._quiet_seconds = 0 if settings.smoke else QUIET_SECONDS
        self._samples: list[list[float]] = [[] for _ in configs]
        self._events: collections.Counter[str] = collections.Counter()
        with futures.ThreadPoolExecutor() as pool:
            list(pool.map(_fill_archive, self.clusters))
        if not settings.smoke and not _archive(self.clusters[0]):
            raise processes.BenchmarkError("the nodes have archived nothing")

    def _observed(self, sample: Callable[[], float]) -> float:
        """Takes a sample, and counts what happens to archived files meanwhile.

        Every sample polls the first cluster's files, so that all bear the same load.
        """
        pids = [pid for cluster in self.clusters for pid in cluster.pids]
        processes.await_no_writes(pids, self._quiet_seconds)
        before, running = _archive(self.clusters[0]), True
        with futures.ThreadPoolExecutor() as pool:
            result = pool.submit(sample)
            while running:
                running = not futures.wait([result], timeout=0.2).done
                now = _archive(self.clusters[0])
                self._events["Archived"] += len(now.keys() - before.keys())
                self._events["Packed"] += sum(now[p] < before.get(p, 0) for p in now)
                self._events["Expired"] += len(before.keys() - now.keys())
                before = now
        return result.result()

    def measure(self, rounds: int, samples: Sequence[Callable[[], float]]) -> None:
        """`samples` has a function for each cluster."""
        taken = alternate(rounds, *(partial(self._observed, one) for one in samples))
        for earlier, new in zip(self._samples, taken, strict=True):
            earlier.extend(new)

    def results(self, name: str, method: str) -> list[Comparison]:
        kept, baseline, control = self._samples
        rows = [
            Comparison(name, kept, f"`{NO_PAST}`", baseline),
            Comparison("Control, with equal settings", control, "the same", baseline),
        ]
        report.paragraph(
            "Three clusters have records, and have written enough to fill the default "
            "archive. One keeps its past. The baseline and the control have "
            f"`{NO_PAST}`, so the control's ratio differs from 1 only by the method's "
            f"error. Each sample begins when no node has written for {QUIET_SECONDS} "
            f"s. {method} Samples per cluster: {len(baseline)}. The first table counts "
            "the archived files of three nodes during the samples."
        )
        report.table(EVENTS, [[str(self._events[event]) for event in EVENTS]])
        report.table(
            ["Measurement", "95% confidence interval of the median ratio"],
            ([row.name, _interval(row)] for row in rows),
        )
        return rows


def _interval(row: Comparison) -> str:
    bounds = median_interval(ratios(row.values, row.baseline))
    return "–".join(map(number, bounds)) if bounds else "needs at least 6 samples"


def _writer(stack: contextlib.ExitStack, cluster: Deployment) -> App:
    stack.enter_context(cluster.library_app("host")).command("ready")
    caller = stack.enter_context(cluster.library_app("load"))
    _write(cluster.settings, caller, 0)
    return caller


def _write(settings: Settings, caller: App, seconds: float) -> float:
    actors = 100 if settings.smoke else 2_000
    result = caller.command("run", "fill", SMALL, actors, MORE_IN_FLIGHT, seconds)
    return result["calls"] / result["seconds"]


def _p99(cluster: Deployment) -> float:
    count = 100 if cluster.settings.smoke else WRITES_PER_SAMPLE
    return cluster.measure(Load("register", 1, 1), count=count).p99_us


def retention(settings: Settings) -> list[Comparison]:
    seconds = settings.seconds * (1 if settings.smoke else 6)
    with contextlib.ExitStack() as stack:
        trial = _Trial(stack, settings)
        callers = [_writer(stack, cluster) for cluster in trial.clusters]
        samples = [partial(_write, settings, caller, seconds) for caller in callers]
        trial.measure(settings.rounds, samples)
    name = f"Actor writes/s, {MORE_IN_FLIGHT:,} in flight"
    return trial.results(name, f"A sample lasts {seconds:g} s.")


def latency(settings: Settings) -> list[Comparison]:
    seconds = 0 if settings.smoke else LATENCY_SECONDS_PER_ROUND * settings.rounds
    deadline = time.monotonic() + seconds
    with contextlib.ExitStack() as stack:
        trial = _Trial(stack, settings)
        while True:
            # Two rounds use each order once.
            trial.measure(2, [partial(_p99, cluster) for cluster in trial.clusters])
            if time.monotonic() >= deadline:
                break
    name = "p99 of one client's registrations, µs"
    return trial.results(name, f"A sample has {WRITES_PER_SAMPLE:,} writes.")


def _grow_log(cluster: Deployment, caller: App, entries: int) -> pathlib.Path:
    """Returns a data directory with at least so many entries, and no snapshot."""
    live, links = cluster.directory / "n1", cluster.directory / "segments"
    links.mkdir(exist_ok=True)
    while True:
        # Hard links outlast both the deletion and the packing of a segment.
        for segment in live.glob("wal/*.wal"):
            if not (links / segment.name).exists():
                (links / segment.name).hardlink_to(segment)
        if cluster.applied("1") >= entries:
            break
        _write(cluster.settings, caller, 0 if cluster.settings.smoke else 0.2)
    copy = cluster.directory / str(entries)
    ignored = shutil.ignore_patterns("snapshot-*", "*.wal", "*.old", "*.tmp", "traces")
    shutil.copytree(live, copy, ignore=ignored)
    shutil.copytree(links, copy / "wal", dirs_exist_ok=True)
    return copy


def _peak_mb(pid: int) -> float:
    """Unlike getrusage, this excludes the memory of the parent before the exec."""
    return processes.proc_bytes(f"{pid}/status", "VmHWM") / 1e6


def _read(cluster: Deployment, source: pathlib.Path, last: int) -> tuple[float, float]:
    argv = [cluster.registryctl, "past", "export", "rooms", f"--from={source}"]
    argv += [f"--revision={last}", "--uncommitted"]
    start, peak = time.monotonic(), 0.0
    with processes.spawn(argv, stdout=subprocess.DEVNULL) as process:
        while process.poll() is None:
            with contextlib.suppress(ValueError):  # The process has just exited.
                peak = _peak_mb(process.pid)
            time.sleep(0.002)
        processes.finish(process)
    return time.monotonic() - start, peak


def _start(cluster: Deployment, source: pathlib.Path, last: int) -> tuple[float, float]:
    shutil.rmtree(cluster.directory / "n1")
    for path in shutil.copytree(source, cluster.directory / "n1").glob("wal/*"):
        with path.open() as file:
            os.fsync(file)
    start = time.monotonic()
    pid = cluster.start("1").process.pid
    processes.wait_for("the Raft log", lambda: cluster.applied("1") >= last)
    result = time.monotonic() - start, _peak_mb(pid)
    cluster.end("1")
    return result


def reading(settings: Settings) -> list[Comparison]:
    entries = settings.names
    with Deployment(settings, size=1) as cluster:
        with contextlib.ExitStack() as stack:
            caller = _writer(stack, cluster)
            short = _grow_log(cluster, caller, entries // 10)
            long = _grow_log(cluster, caller, entries)
        cluster.end("1")
        samples = alternate(
            settings.long_rounds,
            partial(_read, cluster, long, entries),
            partial(_start, cluster, long, entries),
            partial(_read, cluster, short, entries // 10),
        )
    report.paragraph(
        "`past export` and a single node each replay the same Raft log of actor "
        "writes from the page cache, without a snapshot. A tenth of that log has the "
        "same number of actors."
    )
    read, start, tenth = (list(zip(*one)) for one in samples)
    names = f"Reading {entries:,} entries, s", "Peak memory of the reader, MB"
    return [
        Comparison(name, read[index], baseline, values[index])
        for index, name in enumerate(names)
        for baseline, values in (("a node's start", start), ("a tenth", tenth))
    ]
