"""Durable messages: transfers between actors, and timers."""

import contextlib
import functools
import time
from collections.abc import Iterator

from benchmark import cpu, library, processes, report
from benchmark.actors import IN_FLIGHT, SMALL
from benchmark.deployment import App, Deployment
from benchmark.report import Comparison
from benchmark.settings import Settings
from benchmark.stats import alternate, number

TIMERS_PER_ACTOR = 100
Bank = tuple[Deployment, App, App]  # a cluster, its host and its caller


def _await_runs(host: App, kind: str, count: float) -> None:
    what = f"{count:,.0f} {kind}"
    processes.wait_for(what, lambda: host.command("runs")[kind] >= count)


@contextlib.contextmanager
def _bank(
    settings: Settings, baseline: bool = False, **variables: str
) -> Iterator[Bank]:
    with (
        Deployment(settings, baseline=baseline) as cluster,
        cluster.library_app("host", **variables) as host,
        cluster.library_app("load") as caller,
    ):
        host.command("ready")
        yield cluster, host, caller


def _describe_release(settings: Settings) -> None:
    if settings.baseline:
        library = "its own" if settings.baseline_library else "the current"
        report.paragraph(f"The release's host and caller use {library} library.")


def transfers(settings: Settings) -> list[Comparison]:
    actors, timers = (20, 3) if settings.smoke else (1_000, 51)

    def rate(bank: Bank, method: str, request: int) -> float:
        cluster, host, caller = bank
        before, start = host.command("runs")["deposits"], time.monotonic()
        meter = cpu.Meter([*cluster.pids, host.process.pid], caller.process.pid)
        load = (method, request, actors, IN_FLIGHT, settings.seconds)
        calls = caller.command("run", *load)["calls"]
        if method == "transfer":
            _await_runs(host, "deposits", before + calls)
        seconds = time.monotonic() - start
        cost = cpu.cost(meter.read(), calls)
        processes.settle(cluster.pids)
        return cpu.Rate(calls / seconds, cost, threaded=True)

    with contextlib.ExitStack() as stack:
        banks = [stack.enter_context(_bank(settings))]
        if settings.baseline:
            banks.append(stack.enter_context(_bank(settings, baseline=True)))
        for bank in banks:
            rate(bank, "fill", SMALL)
        writes, completed, *released = alternate(
            settings.rounds,
            lambda: rate(banks[0], "fill", SMALL),
            *(functools.partial(rate, bank, "transfer", actors) for bank in banks),
        )
        _, host, caller = banks[0]
        for count in range(1, timers + 1):
            caller.command("run", "remind", f"1@{time.monotonic() + 0.1}", 1, 1, 0)
            time.sleep(0.12)
            _await_runs(host, "rings", count)
        late = host.command("lateness")
    times = (number(1_000 * late[key]) for key in ("median", "earliest", "latest"))
    report.paragraph(
        f"A transfer is a call that debits one of {actors:,} actors, and a message "
        "that credits another. A sample lasts until the last message has run. On the "
        "idle cluster, {} timers fired {} ({}–{}) ms late.".format(timers, *times)
    )
    _describe_release(settings)
    name = f"Transfers/s, {IN_FLIGHT} in flight"
    rows = [Comparison(name, completed, "durable writes", writes)]
    return rows + [Comparison(name, completed, "release", one) for one in released]


def slow_handlers(settings: Settings) -> None:
    count, ms = (20, 100) if settings.smoke else (500, 3_000)
    with _bank(settings, THREADS=str(2 * count), RING_MS=str(ms)) as (_, host, caller):
        when = time.monotonic() + 2
        caller.command("run", "remind", f"1@{when}", count, IN_FLIGHT, 0)
        host.command("reset")
        _await_runs(host, "rings", count)
        seconds = host.command("lateness")["latest"]
    report.paragraph(
        f"One host has {2 * count:,} threads. The timers of {count} inactive actors "
        "become due at once."
    )
    name = f"Seconds until {count} handlers of {ms / 1_000:g} s have finished"
    report.table(["Measurement", "Result"], [(name, number(seconds))])


def _measure_timers(settings: Settings, baseline: bool) -> dict[str, float]:
    """Sets --names timers, and lets a tenth as many become due at once."""
    waiting, due = settings.names, settings.names // 10
    with _bank(settings, baseline) as (cluster, host, caller):

        def remind(actors: int, each: int, when: float) -> None:
            caller.command("run", "remind", f"{each}@{when}", actors, IN_FLIGHT, 0)

        def idle() -> tuple[float, int]:
            host.command("reset")
            cluster.rest()
            return cluster.resident_mb(), cluster.applied(cluster.leader())

        empty, _ = idle()
        remind(waiting // TIMERS_PER_ACTOR, TIMERS_PER_ACTOR, time.monotonic() + 86_400)
        full, applied = idle()
        time.sleep(10 * settings.seconds)
        entries = cluster.applied(cluster.leader()) - applied
        when = time.monotonic() + 2 + due / 2_500
        remind(due, 1, when)
        host.command("reset")

        def write(actors: int, in_flight: int) -> float:
            return caller.command("run", "fill", SMALL, actors, in_flight, 0)["seconds"]

        write(1, 1)  # The measured calls find their actor active.
        if (spare := when - time.monotonic()) < 0:
            raise processes.BenchmarkError("the timers became due during their set-up")
        time.sleep(spare)
        calls = [write(1, 1)]
        while host.command("runs")["rings"] < due:
            time.sleep(0.01)
            calls.append(write(1, 1))
        seconds = host.command("lateness")["latest"]
        idle()
        first_writes = write(due, IN_FLIGHT)
    calls.sort()
    return {
        f"Bytes for each of {waiting:,} timers": (full - empty) * 1e6 / waiting,
        f"Log entries in {10 * settings.seconds:g} s while they wait": entries,
        f"Seconds until {due:,} simultaneous timers have fired": seconds,
        "Seconds for a first write to as many inactive actors": first_writes,
        "Calls while the timers fire": len(calls),
        "p50 of those calls, ms": 1_000 * calls[len(calls) // 2],
        "p99 of those calls, ms": 1_000 * calls[len(calls) * 99 // 100],
        "Slowest of those calls, ms": 1_000 * calls[-1],
    }


def many_timers(settings: Settings) -> None:
    systems = {library.OURS: False}
    if settings.baseline:
        systems[library.RELEASE] = True
    runs = (functools.partial(_measure_timers, settings, b) for b in systems.values())
    rows: library.Rows = {}
    for system, samples in zip(systems, alternate(settings.long_rounds, *runs)):
        for name in samples[0]:
            rows.setdefault(name, {})[system] = [sample[name] for sample in samples]
    report.paragraph(
        f"Each actor has {TIMERS_PER_ACTOR} waiting timers. Bytes are the growth of a "
        "node's resident set. Each due timer belongs to another inactive actor."
    )
    _describe_release(settings)
    library.print_rows(rows)
