"""How snapshots and watches affect the latency of a steady load of updates."""

import json
import os
import time
from collections.abc import Callable
from functools import partial

from benchmark import report
from benchmark.deployment import App, Deployment
from benchmark.processes import proc_bytes, wait_for
from benchmark.report import Comparison
from benchmark.settings import VALUE_BYTES, Settings
from benchmark.stats import number, summary

SNAPSHOT_RATE = 4_000
WATCH_RATE = 1_000


def _deprioritize(settings: Settings, pid: int) -> None:
    """Gives only spare CPU time to a process that would have its own machine."""
    # A busy test machine has no spare CPU time.
    policy = os.SCHED_BATCH if settings.smoke else os.SCHED_IDLE
    for thread in os.listdir(f"/proc/{pid}/task"):
        os.sched_setscheduler(int(thread), policy, os.sched_param(0))


def _during(writer: App, work: Callable[[], object]) -> dict[str, float]:
    writer.command("latency")
    work()
    return writer.command("latency")


def _snapshot_files(cluster: Deployment, *nodes: str) -> set[str]:
    directories = (cluster.directory / f"n{node}" / "snapshots" for node in nodes)
    return {str(path) for directory in directories for path in directory.glob("*")}


def _saving(files: set[str]) -> bool:
    return any(file.endswith(".tmp") for file in files)


def _quiet(cluster: Deployment, writer: App) -> dict[str, float]:
    """Measures the first period in which no node saves a snapshot."""
    result: dict[str, float] = {}

    def undisturbed() -> bool:
        before = _snapshot_files(cluster, *cluster.nodes)
        result.update(_during(writer, partial(time.sleep, cluster.settings.seconds)))
        after = _snapshot_files(cluster, *cluster.nodes)
        return before == after and not _saving(before)

    wait_for("a period without a snapshot", undisturbed)
    return result


def _while_saving(cluster: Deployment, writer: App) -> dict[str, float]:
    files = partial(_snapshot_files, cluster, cluster.leader())
    before = files()
    wait_for("a snapshot to start", lambda: files() - before, seconds=600)
    return _during(writer, lambda: wait_for("a snapshot", lambda: not _saving(files())))


def _while_sending(cluster: Deployment, writer: App, node: int) -> dict[str, float]:
    with cluster.joiner(node) as (pid, join):
        _deprioritize(cluster.settings, pid)
        return _during(writer, join)


def snapshots(settings: Settings) -> list[Comparison]:
    mib, rate, size = 16, SNAPSHOT_RATE, VALUE_BYTES
    if settings.smoke:
        mib, rate, size = 1, 100, 16 << 10
    updates = ("updates", rate, settings.names, size)
    rounds = range(settings.long_rounds)
    with (
        Deployment(settings, f"snapshot_mib = {mib}\n") as cluster,
        cluster.app("benchmark_clients") as writer,
    ):
        quiet = partial(_quiet, cluster, writer)
        cluster.import_names(settings.names)
        page_us = writer.command("pages")["p50_us"]
        writer.command(*updates)
        saving = [(quiet(), _while_saving(cluster, writer)) for _ in rounds]
        sending = [(quiet(), _while_sending(cluster, writer, 4 + n)) for n in rounds]
        writer.command("stop")

        cluster.import_names(settings.names)
        sessions = json.loads(cluster.ctl("sessions", "--output=json"))["sessions"]
        newest = max(one["session"] for one in sessions if one["registrations"])
        cluster.rest()

        # The nodes free the released names in the background.
        pause = partial(time.sleep, 3 * settings.seconds)

        def end_session() -> None:
            cluster.ctl("end-session", str(newest))
            pause()

        writer.command(*updates)
        ending = [(_during(writer, pause), _during(writer, end_session))]
        cluster.imported -= settings.names
        cluster.wait_for_imported_names(cluster.leader())
    report.paragraph(
        f"One client updates {settings.names:,} names, {rate:,} times per second, with "
        f"`snapshot_mib = {mib}`. The new member gets only spare CPU time. The "
        "session that ends holds as many names again. On the idle "
        f"cluster, listing a page of 1,000 names takes {number(page_us)} µs."
    )
    rows = (
        ("p99 while the leader saves a snapshot, µs", "p99_us", saving),
        ("p99 while a new member receives the state, µs", "p99_us", sending),
        ("Longest write while a session's names are released, µs", "max_us", ending),
    )
    return [
        Comparison(
            name, [b[key] for _, b in pairs], "quiet", [a[key] for a, _ in pairs]
        )
        for name, key, pairs in rows
    ]


def watches(settings: Settings) -> list[Comparison]:
    wide = settings.keys // 100
    keys = settings.keys - wide
    seconds = settings.seconds * (1 if settings.smoke else 10)

    def measure(cluster: Deployment, writer: App) -> dict[str, float]:
        latency = _during(writer, partial(time.sleep, seconds))
        resident = sum(proc_bytes(f"{pid}/status", "VmRSS") for pid in cluster.pids)
        return latency | {"mb": resident / 1e6}

    quiet, busy, changes = [], [], []
    for _ in range(settings.long_rounds):
        with (
            Deployment(settings) as cluster,
            cluster.app("benchmark_clients") as writer,
            cluster.app("benchmark_clients") as watcher,
        ):
            cluster.import_names(keys)
            writer.command("updates", WATCH_RATE, keys, 0)
            quiet.append(measure(cluster, writer))
            watcher.command("watch", keys, wide)
            _deprioritize(settings, watcher.process.pid)
            busy.append(measure(cluster, writer))
            wait_for("a change", lambda: watcher.command("changes")["changes"])
            changes.append(watcher.command("changes")["changes"])
            watcher.kill()
    report.paragraph(
        f"One client updates {keys:,} names, {WATCH_RATE:,} times per second. Each "
        f"name has a watch, and {wide} more watches cover all names. A tenth of the "
        "watches stall after their initial list. The watchers get only spare CPU time, "
        f"and received {summary(changes)} changes."
    )
    columns = {"p50_us": "p50, µs", "p99_us": "p99, µs", "mb": "All nodes' memory, MB"}
    return [
        Comparison(name, [a[key] for a in busy], "no watches", [b[key] for b in quiet])
        for key, name in columns.items()
    ]
