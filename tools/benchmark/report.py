"""Markdown output."""

import dataclasses
import statistics
import textwrap
from collections.abc import Iterable, Sequence

from benchmark.cpu import Rate
from benchmark.stats import number, ratio_summary, summary

CPU_COLUMN = "CPU µs per request"


def cpu(values: Sequence[float]) -> str:
    """Formats the median costs of the servers and of the load generator."""
    costs = [value.cost for value in values if isinstance(value, Rate)]
    return " + ".join(number(statistics.median(side)) for side in zip(*costs))


def _generator_limited(values: Sequence[float]) -> bool:
    limited = sum(isinstance(v, Rate) and v.generator_limited for v in values)
    return 2 * limited > len(values)


@dataclasses.dataclass(frozen=True)
class Comparison:
    """`baseline` is empty if the peer did not run."""

    name: str
    values: Sequence[float]
    baseline_name: str
    baseline: Sequence[float]

    def _ratio(self) -> str:
        if not self.baseline:
            return ""
        text = ratio_summary(self.values, self.baseline)
        sides = {"result": self.values, "baseline": self.baseline}
        if limited := [name for name in sides if _generator_limited(sides[name])]:
            text += f"; the load generator limits the {' and the '.join(limited)}"
        return text

    def cells(self, with_cpu: bool) -> list[str]:
        baseline = summary(self.baseline) if self.baseline else "not run"
        return [
            self.name,
            summary(self.values),
            *[cpu(self.values)] * with_cpu,
            f"{self.baseline_name}: {baseline}",
            *[cpu(self.baseline)] * with_cpu,
            self._ratio(),
        ]


def paragraph(text: str) -> None:
    lines = textwrap.fill(text, 100, break_long_words=False, break_on_hyphens=False)
    print(lines, end="\n\n", flush=True)


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    lines = [f"| {' | '.join(row)} |" for row in (header, *rows)]
    lines.insert(1, "|---" * len(header) + "|")
    print("\n".join(lines), end="\n\n", flush=True)


def comparisons(rows: Sequence[Comparison]) -> None:
    with_cpu = any(cpu(row.values) for row in rows)
    costs = [CPU_COLUMN] * with_cpu
    header = ["Measurement", "Result", *costs, "Baseline", *costs, "Ratio"]
    table(header, (row.cells(with_cpu) for row in rows))
