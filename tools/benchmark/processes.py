"""Runs and observes child processes, and removes everything that they leave behind."""

import contextlib
import ctypes
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NoReturn, TypeVar

T = TypeVar("T")
LIBC = ctypes.CDLL(None)
PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
STOP_SIGNALS = {signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT}
TIMEOUT_SECONDS = 1800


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


def proc_field(file: str, name: str) -> str:
    for line in pathlib.Path("/proc", file).read_text().splitlines():
        key, _, value = line.partition(":")
        if key.strip() == name:
            return value.strip()
    return ""


def proc_bytes(file: str, name: str) -> int:
    return int(proc_field(file, name).removesuffix("kB")) * 1024


def _run_child(work: Callable[[], None], directory: str) -> NoReturn:
    code = 1
    try:
        os.setpgid(0, 0)
        signal.signal(signal.SIGTTOU, signal.SIG_IGN)
        # If the supervisor is killed, the servers must not keep running.
        signal.signal(signal.SIGHUP, lambda *_: os.killpg(0, signal.SIGKILL))
        LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGHUP)
        signal.pthread_sigmask(signal.SIG_SETMASK, [])
        os.environ["TMPDIR"] = os.environ["TEST_TMPDIR"] = tempfile.tempdir = directory
        work()
        code = 0
    except (BenchmarkError, OSError, subprocess.SubprocessError) as error:
        print(f"benchmark: {error}", file=sys.stderr)
    except Exception:
        traceback.print_exc()
    finally:
        os._exit(code)


def supervise(work: Callable[[], None]) -> int:
    """Runs `work` in its own process group and temporary directory.

    Both are removed however `work` ends, even halfway through starting a cluster.
    Returns the exit code. The stop signals stay blocked, so the caller should exit.
    """
    signals = STOP_SIGNALS | {signal.SIGCHLD}
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    LIBC.prctl(PR_SET_CHILD_SUBREAPER, 1)
    # /tmp is often in memory, where a durable write would cost nothing.
    parent = os.path.abspath(os.environ.get("TMPDIR") or "/var/tmp")
    if not os.access(parent, os.W_OK):
        sys.exit(f"benchmark: cannot write to {parent}; set TMPDIR to a directory")
    with tempfile.TemporaryDirectory(prefix="benchmark-", dir=parent) as directory:
        child = os.fork()
        if child == 0:
            _run_child(work, directory)
        os.setpgid(child, child)
        while (received := signal.sigwait(signals)) == signal.SIGCHLD:
            if os.waitid(os.P_PID, child, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                break
        os.killpg(child, signal.SIGKILL)
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        with contextlib.suppress(ChildProcessError):
            while True:
                os.wait()
    if received in STOP_SIGNALS:
        return 128 + received
    return code if code >= 0 else 128 - code
