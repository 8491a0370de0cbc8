"""Durable actors: activations, reads, writes, idle actors and overload."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor
from collections.abc import Callable

from benchmark import cpu, processes, report
from benchmark.deployment import App, Deployment, Load
from benchmark.peers import Etcd
from benchmark.report import Comparison
from benchmark.settings import Settings
from benchmark.stats import alternate, summary

SMALL, LARGE = 100, 16 << 10
STATES = {SMALL: "100 bytes", LARGE: "16 KiB"}
IN_FLIGHT, MORE_IN_FLIGHT = 256, 1_000
BASELINE = Load("register", IN_FLIGHT, 1)


def _rates(cluster: Deployment, actors: int, size: int) -> list[Comparison]:
    settings = cluster.settings

    def rate(
        caller: App, method: str, in_flight: int, seconds: float, state: int = size
    ) -> float:
        meter = cpu.Meter([*cluster.pids, host.process.pid], caller.process.pid)
        result = caller.command("run", method, state, actors, in_flight, seconds)
        cost = cpu.cost(meter.read(), result["calls"])
        processes.settle(cluster.pids)
        return cpu.Rate(result["calls"] / result["seconds"], cost, threaded=True)

    def activations() -> float:
        host.command("reset")
        with cluster.library_app("load") as caller:
            return rate(caller, "pid", IN_FLIGHT, 0)

    def calls(method: str, in_flight: int) -> float:
        with cluster.library_app("load") as caller:
            rate(caller, method, in_flight, 0)  # locates the actors
            return rate(caller, method, in_flight, settings.seconds)

    def small_writes() -> float:
        with cluster.library_app("load") as caller:
            rate(caller, "fill", IN_FLIGHT, 0, SMALL)
            result = rate(caller, "fill", IN_FLIGHT, settings.seconds, SMALL)
            rate(caller, "fill", IN_FLIGHT, 0)
        return result

    def name(noun: str, state: int = size, in_flight: int = IN_FLIGHT) -> str:
        return f"{noun}/s, {STATES[state]}, {in_flight:,} in flight"

    writes, etcd = name("Durable writes"), "etcd, read and conditional write"
    candidates: dict[str, Callable[[], float]] = {
        name("Activations"): activations,
        name("Reads"): lambda: calls("pid", IN_FLIGHT),
        writes: lambda: calls("fill", IN_FLIGHT),
        str(BASELINE): cluster.rate(BASELINE),
    }
    rows = [(row, str(BASELINE)) for row in list(candidates)[:3]]
    if size == SMALL:
        more = name("Durable writes", in_flight=MORE_IN_FLIGHT)
        candidates[more] = lambda: calls("fill", MORE_IN_FLIGHT)
        rows.append((more, writes))
    else:
        small = name("Durable writes", SMALL)
        candidates[small] = small_writes
        rows.append((writes, small))
    with cluster.library_app("host") as host, contextlib.ExitStack() as stack:
        if settings.etcd:
            peer = Etcd(stack, settings)
            flags = {"update_keys": actors, "value_bytes": size}
            candidates[etcd] = lambda: peer.measure(IN_FLIGHT, 1, **flags).rate
            rows.append((writes, etcd))
        host.command("ready")
        with cluster.library_app("load") as writer:
            rate(writer, "fill", IN_FLIGHT, 0)
        rates = dict(zip(candidates, alternate(settings.rounds, *candidates.values())))
    return [Comparison(a, rates[a], b, rates[b]) for a, b in rows]


def _idle_cost(cluster: Deployment, actors: int, added: int, size: int) -> list[str]:
    """Measures growth, so that the host's buffers and thread pool cancel out."""
    with (
        cluster.library_app("host") as host,
        cluster.library_app("load") as caller,
    ):
        status = f"{host.process.pid}/status"

        def usage(count: int) -> tuple[str, float, float]:
            caller.command("run", "fill", size, count, IN_FLIGHT, 0)
            processes.settle([host.process.pid])
            return (
                processes.proc_field(status, "Threads"),
                host.command("status")["heap_bytes"],
                processes.proc_bytes(status, "VmRSS"),
            )

        host.command("ready")
        before, after = usage(actors), usage(actors + added)
    heap, resident = (after[1] - before[1]) / added, (after[2] - before[2]) / added
    return [
        STATES[size],
        f"{actors:,} → {actors + added:,}",
        f"{before[0]} → {after[0]}",
        *(summary([value]) for value in (resident, heap, heap - 2 * size)),
    ]


def durable(settings: Settings) -> None:
    actors = 20 if settings.smoke else 1_000
    rates, idle = [], []
    for size, added in ((SMALL, 10 * actors), (LARGE, 2 * actors)):
        with Deployment(settings) as cluster:
            rates += _rates(cluster, actors, size)
            idle.append(_idle_cost(cluster, actors, added, size))
    report.paragraph(
        f"One process hosts {actors:,} durable actors, and another process calls them "
        "in turn. Requests and responses have a few bytes, and every write changes one "
        "byte of an incompressible state. An activation is a new caller's first read "
        "of a stored, inactive actor. In etcd, an update reads a key and writes it if "
        "it is unchanged; the callers share one connection and never conflict, and the "
        "history is compacted before each sample. The host counts as a server."
    )
    report.comparisons(rates)
    report.paragraph(
        "The next table shows by how many bytes the host grows for each idle actor. "
        "The overhead is the heap without the state and its rollback copy. The nodes "
        "also store the actor's name and record."
    )
    header = ["State", "Idle actors", "Threads", "Resident", "Heap", "Overhead"]
    report.table(header, idle)


def _bare_rate(handler_ms: int, seconds: float) -> float:
    """Returns how often per second this machine can run the handler's sleep."""
    start, count = time.monotonic(), 0
    while time.monotonic() < start + seconds:
        time.sleep(handler_ms / 1_000)
        count += 1
    return count / (time.monotonic() - start)


def _overloaded(cluster: Deployment, handler_ms: int, factor: float) -> list[str]:
    seconds, timeout = (0.05, 1) if cluster.settings.smoke else (10, 5)
    capacity = 1_000 / handler_ms
    with (
        cluster.library_app("host") as host,
        cluster.library_app("load") as caller,
    ):

        def latency_ms() -> float:
            result = caller.command("run", "sleep", handler_ms, 1, 1, 0)
            return 1_000 * result["seconds"]

        def period() -> dict[str, float]:
            rate = factor * capacity
            with ThreadPoolExecutor() as pool:
                bare = pool.submit(_bare_rate, handler_ms, seconds)
                result = caller.command("offer", handler_ms, rate, seconds, timeout)
            files = (f"{app.process.pid}/status" for app in (host, caller))
            resident = sum(processes.proc_bytes(file, "VmRSS") for file in files)
            return result | {"mib": resident / 2**20, "bare": bare.result()}

        host.command("ready")
        _, before = latency_ms(), latency_ms()
        periods = [period() for _ in range(4)]
        time.sleep(timeout)
        after = latency_ms()
    worst, bare = min((p["succeeded"] / p["seconds"], p["bare"]) for p in periods)
    return [
        f"{handler_ms} ms",
        f"{factor:g} ×",
        f"{worst / capacity:.0%} ({bare / capacity:.0%})",
        f"{sum(one['unknown'] for one in periods):,.0f}",
        ", ".join(f"{one['mib']:.0f}" for one in periods),
        f"{before:.1f} → {after:.1f}",
    ]


def overload(settings: Settings) -> None:
    cases = [(ms, factor) for ms in (1, 100) for factor in (1.2, 2, 10)]
    with Deployment(settings) as cluster:
        chosen = cases[:1] if settings.smoke else cases
        rows = [_overloaded(cluster, *case) for case in chosen]
    report.paragraph(
        "One durable actor gets writes with a timeout of 5 s, for four periods of "
        "10 s. Its capacity is one call per handler time. Successes are those of the "
        "worst period. The figure in parentheses is what a plain loop of the same "
        "sleeps reached meanwhile. Memory is that of host and "
        "caller after each period. Latency is measured before the load and 5 s after."
    )
    header = ["Handler", "Load", "Successes", "Unknown outcomes", "MiB", "Latency, ms"]
    report.table(header, rows)
