"""What a program gets through the public library, beside a release, etcd and Redis."""

import contextlib
import time
from collections.abc import Callable
from functools import partial

from benchmark import fleet, processes, report
from benchmark.actors import IN_FLIGHT, MORE_IN_FLIGHT, SMALL
from benchmark.deployment import App, Deployment
from benchmark.peers import Etcd, Redis
from benchmark.settings import Settings
from benchmark.stats import alternate, ratio_summary, summary

OURS, RELEASE, ETCD, REDIS = "Result", "Release", "etcd", "Redis"
KEEP_ALIVE_SECONDS = fleet.LEASE_SECONDS / 3
Rows = dict[str, dict[str, list[float]]]  # samples by measurement and system


def builds(settings: Settings) -> dict[str, bool]:
    """Maps each column to the argument `baseline` of Deployment."""
    return {OURS: False} | ({RELEASE: True} if settings.baseline_library else {})


def _warm_run(cluster: Deployment, app: App, *command: object) -> dict[str, float]:
    app.command(*command, cluster.settings.warmup)
    return app.command(*command, cluster.settings.seconds)


def _names(cluster: Deployment, *command: object, follower: bool = False) -> float:
    """Runs a command of names.cc, and returns its median latency or its rate."""
    leader = cluster.leader()
    node = min(cluster.nodes.keys() - {leader}) if follower else leader
    names, endpoint = cluster.names(leader), cluster.endpoints_of([node])
    with cluster.library_app("names", RAREGISTRY_ENDPOINTS=endpoint) as app:
        result = _warm_run(cluster, app, *command)
    processes.wait_for("released names", lambda: cluster.names(leader) == names)
    processes.settle(cluster.pids)
    return result.get("p50_us") or result["calls"] / result["seconds"]


def _actor_writes(cluster: Deployment, actors: int) -> float:
    with cluster.library_app("host") as host, cluster.library_app("load") as caller:
        host.command("ready")
        load = ("run", "fill", SMALL, actors, MORE_IN_FLIGHT)
        result = _warm_run(cluster, caller, *load)
    processes.settle(cluster.pids)
    return result["calls"] / result["seconds"]


class Systems:
    """Running systems, which take turns at each measurement."""

    def __init__(self, stack: contextlib.ExitStack, settings: Settings) -> None:
        self.rows: Rows = {}
        self.clusters = {
            name: stack.enter_context(Deployment(settings, baseline=baseline))
            for name, baseline in builds(settings).items()
        }
        self._etcd = Etcd(stack, settings) if settings.etcd else None
        self._redis = Redis(stack, settings) if settings.redis else None
        self._rounds = settings.rounds

    def compare(
        self,
        name: str,
        ours: Callable[[Deployment], float],
        etcd: Callable[[Etcd], float],
        redis: Callable[[Redis], float] | None = None,
    ) -> None:
        candidates = {key: partial(ours, one) for key, one in self.clusters.items()}
        if self._etcd:
            candidates[ETCD] = partial(etcd, self._etcd)
        if self._redis and redis:
            candidates[REDIS] = partial(redis, self._redis)
        samples = alternate(self._rounds, *candidates.values())
        self.rows[name] = dict(zip(candidates, samples))


def _lookups(systems: Systems, keys: int) -> None:
    with contextlib.ExitStack() as stack:
        for cluster in systems.clusters.values():
            holder = stack.enter_context(cluster.library_app("names"))
            holder.command("holds", keys, IN_FLIGHT, 0)
        systems.compare(
            f"Lookups/s, {IN_FLIGHT} in flight",
            lambda cluster: _names(cluster, "lookups", keys, IN_FLIGHT),
            lambda etcd: etcd.measure(IN_FLIGHT, 1, read_keys=keys).rate,
            lambda redis: redis.rate(1, IN_FLIGHT),
        )
        systems.compare(
            "p50 of one `Lookup` at the leader, µs",
            lambda cluster: _names(cluster, "lookup"),
            lambda etcd: etcd.measure(1, 1, read_keys=1).p50_us,
            Redis.p50_us,
        )
        systems.compare(
            "p50 of one `Lookup` at a follower, µs",
            lambda cluster: _names(cluster, "lookup", follower=True),
            lambda etcd: etcd.measure(1, 1, read_keys=1, follower=True).p50_us,
        )
    for cluster in systems.clusters.values():
        cluster.wait_for_imported_names(cluster.leader())


def _writes(systems: Systems, settings: Settings) -> None:
    systems.compare(
        "p50 of one `Hold`, µs",
        lambda cluster: _names(cluster, "hold"),
        lambda etcd: etcd.measure(1, 1).p50_us,
    )
    systems.compare(
        f"Registrations/s, {IN_FLIGHT} in flight",
        lambda cluster: _names(cluster, "holds", 1, IN_FLIGHT),
        lambda etcd: etcd.measure(IN_FLIGHT, 1).rate,
    )
    actors = 20 if settings.smoke else 2_000
    flags = {
        "update_keys": actors,
        "value_bytes": SMALL,
        # With this many callers, one update in etcd lasts much of a usual sample.
        "warmup": f"{settings.seconds:f}s",
        "duration": f"{3 * settings.seconds:f}s",
    }
    systems.compare(
        f"Actor writes/s, {MORE_IN_FLIGHT:,} in flight",
        lambda cluster: _actor_writes(cluster, actors),
        lambda etcd: etcd.measure(MORE_IN_FLIGHT, 1, **flags).rate,
    )


def _timer_rate(settings: Settings, baseline: bool, count: int) -> float:
    with Deployment(settings, baseline=baseline) as cluster:
        due = time.monotonic()
        with (
            cluster.library_app("host", TAKE_MESSAGES="0") as host,
            cluster.library_app("load") as caller,
        ):
            host.command("ready")
            caller.command("run", "remind", f"1@{due}", count, IN_FLIGHT, 0)
            host.command("reset")
        cluster.wait_for_imported_names(cluster.leader())
        processes.settle(cluster.pids)
        start = time.monotonic()
        with cluster.library_app("host") as host:
            processes.wait_for(
                f"{count:,} timers",
                lambda: host.command("runs")["rings"] >= count,
                interval=0.1,
            )
            end = due + host.command("lateness")["latest"]
            host.kill()
    return count / (end - start)


def _timers(settings: Settings) -> Rows:
    count, systems = settings.names // 10, builds(settings)
    rates = (partial(_timer_rate, settings, old, count) for old in systems.values())
    samples = alternate(settings.long_rounds, *rates)
    return {f"Timers/s, {count:,} due at once": dict(zip(systems, samples))}


def _client_costs(settings: Settings, system: str, services: int) -> list[float]:
    """Returns the nodes' CPU milliseconds per start, and per idle second."""
    period = settings.seconds if settings.smoke else KEEP_ALIVE_SECONDS
    with contextlib.ExitStack() as stack:
        cluster: Deployment | Etcd = (
            Etcd(stack, settings)
            if system == ETCD
            else stack.enter_context(Deployment(settings, baseline=system == RELEASE))
        )

        def cpu_ms(action: Callable[[], object]) -> float:
            before = processes.cpu_seconds(cluster.pids)
            action()
            return 1_000 * (processes.cpu_seconds(cluster.pids) - before)

        cluster.leader()
        processes.settle(cluster.pids)
        with cluster.fleet_app() as app:
            start = cpu_ms(lambda: app.command("join", 0, services))
            time.sleep(1.05 * period)  # A client's first keep-alive costs a log entry.
            idle = cpu_ms(lambda: time.sleep(period))
            app.kill()
    return [start / (services * fleet.INSTANCES), idle / period]


def _clients(settings: Settings) -> Rows:
    services = max(1, settings.clients // 10 // fleet.INSTANCES)
    systems = [*builds(settings), *([ETCD] if settings.etcd else [])]
    candidates = (partial(_client_costs, settings, one, services) for one in systems)
    results = dict(zip(systems, alternate(settings.long_rounds, *candidates)))
    names = (
        "Nodes' CPU ms for a client's start",
        f"Nodes' CPU ms/s for {services * fleet.INSTANCES:,} idle clients",
    )
    return {
        name: {system: [run[n] for run in runs] for system, runs in results.items()}
        for n, name in enumerate(names)
    }


def print_rows(rows: Rows) -> None:
    header = ["Measurement", OURS]
    lines = [[name, summary(row[OURS])] for name, row in rows.items()]
    for other in dict.fromkeys(system for row in rows.values() for system in row):
        if other != OURS:
            header += [other, "Ratio"]
            for line, row in zip(lines, rows.values()):
                if theirs := row.get(other):
                    line += [summary(theirs), ratio_summary(row[OURS], theirs)]
                else:
                    line += ["", ""]
    report.table(header, lines)


def paths(settings: Settings) -> None:
    report.paragraph(
        "Each load comes from one `raregistry::Client` of the shared library. A ratio "
        "is the result divided by the column to the ratio's left. The last three "
        "rows get the rounds of bulk work. docs/performance.md describes each row."
    )
    if settings.baseline_library:
        report.paragraph("The release runs its own nodes and its own library.")
    elif settings.baseline:
        report.paragraph("The release was not run, because its library was not found.")
    with contextlib.ExitStack() as stack:
        systems = Systems(stack, settings)
        _lookups(systems, settings.keys)
        _writes(systems, settings)
    print_rows(systems.rows | _timers(settings) | _clients(settings))
