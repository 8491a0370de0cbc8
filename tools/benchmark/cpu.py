"""Measures CPU time per request, separately for the servers and the load generator."""

import contextlib
import math
import os
import time
from collections.abc import Sequence
from typing import NamedTuple, Self

from benchmark import processes

SATURATED = 0.8


class Cost(NamedTuple):
    """CPU microseconds per request."""

    servers: float
    generator: float


class Rate(float):
    """Requests per second, together with their cost."""

    cost: Cost
    generator_limited: bool

    def __new__(cls, value: float, cost: Cost, threaded: bool = False) -> Self:
        """A `threaded` generator can use its half of the cores; others only one."""
        rate = super().__new__(cls, value)
        cores = max(1, len(os.sched_getaffinity(0)) / 2) if threaded else 1
        rate.cost = cost
        rate.generator_limited = value * cost.generator / 1e6 >= SATURATED * cores
        return rate


class Reading(NamedTuple):
    unix_time: float
    servers: float
    generator: float


def cost(
    readings: Sequence[Reading],
    requests: float,
    start: float = -math.inf,
    end: float = math.inf,
) -> Cost:
    """Counts the CPU time between two Unix times, interpolating between readings."""
    servers = generator = 0.0
    for a, b in zip(readings, readings[1:]):
        if (overlap := min(end, b.unix_time) - max(start, a.unix_time)) > 0:
            share = overlap / (b.unix_time - a.unix_time)
            servers += share * (b.servers - a.servers)
            generator += share * (b.generator - a.generator)
    return Cost(servers * 1e6 / requests, generator * 1e6 / requests)


class Meter:
    """Reads the CPU clocks of processes, starting when it is created."""

    def __init__(self, servers: Sequence[int], generator: int) -> None:
        self._servers, self._generator = servers, generator
        self._seconds = dict.fromkeys((*servers, generator), 0.0)
        self.readings: list[Reading] = []
        self.read()

    def read(self) -> list[Reading]:
        for pid in self._seconds:
            # Some sections kill a server, which then keeps its last value.
            with contextlib.suppress(processes.BenchmarkError, OSError):
                self._seconds[pid] = processes.cpu_seconds([pid])
        servers = sum(self._seconds[pid] for pid in self._servers)
        generator = self._seconds[self._generator]
        self.readings.append(Reading(time.time(), servers, generator))
        return self.readings


def run(servers: Sequence[int], *argv: str, **env: str) -> tuple[str, list[Reading]]:
    """Runs a load generator that prints little, and returns its output."""
    deadline = time.monotonic() + processes.TIMEOUT_SECONDS
    with processes.spawn(argv, env=os.environ | env) as process:
        meter = Meter(servers, process.pid)
        # WNOWAIT keeps the generator's clock readable after its exit.
        flags = os.WEXITED | os.WNOHANG | os.WNOWAIT
        while not os.waitid(os.P_PID, process.pid, flags):
            if time.monotonic() > deadline:
                raise processes.BenchmarkError(f"{argv[0]} did not finish in time")
            time.sleep(0.02)
            meter.read()
        readings = meter.read()
        return processes.finish(process), readings
