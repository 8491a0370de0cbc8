"""Subscriptions to actors."""

import collections
import contextlib
import functools
import statistics
import time

from benchmark import report
from benchmark.actors import IN_FLIGHT
from benchmark.deployment import App, Deployment
from benchmark.settings import Settings
from benchmark.stats import median_ratio, number


def _median_delay(programs: list[App], skipping_next: bool) -> float:
    delays: collections.Counter[int] = collections.Counter()
    for program in programs:
        for ms, count in program.command("delays", int(skipping_next)).items():
            delays[int(ms)] += int(count)
    return statistics.median(delays.elements()) if delays else 0


def _rate(writer: App, in_flight: int, seconds: float) -> float:
    result = writer.command("run", "stamp", "-", 1, in_flight, seconds)
    return result["calls"] / result["seconds"]


def _one_actor(
    settings: Settings, writer: App, programs: list[App], each: int
) -> list[tuple[str, float]]:
    def watch(count: int) -> None:
        for program in programs:
            program.command("watch", 1, count)

    watch(each)
    _median_delay(programs, False)
    for _ in range(3 * settings.rounds):
        _rate(writer, 1, 0)
        time.sleep(0.1)
    rows = [("Delay of a single change, ms", _median_delay(programs, True))]
    for in_flight in (1, IN_FLIGHT):
        rate = functools.partial(_rate, writer, in_flight, settings.seconds)
        ratios, delays = [], []
        for _ in range(settings.rounds):
            watch(0)
            alone = rate()
            watch(each)
            _median_delay(programs, True)
            ratios.append(rate() / alone)
            delays.append(_median_delay(programs, True))
        load = f"{in_flight} in flight"
        rows.append((f"Delay during writes, {load}, ms", statistics.median(delays)))
        rows.append((f"Share of the write rate, {load}", median_ratio(ratios)))
    watch(0)
    return rows


def subscribers(settings: Settings) -> None:
    count, total, idle = (2, 20, 0.2) if settings.smoke else (20, 10_000, 25.0)
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Deployment(settings))
        host, writer, *programs = (
            stack.enter_context(cluster.library_app(mode))
            for mode in ["host", "load"] + ["watch"] * count
        )
        host.command("ready")
        rows = _one_actor(settings, writer, programs, total // count)
        programs[0].command("watch", total, total)
        cluster.rest()
        applied = cluster.applied(cluster.leader())
        time.sleep(idle)
        entries = cluster.applied(cluster.leader()) - applied
    report.paragraph(
        f"{total:,} subscribers in {count} programs watch one actor. A delay lasts "
        "from a write's handler to a subscriber's callback, also if the subscriber "
        f"skips that write. Then one program watches {total:,} idle actors."
    )
    rows.append((f"Log entries in {idle:g} s for the idle actors", entries))
    report.table(["Measurement", "Result"], [(name, number(x)) for name, x in rows])
