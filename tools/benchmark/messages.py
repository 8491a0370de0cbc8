"""Durable messages: transfers between actors, and timers."""

import time

from benchmark import cpu, processes, report
from benchmark.actors import IN_FLIGHT, SMALL
from benchmark.deployment import App, Deployment
from benchmark.report import Comparison
from benchmark.settings import Settings
from benchmark.stats import alternate, number

TIMERS_PER_ACTOR = 100


def _await_runs(host: App, kind: str, count: float) -> dict[str, float]:
    what = f"{count:,.0f} {kind}"
    processes.wait_for(what, lambda: host.command("runs")[kind] >= count)
    return host.command("runs")


def transfers(settings: Settings) -> list[Comparison]:
    actors, timers = (20, 3) if settings.smoke else (1_000, 51)
    with Deployment(settings) as cluster, cluster.app("actor_app", "host") as host:
        host.command("ready")

        def rate(method: str, request: int) -> float:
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

        with cluster.app("actor_app", "load") as caller:
            rate("fill", SMALL)
            completed, writes = alternate(
                settings.rounds,
                lambda: rate("transfer", actors),
                lambda: rate("fill", SMALL),
            )
            for count in range(1, timers + 1):
                caller.command("run", "remind", f"1@{time.monotonic() + 0.1}", 1, 1, 0)
                time.sleep(0.12)
                late = _await_runs(host, "rings", count)
    times = (number(1_000 * late[key]) for key in ("median", "earliest", "latest"))
    report.paragraph(
        f"A transfer is a call that debits one of {actors:,} actors, and a message "
        "that credits another. A sample lasts until the last message has run. On the "
        "idle cluster, {} timers fired {} ({}–{}) ms late.".format(timers, *times)
    )
    name = f"Transfers/s, {IN_FLIGHT} in flight"
    return [Comparison(name, completed, "durable writes", writes)]


def many_timers(settings: Settings) -> None:
    """Sets --names timers, and lets a tenth as many become due at once."""
    waiting, due = settings.names, settings.names // 10
    with (
        Deployment(settings) as cluster,
        cluster.app("actor_app", "host") as host,
        cluster.app("actor_app", "load") as caller,
    ):

        def remind(actors: int, each: int, when: float) -> None:
            caller.command("run", "remind", f"{each}@{when}", actors, IN_FLIGHT, 0)

        def idle() -> tuple[float, int]:
            host.command("reset")
            cluster.rest()
            return cluster.resident_mb(), cluster.applied(cluster.roles()[0])

        empty, _ = idle()
        remind(waiting // TIMERS_PER_ACTOR, TIMERS_PER_ACTOR, time.monotonic() + 86_400)
        full, applied = idle()
        time.sleep(10 * settings.seconds)
        entries = cluster.applied(cluster.roles()[0]) - applied
        when = time.monotonic() + 1 + due / 5_000
        remind(due, 1, when)
        host.command("reset")
        time.sleep(max(0, when - time.monotonic()))
        calls = [0.0]
        while host.command("runs")["rings"] < due:
            calls.append(caller.command("run", "fill", SMALL, 1, 1, 0)["seconds"])
            time.sleep(0.01)
        seconds = time.monotonic() - when
    rows = [
        (f"Bytes for each of {waiting:,} timers", (full - empty) * 1e6 / waiting),
        (f"Log entries in {10 * settings.seconds:g} s while they wait", entries),
        (f"Seconds until {due:,} simultaneous timers have fired", seconds),
        (f"Slowest of {len(calls) - 1:,} calls meanwhile, ms", 1_000 * max(calls)),
    ]
    report.paragraph(
        f"Each actor has {TIMERS_PER_ACTOR} waiting timers. Bytes are the growth of a "
        "node's resident set. Each due timer belongs to another inactive actor."
    )
    report.table(["Measurement", "Result"], ((a, number(b)) for a, b in rows))
