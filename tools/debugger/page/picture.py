r"""Draws the README's picture from a real run of the simulator.

    ./bazelw build //tools:simulate
    python3 tools/debugger/page/picture.py bazel-bin/tools/simulate \
        >docs/simulated-run.svg

The script runs SCENARIO with `simulate --html`, and reads the data of that page.
"""

import base64
import itertools
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import zlib
from collections.abc import Iterator
from typing import Any

END_US = 6_000_000
SCENARIO = """seed 1
config nodes=3 clients=4 length_us=6000000
at 1500000 Crash victim=leader down_us=1000000
at 3500000 Partition with=leader length_us=1500000
heal 5500000
expect ok
""" + "".join(
    f'op {at} client={i % 4} Register registry="unique" key="name-{i}" value={i}\n'
    for i, at in enumerate(range(700_000, END_US, 50_000))
)
LEADER = 3  # the number of this role in the page's data
FAULTS = {"crashes": "{} crashes", "cannot": "{} is cut off"}
WIDTH, HEIGHT, LEFT, RIGHT, BAR = 760, 232, 96, 740, 24
# The picture has its own background, so it is legible in light and dark themes.
INK, BLUE, GRAY, RED = "#1f2328", "#0b62a4", "#d5dbe1", "#b3360b"


def simulate(program: str) -> Any:
    with tempfile.TemporaryDirectory() as directory:
        scenario = pathlib.Path(directory, "scenario")
        page = pathlib.Path(directory, "run.html")
        scenario.write_text(SCENARIO)
        command = [program, f"--scenario={scenario}", f"--html={page}"]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        (packed,) = re.findall(r'id="data">([^<]*)', page.read_text())
    return json.loads(zlib.decompress(base64.b64decode(packed)))


def x_of(time_us: int) -> float:
    return round(LEFT + (RIGHT - LEFT) * min(time_us, END_US) / END_US, 1)


def text(x: float, y: int, words: str, color: str = INK, anchor: str = "middle") -> str:
    style = f'fill="{color}" text-anchor="{anchor}"'
    return f'<text x="{x:g}" y="{y}" {style}>{words}</text>'


def bar(begin: int, end: int, y: int, fill: str, label: str, color: str) -> str:
    left, width = x_of(begin), x_of(end) - x_of(begin)
    shape = f'<rect x="{left}" y="{y}" width="{width:g}" height="{BAR}" fill="{fill}"/>'
    fits = width > 7 * len(label)
    return shape + (text(left + width / 2, y + 17, label, color) if fits else "")


def node_row(run: Any, node: int, y: int) -> Iterator[str]:
    """One bar for each period in which the node leads, follows or is down."""
    states = [
        (time, "leader" if role == LEADER else "follower")
        for time, member, role in zip(
            itertools.accumulate(run["t"]), run["m"], run["role"]
        )
        if member == node
    ]
    for member, begin, *_ in run["down"]:
        if member == node:
            # The page dates a crash at the node's last activity before it.
            crash = min(fault["t"] for fault in run["faults"] if fault["t"] >= begin)
            states.append((crash, "down"))
    periods = itertools.groupby(sorted(states), lambda state: state[1])
    changes = [next(period) for _, period in periods]
    styles = {"leader": (BLUE, "#fff"), "follower": (GRAY, INK), "down": ("#fff", RED)}
    yield text(LEFT - 10, y + 17, f"node {node + 1}", anchor="end")
    for (begin, state), (end, _) in itertools.pairwise([*changes, (END_US, "")]):
        fill, color = styles[state]
        yield bar(begin, end, y, fill, state, color)


def shapes(run: Any) -> Iterator[str]:
    yield f'<rect width="{WIDTH}" height="{HEIGHT}" rx="8" fill="#fff"/>'
    yield text(LEFT - 10, 33, "faults", anchor="end")
    for fault in run["faults"]:
        ((node, kind),) = re.findall(r"^n(\d) (\w+)", fault["text"])
        end = fault["t"] + fault["for"]
        yield bar(fault["t"], end, 16, RED, FAULTS[kind].format(f"node {node}"), "#fff")
    for node in range(len(run["members"])):
        yield from node_row(run, node, 52 + 32 * node)
    yield text(LEFT - 10, 171, "commits", anchor="end")
    commits = sorted({x_of(time) for _, time, _ in run["log"] if time < END_US})
    yield f'<path stroke="{INK}" d="{"".join(f"M{x} 156v20" for x in commits)}"/>'
    seconds = range(0, END_US + 1, 1_000_000)
    ticks = "".join(f"M{x_of(time)} 190v6" for time in seconds)
    yield f'<path stroke="#6e7781" d="M{LEFT} 190H{RIGHT}{ticks}"/>'
    for time in seconds:
        yield text(x_of(time), 214, f"{time // 1_000_000} s")


def main(program: str) -> None:
    print(
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{HEIGHT}"'
        f' viewBox="0 0 {WIDTH} {HEIGHT}" font-family="sans-serif" font-size="13">',
        "<title>A simulated run of three nodes</title>",
        *shapes(simulate(program)),
        "</svg>",
        sep="\n",
    )


if __name__ == "__main__":
    main(sys.argv[1])
