"""Lists the runs on which a refactoring of the simulator must change nothing."""

import pathlib
import re
import subprocess
from collections.abc import Iterator

EXIT_USAGE = 2
# The seed adds the faults of the workload's own programs.
SCENARIO = "config clients=1 length=4s\nat 1s Kill victim=leader length=300ms\n"


def refusal(simulate: str, flags: list[str]) -> str:
    """Returns why `simulate` refuses the flags, or an empty string. It runs no seed."""
    result = subprocess.run(
        [simulate, *flags, "--seed=1", "--shard=1/2"],
        capture_output=True,
        text=True,
        check=False,
    )
    return result.stderr if result.returncode == EXIT_USAGE else ""


def choices(simulate: str, flag: str) -> list[str]:
    """Returns the values that the error message for a wrong value lists."""
    listed = re.search(r"one of (?:the workloads )?(.*)", refusal(simulate, [flag]))
    if listed is None:
        raise ValueError(f"{simulate} does not list the values of {flag}")
    return re.findall(r"\w+", listed[1])


def workload_suites(simulate: str, directory: pathlib.Path) -> Iterator[list[str]]:
    """Writes a scenario for each workload that has no world of its own to run in."""
    unknown = directory / "unknown"
    unknown.write_text("workload ?")
    for name in choices(simulate, f"--scenario={unknown}"):
        file = directory / name
        flags = [f"--scenario={file}"]
        file.write_text(f"{SCENARIO}workload {name}\n")
        if needed := re.search(r"needs the workload (\w+)", refusal(simulate, flags)):
            file.write_text(f"{SCENARIO}workload {needed[1]}\nworkload {name}\n")
        if refusal(simulate, flags):  # It allows no fault.
            file.write_text(f"workload {name}\n")
        if not refusal(simulate, flags):
            yield flags
        elif name not in choices(simulate, "--world=?"):
            raise ValueError(f"no scenario runs the workload {name}")


def all_suites(simulate: str, directory: pathlib.Path) -> Iterator[list[str]]:
    """Yields the flags for each world, each profile and each workload."""
    for world in choices(simulate, "--world=?"):
        yield [f"--world={world}"]
    for profile in choices(simulate, "--profile=?"):
        for world in "cluster", "mixed":
            flags = [f"--world={world}", f"--profile={profile}"]
            if profile != "all" and not refusal(simulate, flags):
                yield flags
    yield from workload_suites(simulate, directory)
