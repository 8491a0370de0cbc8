"""Alternating samples, and their medians and spread."""

import math
import statistics
from collections.abc import Callable, Sequence
from typing import TypeVar

T = TypeVar("T")


def alternate(rounds: int, *candidates: Callable[[], T]) -> list[list[T]]:
    """Returns each candidate's samples. Every other round runs in reverse order."""
    samples: list[list[T]] = [[] for _ in candidates]
    order = list(range(len(candidates)))
    for _ in range(rounds):
        for index in order:
            samples[index].append(candidates[index]())
        order.reverse()
    return samples


def fastest(settings: Sequence[T], rate: Callable[[T], float]) -> T:
    """Tries every setting once, and the best two a second time."""
    first = sorted(((rate(s), s) for s in settings), key=lambda pair: -pair[0])
    return max(first[:2], key=lambda pair: pair[0] + rate(pair[1]))[1]


def ratios(values: Sequence[float], baseline: Sequence[float]) -> list[float]:
    """Divides round by round, so that a drift in the machine's speed cancels out."""
    return [a / b for a, b in zip(values, baseline, strict=True)]


def median_ratio(values: Sequence[float]) -> float:
    """Takes the geometric mean of the two middle ratios.

    Their arithmetic mean would be biased, because that of x and 1/x exceeds 1.
    """
    low, high = statistics.median_low(values), statistics.median_high(values)
    return math.sqrt(low * high) if 0 < low < high else (low + high) / 2


def median_interval(values: Sequence[float]) -> tuple[float, float] | None:
    """Returns a 95% confidence interval of the median, if there are enough values.

    This is the sign test's interval, which assumes no particular distribution.
    """
    ordered, count = sorted(values), len(values)
    interval, ways = None, 0
    for outside in range(count):
        ways += math.comb(count, outside)
        if 2 * ways / 2**count > 0.05:
            break
        interval = ordered[outside], ordered[-1 - outside]
    return interval


def number(value: float) -> str:
    """Formats three significant digits without an exponent."""
    if value == 0:
        return "0"
    rounded = float(f"{value:.3g}")
    decimals = max(0, 2 - math.floor(math.log10(abs(rounded))))
    return f"{rounded:,.{decimals}f}"


def summary(
    values: Sequence[float],
    middle: Callable[[Sequence[float]], float] = statistics.median,
) -> str:
    """Formats the median, followed by the range if there are several samples."""
    median = number(middle(values))
    if len(values) == 1:
        return median
    return f"{median} ({number(min(values))}–{number(max(values))})"


def ratio_summary(values: Sequence[float], baseline: Sequence[float]) -> str:
    """A single sample gets no ratio, because one pause of the machine can double it."""
    if len(values) == 1:
        return "one sample"
    if 0 in baseline:
        return ""
    return summary(ratios(values, baseline), median_ratio)
