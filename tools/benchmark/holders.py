"""What happens to names and servers when their programs or the leader fail."""

import contextlib
import json
import signal
import subprocess
import time
from functools import partial

from benchmark import processes, report
from benchmark.deployment import REGISTRY, App, Deployment
from benchmark.processes import BenchmarkError, wait_for
from benchmark.settings import Settings
from benchmark.stats import summary

IDLE_CLIENTS = 1_000
HANG_SECONDS = 1.2
CALLS_PER_SECOND = 10_000


def _kills(settings: Settings) -> int:
    return 2 if settings.smoke else 20 * settings.rounds


def _await_event(watches: list[subprocess.Popen[str]], event: str) -> None:
    for watch in watches:
        assert watch.stdout
        if not any(json.loads(line)["event"] == event for line in watch.stdout):
            raise BenchmarkError(f"a watch ended before it reported '{event}'")


def _release_ms(cluster: Deployment) -> list[float]:
    samples = []
    with contextlib.ExitStack() as stack:
        watch = ("watch", REGISTRY, "--output=json")
        watches = [
            stack.enter_context(processes.spawn(cluster.ctl_argv(node, *watch)))
            for node in cluster.nodes
        ]
        _await_event(watches, "complete")
        for _ in range(_kills(cluster.settings)):
            with cluster.app("benchmark_clients") as holder:
                holder.command("hold", 1)
                _await_event(watches, "registered")
                time.sleep(0.02)  # The holder must be idle.
                start = time.monotonic()
                holder.kill()
                _await_event(watches, "unregistered")
                samples.append(1_000 * (time.monotonic() - start))
    return samples


def _replace_leader(cluster: Deployment, turn: int) -> None:
    leader = cluster.leader()
    others = [node for node in cluster.nodes if node != leader]
    if turn % 3 == 0:
        cluster.end(leader)
        cluster.leader()
        cluster.start(leader, cluster.registryd)
    elif turn % 3 == 1:
        argv = cluster.ctl_argv(leader, "transfer", others[0])
        transfer = partial(subprocess.run, argv, capture_output=True, check=False)
        wait_for("a leadership transfer", lambda: transfer().returncode == 0)
    else:
        cluster.nodes[leader].process.send_signal(signal.SIGSTOP)
        time.sleep(0 if cluster.settings.smoke else HANG_SECONDS)
        cluster.leader(others)
        cluster.nodes[leader].process.send_signal(signal.SIGCONT)


def check_names(holders: App, count: int) -> int:
    """Fails unless every name has its first token and no client reported an error."""
    result = holders.command("check")
    if result["kept"] != count or result["errors"]:
        holders.process.kill()
        raise BenchmarkError(
            f"idle clients kept {result['kept']} of {count} names, and reported "
            f"{result['errors']} errors: {holders.process.communicate()[1][:2000]}"
        )
    return int(result["kept"])


def names(settings: Settings) -> None:
    clients, failures = IDLE_CLIENTS, 60 * settings.rounds
    if settings.smoke:
        clients, failures = 10, 3
    with Deployment(settings) as cluster, cluster.app("benchmark_clients") as holders:
        released = _release_ms(cluster)
        holders.command("hold", clients)
        first_term = cluster.term(cluster.leader())
        for turn in range(failures):
            _replace_leader(cluster, turn)
        terms = cluster.term(cluster.leader()) - first_term
        kept = check_names(holders, clients)
    report.paragraph(
        f"{len(released)} holders are killed in turn, and a release lasts until a "
        f"watch on every node has reported it. Then {clients:,} idle clients each hold "
        f"a name while the leader is replaced {failures} times: it is killed, hands "
        "over, or hangs. A lost name or a new fencing token fails the benchmark."
    )
    rows = [
        ("Release of a killed holder's name, ms", summary(released)),
        ("Raft terms that began while the clients were idle", str(terms)),
        ("Names kept with the same token", f"{kept:,} of {clients:,}"),
    ]
    report.table(["Measurement", "Result"], rows)


def servers(settings: Settings) -> None:
    rate = 500 if settings.smoke else CALLS_PER_SECOND
    failovers = []
    with Deployment(settings) as cluster, contextlib.ExitStack() as stack:
        caller = stack.enter_context(cluster.app("benchmark_clients"))
        standbys: dict[float, App] = {}

        def keep_running(count: int) -> None:
            while len(standbys) < count:
                app = stack.enter_context(cluster.app("benchmark_clients"))
                app.command("standby")
                standbys[app.process.pid] = app

        for _ in range(_kills(settings)):
            keep_running(2)
            standbys.pop(caller.command("call")["pid"]).kill()
            start = time.monotonic()
            caller.command("call")
            failovers.append(1_000 * (time.monotonic() - start))
        keep_running(settings.stops + 1)
        caller.command("calls", rate)
        for _ in range(settings.stops):
            time.sleep(settings.seconds / 2)
            processes.finish(standbys.pop(caller.command("call")["pid"]).process)
        calls = caller.command("stop")["responses"]
    report.paragraph(
        "Several programs stand by for one server's name. The holder is killed "
        f"{len(failovers)} times, and a failover lasts from its exit until its "
        f"successor responds. Then {settings.stops} holders shut down cleanly in turn, "
        f"under {rate:,} calls per second. A failed call fails the benchmark."
    )
    rows = [
        ("Failover after a kill, ms", summary(failovers)),
        ("Calls during the clean shutdowns, all successful", f"{calls:,}"),
    ]
    report.table(["Measurement", "Result"], rows)
