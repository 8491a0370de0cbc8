"""Parses the output of the load generators."""

import dataclasses
import json
import re
from collections.abc import Sequence
from typing import Self

from benchmark import cpu
from benchmark.processes import BenchmarkError


@dataclasses.dataclass(frozen=True)
class Sample:
    requests: int
    seconds: float
    rate: float
    p50_us: float
    p99_us: float
    gap_ms: float
    max_us: float = 0
    start: float | None = None  # Unix time; None if the whole process was measured

    def with_cost(
        self, readings: Sequence[cpu.Reading], threaded: bool = False
    ) -> Self:
        """Turns `rate` into a `cpu.Rate`."""
        period: tuple[float, ...] = ()
        if self.start is not None:
            period = self.start, self.start + max(self.seconds, 0.001)
        cost = cpu.cost(readings, self.requests, *period)
        return dataclasses.replace(self, rate=cpu.Rate(self.rate, cost, threaded))


def load_result(output: str) -> Sample:
    """Parses loadgen's JSON, which the etcd driver and the wrk script also print."""
    try:
        result = json.loads(output.splitlines()[-1])
        errors = {name: count for name, count in result["errors"].items() if count}
        sample = Sample(
            requests=result["answered"],
            seconds=result["elapsed_ms"] / 1000,
            rate=result["per_second"],
            p50_us=result["latency_us"]["p50"],
            p99_us=result["latency_us"]["p99"],
            gap_ms=result.get("gap_us", 0) / 1000,
            max_us=result["latency_us"].get("max", 0),
            start=result.get("begin_unix_ms", 0) / 1000 or None,
        )
    except (ValueError, LookupError, TypeError) as error:
        raise BenchmarkError(f"unexpected load generator output: {output!r}") from error
    if errors or not sample.requests:
        raise BenchmarkError(f"requests failed: {errors or 'no response arrived'}")
    return sample


def _groups(pattern: str, output: str, what: str) -> tuple[str, ...]:
    if match := re.search(pattern, output):
        return match.groups()
    raise BenchmarkError(f"cannot find {what} in this output: {output!r}")


def redis_rate(output: str) -> float:
    return float(_groups(r'"GET","([\d.]+)"', output, "the rate of GET")[0])


def redis_p50_us(output: str) -> float:
    """The rate, the mean and the minimum precede the median in milliseconds."""
    pattern = r'"GET"(?:,"[\d.]+"){3},"([\d.]+)"'
    return 1_000 * float(_groups(pattern, output, "the median of GET")[0])


def version(program: str, output: str, minimum: tuple[int, int]) -> str:
    parts = _groups(r"(\d+)\.(\d+)\.(\d+)", output, f"the version of {program}")
    found = ".".join(parts)
    if tuple(map(int, parts)) < minimum:
        raise BenchmarkError(
            f"{program} is version {found}, but a fair comparison needs "
            f"{minimum[0]}.{minimum[1]} or later; see tools/benchmark/README.md"
        )
    return found
