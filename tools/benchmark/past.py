"""What it costs to keep the past, and to read it."""

import collections
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import time
from collections.abc import Callable
from concurrent import futures
from functools import partial

from benchmark import processes, report
from benchmark.actors import MORE_IN_FLIGHT, SMALL
from benchmark.deployment import App, Deployment, Load
from benchmark.report import Comparison
from benchmark.settings import Settings
from benchmark.stats import alternate

ARCHIVE_MIB = 256  # the default of past_mib
# The disk's tail latency drifts within seconds, so the clusters alternate often.
WRITES_PER_SAMPLE = 2_048
SAMPLES_PER_ROUND = 8
EVENTS = ("Archived", "Packed", "Expired")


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


def _observed(
    cluster: Deployment, sample: Callable[[], float], events: collections.Counter[str]
) -> float:
    """Takes a sample, and counts what happens to archived files meanwhile."""
    before, running = _archive(cluster), True
    with futures.ThreadPoolExecutor() as pool:
        result = pool.submit(sample)
        while running:
            running = not futures.wait([result], timeout=0.2).done
            now = _archive(cluster)
            events["Archived"] += len(now.keys() - before.keys())
            events["Packed"] += sum(now[path] < before.get(path, 0) for path in now)
            events["Expired"] += len(before.keys() - now.keys())
            before = now
    processes.wait_for(
        "the packing, which would slow down the other cluster",
        lambda: not any(cluster.directory.glob("n*/wal/packing.tmp")),
    )
    processes.settle(cluster.pids)
    return result.result()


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
    rows: list[Comparison] = []
    activity: list[list[str]] = []

    def compare(name: str, rounds: int, samples: list[partial[float]]) -> None:
        events: collections.Counter[str] = collections.Counter()
        pairs = zip(clusters, samples)
        on, off = alternate(rounds, *(partial(_observed, *p, events) for p in pairs))
        rows.append(Comparison(name, on, "`past_mib = 0`", off))
        activity.append([name, *(str(events[event]) for event in EVENTS)])

    with contextlib.ExitStack() as stack:
        configs = "", "past_mib = 0\n"
        clusters = [stack.enter_context(Deployment(settings, one)) for one in configs]
        for cluster in clusters:
            _fill_archive(cluster)
        if not settings.smoke and not _archive(clusters[0]):
            raise processes.BenchmarkError("the nodes have archived nothing")
        seconds = settings.seconds * (1 if settings.smoke else 6)
        compare(
            f"Actor writes/s, {MORE_IN_FLIGHT:,} in flight",
            settings.rounds,
            [partial(_write, settings, _writer(stack, c), seconds) for c in clusters],
        )
        compare(
            "p99 of one client's registrations, µs",
            1 if settings.smoke else SAMPLES_PER_ROUND * settings.rounds,
            [partial(_p99, cluster) for cluster in clusters],
        )
    report.paragraph(
        "Both clusters have records, and have written enough to fill the default "
        f"archive. A sample of actor writes lasts {seconds:g} s. The single client "
        f"gets {SAMPLES_PER_ROUND} samples of {WRITES_PER_SAMPLE:,} writes per round. "
        "The first table counts the files of all three nodes during the samples."
    )
    report.table(["Measurement", *EVENTS], activity)
    return rows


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
