"""Closed-loop throughput, compared with etcd, Redis and a release."""

import contextlib
from functools import partial

from benchmark import report
from benchmark.deployment import Deployment, Load
from benchmark.peers import Etcd, Redis
from benchmark.processes import BenchmarkError
from benchmark.report import Comparison
from benchmark.settings import Settings
from benchmark.stats import alternate, fastest, median_ratio, ratios

PIPELINES = [(4, 64), (16, 64), (4, 256), (16, 256)]
# Requests in flight over all connections, and connections.
ETCD_PIPELINES = [(256, 1), (256, 4), (1024, 1), (1024, 4), (2048, 1), (2048, 16)]
RELEASE_RATIO_MIN = 0.95
RELEASE_LOADS = (
    Load("register", 256, 1),
    Load("register", 4, 64),
    Load("register", 16, 64),
    Load("lookup", 64, 1),
    Load("lookup", 64, 16),
)


def writes(settings: Settings) -> list[Comparison]:
    rows = []
    with Deployment(settings) as cluster, contextlib.ExitStack() as stack:
        etcd = Etcd(stack, settings) if settings.etcd else None
        loads = [Load("register", *shape) for shape in PIPELINES]
        best = loads[0]
        if not settings.smoke:
            best = fastest(loads, lambda load: cluster.measure(load).rate)

        def etcd_rate(shape: tuple[int, int]) -> float:
            assert etcd
            return etcd.measure(*shape).rate

        etcd_best = fastest(ETCD_PIPELINES, etcd_rate) if etcd else (1, 1)
        for load, shape, note in (
            (Load("register", 256, 1), (256, 256), ""),
            (Load("register", 1, 256), (256, 1), ""),
            (best, etcd_best, " (best setting of each)"),
        ):
            candidates, peer = [cluster.rate(load)], "etcd"
            if etcd:
                stack.close()
                etcd = Etcd(stack, settings)  # without the keys of earlier samples
                candidates.append(partial(etcd_rate, shape))
                peer = f"etcd, {shape[1]} × {shape[0] / shape[1]:g}"
            ours, *theirs = alternate(settings.rounds, *candidates)
            baseline = theirs[0] if theirs else []
            rows.append(Comparison(f"{load}{note}", ours, peer, baseline))
    report.paragraph(
        "A registration in etcd is a create-if-absent transaction with a lease, sent "
        "over gRPC to the leader of three nodes. Separate trial runs select the best "
        "settings. etcd starts each comparison empty and keeps its keys between the "
        "samples; RaRegistry releases its names after each sample."
    )
    return rows


def lookups(settings: Settings) -> list[Comparison]:
    rows = []
    with Deployment(settings) as cluster, contextlib.ExitStack() as stack:
        redis = Redis(stack, settings) if settings.redis else None
        for in_flight in (1, 16):
            load = Load("lookup", 64, in_flight)
            candidates = [cluster.rate(load)]
            if redis:
                candidates.append(partial(redis.rate, load.connections, in_flight))
            ours, *theirs = alternate(settings.rounds, *candidates)
            baseline = theirs[0] if theirs else []
            rows.append(Comparison(str(load), ours, "Redis GET", baseline))
    report.paragraph(
        f"Both systems read {settings.keys:,} keys at random. Redis runs as one node "
        "without persistence, under load from `redis-benchmark`."
    )
    return rows


def check_not_slower(rows: list[Comparison]) -> None:
    for row in rows:
        ratio = median_ratio(ratios(row.values, row.baseline))
        if ratio < RELEASE_RATIO_MIN:
            raise BenchmarkError(
                f"{row.name} runs at {ratio:.2f} of the release's rate, "
                f"which is below {RELEASE_RATIO_MIN}"
            )


def release(settings: Settings) -> None:
    rows = []
    with Deployment(settings) as new, Deployment(settings, baseline=True) as old:
        for load in RELEASE_LOADS[2:4] if settings.smoke else RELEASE_LOADS:
            ours, theirs = alternate(settings.rounds, new.rate(load), old.rate(load))
            rows.append(Comparison(str(load), ours, "release", theirs))
    report.paragraph("Both clusters get their load from the current `loadgen`.")
    report.comparisons(rows)
    if not settings.smoke:
        check_not_slower(rows)
