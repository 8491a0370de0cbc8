"""Runs and observes child processes, and removes everything that they leave behind."""

import contextlib
import ctypes
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

import supervisor

T = TypeVar("T")
LIBC = ctypes.CDLL(None)
TIMEOUT_SECONDS = 1800
BLOCK_BYTES = 4096


class BenchmarkError(Exception):
    """A failure that is reported without a traceback."""


def find_tool(name: str, keyword: str) -> str:
    """`keyword` selects the tool's package in third_party/debian/packages.txt."""
    if path := shutil.which(name):
        return path
    raise BenchmarkError(
        f"{name} was not found or is not executable; "
        f"`RAREGISTRY_WITH={keyword} ./bazelw version` installs Debian's package"
    )


@contextlib.contextmanager
def spawn(argv: Sequence[str], **options: Any) -> Iterator[subprocess.Popen[str]]:
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | options
    with subprocess.Popen(argv, text=True, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def finish(process: subprocess.Popen[str]) -> str:
    """Waits for a successful exit, and returns the standard output."""
    output, errors = process.communicate(timeout=TIMEOUT_SECONDS)
    if process.returncode != 0:
        raise BenchmarkError(
            f"{process.args!r} exited with code {process.returncode}: "
            + (errors or output).strip()
        )
    return output


def run(*argv: str, **env: str) -> str:
    with spawn(argv, env=os.environ | env) as process:
        return finish(process)


def wait_for(
    what: str, condition: Callable[[], T], seconds: float = 120, interval: float = 0.01
) -> T:
    """Returns the first true value of `condition`."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise BenchmarkError(f"timed out after {seconds:g} s waiting for {what}")
        time.sleep(interval)
    return value


def cpu_seconds(pids: Sequence[int]) -> float:
    total = 0.0
    for pid in pids:
        clock = ctypes.c_int()
        if LIBC.clock_getcpuclockid(pid, ctypes.byref(clock)) != 0:
            raise BenchmarkError(f"process {pid} exited during the measurement")
        total += time.clock_gettime(clock.value)
    return total


def settle(pids: Sequence[int]) -> None:
    """Waits up to 10 s for background work that would slow down the next sample."""
    interval = 0.03
    deadline = time.monotonic() + 10
    while time.monotonic() < deadline:
        before = cpu_seconds(pids)
        time.sleep(interval)
        if cpu_seconds(pids) - before < 0.1 * interval:
            return


def await_no_writes(pids: Sequence[int], seconds: float) -> None:
    """Waits until no process has written a block's worth of bytes for `seconds`.

    Fewer bytes do not count, because an idle node notes the time every second.
    """

    def written() -> list[int]:
        return [int(proc_field(f"{pid}/io", "wchar")) for pid in pids]

    since, before = time.monotonic(), written()

    def is_quiet() -> bool:
        nonlocal since, before
        now = written()
        if any(new - old >= BLOCK_BYTES for new, old in zip(now, before)):
            since, before = time.monotonic(), now
        return time.monotonic() - since >= seconds

    wait_for("the nodes to stop writing", is_quiet, interval=0.05)


def proc_field(file: str, name: str) -> str:
    for line in pathlib.Path("/proc", file).read_text().splitlines():
        key, _, value = line.partition(":")
        if key.strip() == name:
            return value.strip()
    return ""


def proc_bytes(file: str, name: str) -> int:
    return int(proc_field(file, name).removesuffix("kB")) * 1024


def supervise(work: Callable[[], None]) -> int:
    """Runs `work` with a temporary directory, and returns the exit code.

    The directory and all processes are removed however `work` ends, even halfway
    through starting a cluster. The stop signals stay blocked, so the caller exits.
    """

    def guarded(directory: pathlib.Path) -> int:
        tempfile.tempdir = str(directory)
        os.environ["TMPDIR"] = os.environ["TEST_TMPDIR"] = str(directory)
        try:
            work()
        except (BenchmarkError, OSError, subprocess.SubprocessError) as error:
            print(f"benchmark: {error}", file=sys.stderr)
            return supervisor.FAILED
        return 0

    # /tmp is often in memory, where a durable write would cost nothing.
    parent = os.path.abspath(os.environ.get("TMPDIR") or "/var/tmp")
    if not os.access(parent, os.W_OK):
        sys.exit(f"benchmark: cannot write to {parent}; set TMPDIR to a directory")
    return supervisor.supervise(guarded, parent, keep_on_failure=False)
