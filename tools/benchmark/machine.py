"""Describes the machine, and measures its limits."""

import mmap
import os
import platform
import socket
import statistics
import tempfile
import time
from collections.abc import Callable

from benchmark import report
from benchmark.processes import BenchmarkError, proc_bytes, proc_field, run
from benchmark.settings import SOURCES, VALUE_BYTES, Settings
from benchmark.stats import alternate, summary


def description() -> str:
    model = proc_field("cpuinfo", "model name") or platform.machine()
    mounts = run("df", "--output=fstype", tempfile.gettempdir())
    return (
        f"{len(os.sched_getaffinity(0))} cores ({model}), "
        f"{proc_bytes('meminfo', 'MemTotal') / 2**30:.0f} GiB of memory, "
        f"Linux {platform.release().split('-')[0]}, data on {mounts.split()[-1]}"
    )


def commit() -> str:
    tree = os.environ.get("BUILD_WORKSPACE_DIRECTORY", str(SOURCES))
    describe = ("describe", "--always", "--dirty", "--exclude=*")
    try:
        return run("git", "-C", tree, *describe).strip()
    except (BenchmarkError, OSError):
        return "unknown"


def touch_memory(size: int) -> None:
    """A virtual machine may get pages from its host slowly, when they are first used.

    Without this step, the first candidate would pay for the candidates that follow.
    """
    size = min(size, proc_bytes("meminfo", "MemAvailable") // 2)
    mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | mmap.MAP_POPULATE).close()


def _median_us(seconds: float, operation: Callable[[], None]) -> float:
    times: list[float] = []
    end = time.monotonic() + seconds
    while (start := time.monotonic()) < end or not times:
        operation()
        times.append(time.monotonic() - start)
    return statistics.median(times) * 1e6


def sync_us(seconds: float, append: bool) -> float:
    with tempfile.TemporaryFile(buffering=0) as file:

        def write() -> None:
            if not append:
                file.seek(0)
            file.write(bytes(4096))
            os.fdatasync(file)

        return _median_us(seconds, write)


def echo_us(seconds: float) -> float:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        client = socket.create_connection(listener.getsockname())
        server = listener.accept()[0]
    child = os.fork()
    if child == 0:
        try:
            client.close()
            while message := server.recv(VALUE_BYTES):
                server.sendall(message)
        finally:
            os._exit(0)
    server.close()

    def round_trip() -> None:
        client.sendall(bytes(VALUE_BYTES))
        client.recv(VALUE_BYTES, socket.MSG_WAITALL)

    with client:
        result = _median_us(seconds, round_trip)
    os.waitpid(child, 0)
    return result


def limits(settings: Settings) -> None:
    seconds = settings.seconds / 5
    probes = {
        "Append 4 KiB, then `fdatasync`": lambda: sync_us(seconds, append=True),
        "Overwrite 4 KiB, then `fdatasync`": lambda: sync_us(seconds, append=False),
        "TCP echo between two Python processes": lambda: echo_us(seconds),
    }
    samples = alternate(settings.rounds, *probes.values())
    report.table(["Operation", "p50, µs"], zip(probes, map(summary, samples)))
