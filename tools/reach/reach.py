"""Lists the functions and lines of raft/ and registry/ that a sweep never ran.

    ./bazelw run //tools/reach -- [--lines] --world=mixed --seeds=1..2000 --jobs=2

All other flags go to `simulate`. The exit code is 1 if a seed fails, if fewer than
95% of the functions ran, or if reasons.txt does not explain an unreached function.
"""

import bisect
import collections
import dataclasses
import os
import pathlib
import re
import subprocess
import sys
import tempfile

GOAL = 0.95
SOURCE = re.compile(r"(?:^|/)((?:raft|registry)/[\w/]+\.cc):(\d+)")


@dataclasses.dataclass(frozen=True)
class Block:
    function: str  # FILE:NAME; overloads differ in their parameters
    line: int
    ran: bool


@dataclasses.dataclass(frozen=True)
class Reason:
    text: str
    pattern: re.Pattern[str]
    decides: bool


def output(*command: str, stdin: str = "") -> str:
    return subprocess.check_output(command, input=stdin, text=True)


def calls_of_hook(program: str) -> list[int]:
    """Returns the return address of each call of the hook."""
    disassembly = subprocess.Popen(
        ["objdump", "-d", "--no-show-raw-insn", "-j", ".text", program],
        stdout=subprocess.PIPE,
    )
    assert disassembly.stdout
    addresses = []
    follows = False
    for line in disassembly.stdout:
        if follows and b":\t" in line:
            addresses.append(int(line.partition(b":")[0], 16))
        follows = line.endswith(b"<__sanitizer_cov_trace_pc>\n")
    disassembly.wait()
    return addresses


def short_name(symbol: str) -> str:
    name = re.sub(r" \[clone [^]]*]|\[abi:\w+]|\(anonymous namespace\)::", "", symbol)
    return re.sub(r"raregistry::((registry|raft)::)?|std::(__cxx11::)?", "", name)


def read_blocks(program: str, marks: bytes) -> list[Block]:
    """Returns the blocks of the named functions that source files define."""
    symbols = re.findall(r"^(\w+) [TtWw] (.*)$", output("nm", "-nC", program), re.M)
    starts = [int(address, 16) for address, _ in symbols]
    base = min(int(address, 16) for address, name in symbols if name == "_start")
    assert base < len(marks), "the program must be position-independent"
    sites = []
    for address in calls_of_hook(program):
        symbol = symbols[bisect.bisect_right(starts, address - 1) - 1][1]
        if symbol.startswith("raregistry::") and "{lambda" not in symbol:
            sites.append((address, short_name(symbol)))
    request = "".join(f"{address - 1:x}\n" for address, _ in sites)
    chains = output("addr2line", "-aie", program, stdin=request).split("\n0x")
    blocks = []
    for (address, name), chain in zip(sites, chains, strict=True):
        # The last place is in the function itself, outside what it has inlined.
        place = SOURCE.search(chain.strip().rpartition("\n")[2])
        if place:
            ran = marks[address] != 0
            blocks.append(Block(f"{place[1]}:{name}", int(place[2]), ran))
    return blocks


def read_reasons(path: str) -> list[Reason]:
    reasons = []
    text = ""
    for line in pathlib.Path(path).read_text().splitlines():
        if line.startswith("    "):
            decides = not text.startswith("Not counted")
            reasons.append(Reason(text, re.compile(line.strip()), decides))
        elif line and not line.startswith("#"):
            text = line
    return reasons


def print_lines(blocks: list[Block]) -> None:
    ran = {(block.function, block.line) for block in blocks if block.ran}
    entered = {function for function, _ in ran}
    missed = collections.defaultdict(set)
    for block in blocks:
        if block.function in entered and (block.function, block.line) not in ran:
            missed[block.function.partition(":")[0]].add(block.line)
    print("\nLines that never ran, in functions that did:")
    for file, lines in sorted(missed.items()):
        print(f"    {file}:", *sorted(lines))


def report(blocks: list[Block], reasons: list[Reason]) -> bool:
    """Prints the unreached functions, and returns whether the goal is met."""
    entered = {block.function for block in blocks if block.ran}
    counted = 0
    unreached = collections.defaultdict(list)
    for function in sorted({block.function for block in blocks}):
        reason = next((one for one in reasons if one.pattern.search(function)), None)
        if reason and not reason.decides:
            continue
        counted += 1
        if function not in entered:
            unreached[reason.text if reason else "No reason."].append(function)
    for text, functions in unreached.items():
        print(f"\n{text}", *(function[:150] for function in functions), sep="\n    ")
    reached = counted - sum(map(len, unreached.values()))
    share = sum(block.ran for block in blocks) / len(blocks)
    print(f"\n{reached} of {counted} functions ran ({reached / counted:.1%}),", end=" ")
    print(f"and {share:.1%} of all blocks.")
    return reached >= GOAL * counted and "No reason." not in unreached


def main(program: str, reasons: str, *flags: str) -> int:
    if not flags or "--help" in flags:
        print(__doc__)
        return 0 if flags else 2
    with tempfile.TemporaryDirectory() as directory:
        # REACH_FILE can name a file that adds up several sweeps of one build.
        path = os.environ.get("REACH_FILE", os.path.join(directory, "marks"))
        sweep = subprocess.run(
            [program, *(flag for flag in flags if flag != "--lines")],
            env={**os.environ, "REACH_FILE": path},
            stdout=subprocess.PIPE,
            text=True,
        )
        marks = pathlib.Path(path).read_bytes()
    print(re.sub(r"(?m)^  .*\n", "", sweep.stdout), end="")  # without the counters
    if " runs, " not in sweep.stdout:  # It has refused the flags.
        return sweep.returncode or 2
    blocks = read_blocks(program, marks)
    if "--lines" in flags:
        print_lines(blocks)
    return 0 if report(blocks, read_reasons(reasons)) and sweep.returncode == 0 else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
