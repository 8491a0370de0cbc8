"""Latency of a single client, in a failover, and at fixed request rates."""

import contextlib
import shutil
import signal
import statistics
import time
from functools import partial

from benchmark import plot, report
from benchmark.deployment import Deployment, Load
from benchmark.parsing import Sample
from benchmark.peers import Etcd
from benchmark.processes import wait_for
from benchmark.report import Comparison
from benchmark.settings import Settings
from benchmark.stats import alternate, number, summary

COLUMNS = ["Responses/s", report.CPU_COLUMN, "p50, µs", "p99, µs"]
UTILIZATIONS = (0.1, 0.3, 0.5, 0.7, 0.9, 1.1)
STEADY_RATES = (2_000, 5_000)


def _columns(samples: list[Sample]) -> list[tuple[float, ...]]:
    return list(zip(*((s.rate, s.p50_us, s.p99_us) for s in samples)))


def _cells(samples: list[Sample]) -> list[str]:
    rates, *latencies = _columns(samples)
    return [summary(rates), report.cpu(rates), *map(summary, latencies)]


def single_client(settings: Settings) -> None:
    with Deployment(settings) as cluster, contextlib.ExitStack() as stack:
        candidates = {
            "Lookup": partial(cluster.measure, Load("lookup", 1, 1)),
            "Registration": partial(cluster.measure, Load("register", 1, 1)),
        }
        if settings.etcd:
            etcd = Etcd(stack, settings)
            candidates["Registration in etcd"] = partial(etcd.measure, 1, 1)
        results = zip(candidates, alternate(settings.rounds, *candidates.values()))
    rows = ([name, *_cells(samples)] for name, samples in results)
    report.table(["Operation, 1 × 1", *COLUMNS], rows)


def _pause_ms(settings: Settings, fault: signal.Signals) -> float:
    with Deployment(settings) as cluster:
        with cluster.writing(Load("register", 1, 1)) as stop:
            leader, follower, _ = cluster.roles()
            cluster.nodes[leader].process.send_signal(fault)
            time.sleep(0.1)  # polling would compete with the election
            before = cluster.names(follower)
            wait_for("writes to resume", lambda: cluster.names(follower) > before + 20)
            cluster.end(leader)
            return stop().gap_ms


def _etcd_pause_ms(settings: Settings, fault: signal.Signals) -> float:
    with contextlib.ExitStack() as stack:
        sample = Etcd(stack, settings).measure(1, 1, signal=fault.value, duration="2s")
    return sample.gap_ms


def failover(settings: Settings) -> list[Comparison]:
    rows = []
    for name, fault in ("is killed", signal.SIGKILL), ("hangs", signal.SIGSTOP):
        systems = [_pause_ms, _etcd_pause_ms] if settings.etcd else [_pause_ms]
        candidates = (partial(system, settings, fault) for system in systems)
        ours, *theirs = alternate(settings.rounds, *candidates)
        name = f"Pause in one client's writes when the leader {name}, ms"
        rows.append(Comparison(name, ours, "etcd", theirs[0] if theirs else []))
    report.paragraph(
        "The faults are SIGKILL and SIGSTOP. Both systems have election timeouts of "
        "300 to 600 ms. etcd's client uses a follower, and retries every 50 ms."
    )
    return rows


def steady_load(settings: Settings) -> list[Comparison]:
    rows = []
    with Deployment(settings) as cluster, contextlib.ExitStack() as stack:
        etcd = Etcd(stack, settings) if settings.etcd else None
        for rate in STEADY_RATES:
            load = Load("register", 16, 64)
            candidates = [partial(cluster.measure, load, rate=rate)]
            if etcd:
                candidates.append(partial(etcd.measure, 16 * 64, 16, rate=rate))
            results = alternate(settings.rounds, *candidates)
            ours, *theirs = ([one.p99_us for one in each] for each in results)
            name = f"p99 at {rate:,} registrations/s, µs"
            rows.append(Comparison(name, ours, "etcd", theirs[0] if theirs else []))
    report.paragraph("16 connections send requests on a fixed schedule.")
    return rows


def open_loop(settings: Settings) -> None:
    rows = []
    curves: dict[str, list[list[float]]] = {}
    utilizations = UTILIZATIONS[:2] if settings.smoke else UTILIZATIONS
    with Deployment(settings) as cluster:
        for load in (Load("register", 16, 64), Load("lookup", 16, 64)):
            [peaks] = alternate(settings.long_rounds, cluster.rate(load))
            rates = [max(100, int(statistics.median(peaks) * u)) for u in utilizations]
            candidates = (partial(cluster.measure, load, rate=rate) for rate in rates)
            results = alternate(settings.long_rounds, *candidates)
            for rate, samples in zip(rates, results):
                rows.append([load.noun, number(rate), *_cells(samples)])
                point = [statistics.median(column) for column in _columns(samples)]
                curves.setdefault(load.noun, []).append(point)
    report.paragraph(
        f"16 connections send requests on a fixed schedule, at {utilizations[0]:.0%} "
        f"to {utilizations[-1]:.0%} of the closed-loop rate at 16 × 64. Latency counts "
        "from the scheduled start, which corrects for coordinated omission. Beyond "
        "saturation, latency grows with the length of the sample."
    )
    report.table(["Operation", "Requests/s", *COLUMNS], rows)
    if shutil.which("gnuplot"):
        settings.plot.write_text(plot.svg(curves))
        report.paragraph(f"![Latency against throughput]({settings.plot.name})")
    else:
        report.paragraph("The plot was not drawn, because gnuplot is not installed.")
