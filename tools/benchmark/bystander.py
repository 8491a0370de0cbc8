"""What a bystander notices while the most expensive rows of the cost table run."""

import hashlib
import signal
import subprocess

from benchmark import processes, report
from benchmark.deployment import Deployment, Load
from benchmark.processes import BenchmarkError, spawn
from benchmark.settings import Settings
from benchmark.stats import number

# The ten longest turns in `cost_test --full`, one for each kind of work.
ROWS = (
    "end/waiters",
    "Unregister/large",
    "ChangeAccount/large",
    "Take/large",
    "flood/keep_alives",
    "flood/lookups",
    "flood/status",
    "ExpireSessions/burst",
    "CloseSessions/large",
    "flood/registrations",
)
ADMIN_SECRET = b"rr_cost_test_administrator"  # as in tools/cost/world.h
MEMORY_MIB = 256
WRITES_PER_SECOND = 200
LOCK_LOST = 123


def _run_row(cluster: Deployment, row: str) -> None:
    leader = cluster.roles()[0]
    argv = [cluster.settings.program("cost_load"), str(cluster.clients[leader]), row]
    argv += ["--quick"] * cluster.settings.smoke
    follower = cluster.roles()[-1]
    with spawn(argv, stdin=subprocess.PIPE) as load:
        assert load.stdin is not None and load.stdout is not None
        for command in load.stdout:
            if command.startswith("stop"):
                cluster.end(follower, signal.SIGTERM)
            elif command.startswith("start"):
                cluster.start(follower, cluster.registryd)
            print(file=load.stdin, flush=True)
        processes.finish(load)
    applied = cluster.applied(leader)
    processes.wait_for("the follower", lambda: cluster.applied(follower) >= applied)
    processes.settle(cluster.pids)


def _observe(settings: Settings, row: str) -> list[str]:
    config = f"memory_mib = {MEMORY_MIB}\n"
    config += f"admin_secret_sha256 = {hashlib.sha256(ADMIN_SECRET).hexdigest()}\n"
    with Deployment(settings, config) as cluster:
        leader = cluster.roles()[0]
        lock = [settings.program("registryctl"), f"--endpoints={cluster.endpoints}"]
        lock += ["lock", "bystander", "--ttl=2s", "--", "sh", "-c", "echo; cat"]
        with (
            cluster.writing(Load("register", 1, 64), rate=WRITES_PER_SECOND) as stop,
            spawn(lock, stdin=subprocess.PIPE) as holder,
        ):
            assert holder.stdout is not None
            holder.stdout.readline()
            term = cluster.term(leader)
            _run_row(cluster, row)
            elections = cluster.term(leader) - term
            _, errors = holder.communicate()
            longest_ms = stop().max_us / 1000
        if holder.returncode not in (0, LOCK_LOST):
            raise BenchmarkError(f"the bystander's lock failed: {errors}")
        peak = max(processes.proc_bytes(f"{p}/status", "VmHWM") for p in cluster.pids)
    kept, mib = holder.returncode == 0, peak / 2**20
    cells = [number(longest_ms), number(mib), str(elections)]
    return [f"`{row}`", *cells, "kept" if kept else "lost"]


def under_heavy_work(settings: Settings) -> None:
    report.paragraph(
        f"Three nodes have `memory_mib = {MEMORY_MIB}`. A bystander holds a lock with "
        f"a lease of 2 s, and registers {WRITES_PER_SECOND} names per second. "
        "Meanwhile one row of the cost table is prepared and run at its full size."
    )
    header = ["Row", "Longest write, ms", "Peak resident MiB", "Elections", "Lock"]
    rows = ROWS[:1] if settings.smoke else ROWS
    report.table(header, (_observe(settings, row) for row in rows))
