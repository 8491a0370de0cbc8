"""Markdown output."""

import dataclasses
import statistics
import textwrap
from collections.abc import Iterable, Sequence

from benchmark.stats import ratios, summary


@dataclasses.dataclass(frozen=True)
class Target:
    ratio: float
    at_least: bool = False

    def verdict(self, measured: Sequence[float]) -> str:
        goal = f"{'≥' if self.at_least else '≤'} {self.ratio:g}"
        if not measured:
            return goal
        median = statistics.median(measured)
        met = median >= self.ratio if self.at_least else median <= self.ratio
        return f"{goal}, {'met' if met else 'missed'}"


@dataclasses.dataclass(frozen=True)
class Comparison:
    """`baseline` is empty if the peer did not run."""

    name: str
    values: Sequence[float]
    baseline_name: str
    baseline: Sequence[float]
    target: Target | None = None

    def cells(self) -> list[str]:
        ratio = ratios(self.values, self.baseline) if self.baseline else []
        return [
            self.name,
            summary(self.values),
            f"{self.baseline_name}: {summary(self.baseline) if ratio else 'not run'}",
            summary(ratio) if ratio else "",
            self.target.verdict(ratio) if self.target else "",
        ]


def paragraph(text: str) -> None:
    lines = textwrap.fill(text, 100, break_long_words=False, break_on_hyphens=False)
    print(lines, end="\n\n", flush=True)


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    lines = [f"| {' | '.join(row)} |" for row in (header, *rows)]
    lines.insert(1, "|---" * len(header) + "|")
    print("\n".join(lines), end="\n\n", flush=True)


def comparisons(rows: Sequence[Comparison]) -> None:
    header = ["Measurement", "Result", "Baseline", "Ratio"]
    if any(row.target for row in rows):
        header.append("Target")
    table(header, (row.cells()[: len(header)] for row in rows))
