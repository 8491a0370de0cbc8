"""Import, backup and memory of a cluster with many names."""

import concurrent.futures
import time

from benchmark import report
from benchmark.deployment import Deployment, Load, milliseconds
from benchmark.processes import proc_bytes, settle
from benchmark.report import Comparison
from benchmark.settings import Settings
from benchmark.stats import alternate, summary

WRITES_PER_SECOND = 5_000


def import_and_backup(settings: Settings) -> list[Comparison]:
    total = settings.names + settings.names // 10

    def with_import() -> tuple[float, ...]:
        with Deployment(settings) as cluster:
            imported = cluster.import_names(settings.names)
            cluster.import_names(total - settings.names)
            busy = cluster.resident_mb()
            cluster.rest()
            memory = cluster.resident_mb()
            backup = cluster.backup()
            settle(cluster.pids)
            memory = max(memory, cluster.resident_mb())
            follower = cluster.roles()[-1]
            restart = cluster.restart(follower)
            status = f"{cluster.nodes[follower].process.pid}/status"
            cluster.rest()
            fresh = proc_bytes(status, "VmRSS") / 1e6
            return imported, backup, restart, busy, memory, fresh

    def with_loadgen() -> tuple[float, ...]:
        with Deployment(settings) as cluster:
            sample = cluster.measure(Load("register", 16, 256), count=settings.names)
            return (sample.seconds,)

    ours, baseline = alternate(settings.long_rounds, with_import, with_loadgen)
    imports, backups, restarts, busy, memory, fresh = zip(*ours)
    [writes] = zip(*baseline)
    report.paragraph(
        "Each sample uses a new cluster, which is otherwise idle. A restart lasts "
        "until a follower has loaded all names. Memory is the largest resident set of "
        "any node. A node at rest has had no writes for several seconds, and has "
        "compacted its Raft log and returned the memory."
    )
    loadgen = "`loadgen`, 16 × 256"
    return [
        Comparison(f"Import of {settings.names:,} names, s", imports, loadgen, writes),
        Comparison(f"Backup of {total:,} names, s", backups, "a restart", restarts),
        Comparison("Memory at rest, MB", memory, "after a restart", fresh),
        Comparison("Memory before coming to rest, MB", busy, "a restart", fresh),
    ]


def backup_latency(settings: Settings) -> list[Comparison]:
    load = Load("register", 16, 64)
    rate = 500 if settings.smoke else WRITES_PER_SECOND
    durations: list[float] = []
    with Deployment(settings) as cluster:
        cluster.import_names(settings.names)

        def with_backup() -> float:
            cluster.rest()
            with cluster.writing(load, rate=rate) as stop:
                end = time.monotonic() + settings.seconds
                durations.append(cluster.backup())
                while time.monotonic() < end:
                    durations.append(cluster.backup())
                return stop().p99_us

        def without_backup() -> float:
            cluster.rest()
            duration = milliseconds(max(durations[-1], settings.seconds))
            return cluster.measure(load, rate=rate, duration=duration).p99_us

        during, without = alternate(settings.long_rounds, with_backup, without_backup)
    report.paragraph(
        f"An open loop registers {rate:,} names per second for the whole duration of a "
        f"backup of {settings.names:,} names, and about as long without a backup. "
        f"Under this load, a backup takes {summary(durations)} s."
    )
    name = "p99 of writes during a backup, µs"
    return [Comparison(name, during, "no backup", without)]


def backup_peak(settings: Settings) -> list[Comparison]:
    during, without = [], []
    duration = milliseconds(2 * settings.seconds)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with Deployment(settings) as cluster:

            def p99() -> float:
                load = Load("register", 32, 1)
                return cluster.measure(load, settle=False, duration=duration).p99_us

            cluster.import_names(settings.names)
            for _ in range(settings.rounds):
                backup = pool.submit(cluster.backup)
                windows = [p99()]
                while not backup.done():
                    windows.append(p99())
                backup.result()
                during.append(max(windows))
                without.append(max(p99() for _ in windows))
    name = f"p99 of writes in the worst {2 * settings.seconds:g} s, 32 × 1, µs"
    return [Comparison(name, during, "no backup", without)]
