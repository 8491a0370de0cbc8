"""Draws latency against throughput with gnuplot."""

import tempfile
from collections.abc import Mapping, Sequence

from benchmark.processes import run

STYLE = """
set terminal svg size 900,380 font "sans-serif,13" background "white"
set xlabel "Throughput (thousands per second)"
set ylabel "Latency (ms)"
set xrange [0:*]
set logscale y
set grid
set key top left
set style data linespoints
"""
PANEL = """
$data << END
{points}
END
set title "{title}"
plot $data using ($1/1e3):($3/1e3) title "p99" lw 2 pt 5 ps 0.7 lc "#d55e00", \
     $data using ($1/1e3):($2/1e3) title "p50" lw 2 pt 7 ps 0.7 lc "#0072b2"
"""


def svg(curves: Mapping[str, Sequence[Sequence[float]]]) -> str:
    """Draws one panel per curve. A point is a rate, and its p50 and p99 in µs."""
    with tempfile.NamedTemporaryFile("w") as script:
        script.write(f"{STYLE}set multiplot layout 1,{len(curves)}\n")
        for title, curve in curves.items():
            points = "\n".join(" ".join(map(str, point)) for point in curve)
            script.write(PANEL.format(title=title, points=points))
        script.write("unset multiplot\n")
        script.flush()
        return run("gnuplot", "--default-settings", script.name)
