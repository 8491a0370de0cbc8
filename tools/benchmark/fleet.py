"""What a fleet of services costs, when it is idle and when it or the nodes change."""

import contextlib
import os
import pathlib
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

import network
from benchmark import processes, report
from benchmark.deployment import App, Deployment
from benchmark.peers import Etcd
from benchmark.processes import BenchmarkError
from benchmark.settings import Settings
from benchmark.stats import number

INSTANCES = 10
# The same at every size, so that a larger fleet does not batch more writes.
PROCESSES = 10
LEASE_SECONDS = 10
IDLE = "Idle"
# Real nodes do not wait for the CPU behind thousands of their clients' threads.
CORES = sorted(os.sched_getaffinity(0))
NODE_CORES, CLIENT_CORES = CORES[: max(1, len(CORES) // 2)], CORES[len(CORES) // 2 :]
CPU_FIELDS = {"nodes_cpu": "the nodes", "clients_cpu": "the clients"}


class Phase(NamedTuple):
    seconds: float
    nodes_cpu: float
    clients_cpu: float
    node_mb: float
    clients_mb: float
    needless_elections: int
    lost_names: int


Run = dict[str, Phase]


class Fleet:
    """Both drivers take the commands that actor_app's services.cc describes."""

    def __init__(self, cluster: Deployment | Etcd, apps: list[App]) -> None:
        self.cluster, self.apps = cluster, apps
        self.phases: Run = {}
        self._term = cluster.term(cluster.leader())

    def tell(self, *words: object) -> list[dict[str, float]]:
        for app in self.apps:
            app.send(*words)
        return [app.receive() for app in self.apps]

    def join(self, services: int) -> None:
        bounds = [services * n // len(self.apps) for n in range(len(self.apps) + 1)]
        for app, first, end in zip(self.apps, bounds, bounds[1:]):
            app.send("join", first, end - first)
        for app in self.apps:
            app.receive()

    def deploy(self) -> None:
        for instance in range(INSTANCES):
            self.tell("replace", instance)

    def fail(self, nodes: list[str], restart: bool) -> None:
        for node in nodes:
            self.cluster.end(node)
        if restart:
            self.cluster.start_missing()
        self.cluster.leader()
        self.tell("change")

    def measure(
        self, name: str, action: Callable[[], None], rest: float = 0, elections: int = 0
    ) -> None:
        """The CPU time includes `rest` seconds after the action."""
        clients = [app.process.pid for app in self.apps]
        before = {p: processes.cpu_seconds([p]) for p in self.cluster.pids + clients}
        start = time.monotonic()
        action()
        seconds = time.monotonic() - start
        time.sleep(rest)
        nodes_cpu, clients_cpu = (
            sum(processes.cpu_seconds([pid]) - before.get(pid, 0) for pid in pids)
            for pids in (self.cluster.pids, clients)
        )
        nodes_mb, clients_mb = (
            [processes.proc_bytes(f"{pid}/status", "VmRSS") / 1e6 for pid in pids]
            for pids in (self.cluster.pids, clients)
        )
        lost = int(sum(figures["lost"] for figures in self.tell("lost")))
        term = self.cluster.term(self.cluster.leader())
        needless, self._term = max(0, term - self._term - elections), term
        self.phases[name] = Phase(
            seconds,
            nodes_cpu,
            clients_cpu,
            max(nodes_mb),
            sum(clients_mb),
            needless,
            lost,
        )


@contextlib.contextmanager
def _on_cores(cores: Sequence[int]) -> Iterator[None]:
    """Processes that start meanwhile stay on these cores."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cores)
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


def _run(cluster: Deployment | Etcd, size: int) -> Run:
    smoke, services = cluster.settings.smoke, size // INSTANCES
    idle = cluster.settings.seconds if smoke else LEASE_SECONDS
    # A session that has not survived a failure expires during this time.
    rest = 1.2 * idle
    with contextlib.ExitStack() as stack:
        count = min(PROCESSES, services)
        with _on_cores(CLIENT_CORES):
            apps = [stack.enter_context(cluster.fleet_app()) for _ in range(count)]
        fleet = Fleet(cluster, apps)
        fleet.measure("Start", partial(fleet.join, services))
        processes.settle(cluster.pids)
        fleet.measure(IDLE, lambda: None, rest=idle)
        fleet.measure("Rolling deployment", fleet.deploy)
        kill = partial(fleet.fail, [cluster.leader()], restart=False)
        fleet.measure("Leader's death", kill, rest, elections=1)
        cluster.start_missing()
        processes.settle(cluster.pids)
        kill = partial(fleet.fail, list(cluster.nodes), restart=True)
        fleet.measure("Restart of all nodes", kill, rest, elections=1)
        for app in apps:
            app.kill()
    return fleet.phases


def _cells(runs: list[Run], phase: str, field: str) -> list[str]:
    values = [getattr(run[phase], field) for run in runs]
    return [*map(number, values), number(values[-1] / values[0]) if values[0] else ""]


def _print(sizes: Sequence[int], systems: dict[str, list[Run]]) -> None:
    header = ["Measurement"]
    for name in systems:
        header += [*(f"{name}, {size:,}" for size in sizes), "Growth"]
    costs = {field: f"CPU s of {who}" for field, who in CPU_FIELDS.items()}
    memory = {"node_mb": "MB of the largest node", "clients_mb": "MB of the clients"}
    rows = []
    for phase in systems["RaRegistry"][0]:
        labels = costs | memory if phase == IDLE else {"seconds": "s"} | costs
        for field, label in labels.items():
            cells = [c for runs in systems.values() for c in _cells(runs, phase, field)]
            rows.append([f"{phase}, {label}", *cells])
    for field in ("needless_elections", "lost_names"):
        rows.append([field.replace("_", " ").capitalize()])
        for runs in systems.values():
            totals = (sum(getattr(p, field) for p in run.values()) for run in runs)
            rows[-1] += [*(f"{total:,}" for total in totals), ""]
    report.table(header, rows)


def failures(sizes: Sequence[int], runs: list[Run], timed: bool) -> list[str]:
    """`timed` adds the checks that a busy machine can fail."""
    found = []
    for size, run in zip(sizes, runs):
        for name, phase in run.items():
            where = f"{name}, {size:,} clients"
            if phase.lost_names:
                found.append(f"{where}: lost names: {phase.lost_names}")
            if timed and phase.needless_elections:
                found.append(f"{where}: needless elections: {phase.needless_elections}")
    return found


def _isolate() -> None:
    """Keeps the fleet from using up the machine's ports. This cannot be undone."""
    network.Namespaces()
    # `connect` becomes slow when half of this range is in use.
    pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").write_text("1024 65535")


def services(settings: Settings) -> None:
    if not settings.smoke:
        _isolate()
    tenth = max(1, settings.clients // INSTANCES // 10) * INSTANCES
    sizes = [settings.clients] if settings.smoke else [tenth, settings.clients]
    report.paragraph(
        f"Each client holds a name with a lease of {LEASE_SECONDS} s, and watches its "
        f"service of {INSTANCES} instances. A deployment replaces one instance of "
        "every service at a time. A failure lasts until every watch shows a later "
        "change, and its CPU time includes 1.2 leases after that. The idle phase lasts "
        "one lease. Each failure needs one election; any other Raft term is needless."
    )
    systems: dict[str, list[Run]] = {"RaRegistry": []}
    for size in sizes:
        with _on_cores(NODE_CORES), Deployment(settings) as cluster:
            systems["RaRegistry"].append(_run(cluster, size))
    try:
        etcd_runs = []
        for size in sizes if settings.etcd else ():
            with _on_cores(NODE_CORES), contextlib.ExitStack() as stack:
                etcd_runs.append(_run(Etcd(stack, settings), size))
        if etcd_runs:
            systems["etcd"] = etcd_runs
    finally:
        _print(sizes, systems)
    if found := failures(sizes, systems["RaRegistry"], timed=not settings.smoke):
        raise BenchmarkError("the fleet failed its checks:\n  " + "\n  ".join(found))
    verdict = "In RaRegistry, every living client kept its name and its fencing token."
    if not settings.smoke:
        verdict += " No election was needless."
    report.paragraph(verdict)
