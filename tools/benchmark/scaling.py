"""How the costs of one node grow with the number of names."""

import contextlib
import shutil
from collections.abc import Callable
from functools import partial

from benchmark import report
from benchmark.deployment import Deployment, Load
from benchmark.parsing import Sample
from benchmark.processes import BenchmarkError, cpu_seconds, proc_bytes
from benchmark.settings import Settings
from benchmark.stats import alternate, number, ratio_summary, summary

REQUIRED_BYTES_PER_NAME = 600


def _cpu_us(load: Callable[[Deployment], Sample], cluster: Deployment) -> float:
    before = cpu_seconds(cluster.pids)
    requests = load(cluster).requests
    return (cpu_seconds(cluster.pids) - before) * 1e6 / requests


def per_operation(settings: Settings) -> None:
    sizes = [settings.names // 100, settings.names // 10, settings.names]
    batch, hot = sizes[0], sizes[0] // 10
    rows = []
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Deployment(settings, size=1)) for _ in sizes]

        def row(name: str, rounds: int, measure: Callable[[Deployment], float]) -> None:
            samples = alternate(rounds, *(partial(measure, node) for node in nodes))
            growth = ratio_summary(samples[-1], samples[0])
            rows.append([name, *map(summary, samples), growth])

        def cpu_row(name: str, load: Callable[[Deployment], Sample]) -> None:
            row(f"{name}, CPU µs", settings.rounds, partial(_cpu_us, load))

        size = dict(zip(nodes, sizes))
        row("Import, µs per name", 1, lambda n: n.import_names(size[n]) * 1e6 / size[n])
        nodes[-1].rest()
        row("Bytes per name at rest", 1, lambda n: n.resident_mb() * 1e6 / size[n])
        row("Backup, µs per name", 1, lambda n: n.backup() * 1e6 / size[n])
        row(
            "Start, µs per name",
            settings.long_rounds,
            lambda n: n.restart("1") * 1e6 / size[n],
        )
        cpu_row(
            f"Registration and release, in batches of {batch:,}",
            lambda n: n.measure(Load("register", 4, 64), count=batch),
        )
        cpu_row(
            f"Lookup among {hot:,} added names, 16 × 16",
            lambda n: n.measure(Load("lookup", 16, 16), keys=hot, count=200 * hot),
        )
        if shutil.which("wrk") and not settings.smoke:
            cpu_row(
                "HTTP lookup among all names, 64 × 1",
                lambda n: n.measure_http(Load("lookup", 64, 1)),
            )
    report.paragraph(
        "Each size has its own one-node cluster. CPU times are the node's, per "
        "operation. Figures per name include the fixed costs of a process."
    )
    header = ["Cost", *(f"{size:,} names" for size in sizes), "Largest ÷ smallest"]
    report.table(header, rows)


def check_memory(settings: Settings) -> None:
    required = 10 * settings.names * REQUIRED_BYTES_PER_NAME
    available = proc_bytes("meminfo", "MemAvailable")
    if available < required:
        raise BenchmarkError(
            f"--large needs {required / 1e9:.1f} GB of memory, but only "
            f"{available / 1e9:.1f} GB is available; lower --names"
        )


def large(settings: Settings) -> None:
    names = 10 * settings.names
    with Deployment(settings, size=1) as node:
        rows = [
            ("Import", node.import_names(names), "s", "µs"),
            ("Memory after the import", node.resident_mb(), "MB", "bytes"),
        ]
        node.rest()
        rows += [
            ("Memory at rest", node.resident_mb(), "MB", "bytes"),
            ("Start", node.restart("1"), "s", "µs"),
            ("Memory after the start", node.resident_mb(), "MB", "bytes"),
        ]
    report.table(
        [f"One node with {names:,} names", "Total", "Per name"],
        (
            [name, f"{number(value)} {unit}", f"{number(value * 1e6 / names)} {small}"]
            for name, value, unit, small in rows
        ),
    )
