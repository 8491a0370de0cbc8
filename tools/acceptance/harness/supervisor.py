"""Runs a function so that none of the processes that it starts outlives the run.

    caller          waits; Ctrl-C and SIGKILL reach only this process
      supervisor    in a session of its own; adopts orphans and ends all descendants
        the function, and the processes that it starts

The network namespaces have no names, so they end with their last process.
"""

import contextlib
import ctypes
import os
import pathlib
import shutil
import signal
import sys
import tempfile
import traceback
from collections.abc import Callable
from typing import NoReturn

PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
STOP_SIGNALS = {signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT}
AWAITED = STOP_SIGNALS | {signal.SIGCHLD}
FAILED = 1


def fork(work: Callable[[], int]) -> int:
    """Returns the child's process id. The child exits with the result of `work`."""
    sys.stdout.flush()
    return os.fork() or _exit_with(work)


def _exit_with(work: Callable[[], int]) -> NoReturn:
    code = FAILED
    try:
        code = work()
        sys.stdout.flush()
    except Exception:
        traceback.print_exc()
    finally:
        os._exit(code)


def supervise(
    run: Callable[[pathlib.Path], int],
    parent: str | None = None,
    keep_on_failure: bool = True,
) -> int:
    """Calls `run` with a new directory in `parent`, which only FAILED can keep."""
    parent = parent or os.environ.get("TEST_TMPDIR")
    caller = os.getpid()
    signal.pthread_sigmask(signal.SIG_BLOCK, AWAITED)
    supervisor = fork(lambda: _supervisor(caller, run, parent, keep_on_failure))
    while True:
        if (number := signal.sigwait(AWAITED)) in STOP_SIGNALS:
            os.kill(supervisor, number)
        ended, status = os.waitpid(supervisor, os.WNOHANG)
        if ended:
            return _exit_code(status)


def _supervisor(
    caller: int, run: Callable[[pathlib.Path], int], parent: str | None, keep: bool
) -> int:
    os.setsid()
    libc = ctypes.CDLL(None)
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)
    if os.getppid() != caller:
        return FAILED
    directory = pathlib.Path(tempfile.mkdtemp(prefix="raregistry-run-", dir=parent))

    def unblocked() -> int:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, AWAITED)
        return run(directory)

    code = _wait_for(fork(unblocked))
    _kill_descendants()
    if code != FAILED or not keep:
        shutil.rmtree(directory)
    return code


def _wait_for(child: int) -> int:
    """Also reaps the adopted processes that end meanwhile."""
    while (number := signal.sigwait(AWAITED)) not in STOP_SIGNALS:
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            if ended[0] == child:
                return _exit_code(ended[1])
    return 128 + number


def _exit_code(status: int) -> int:
    code = os.waitstatus_to_exitcode(status)
    return code if code >= 0 else 128 - code


def _kill_descendants() -> None:
    """Signals only children, whose ids cannot be reused; their orphans come next."""
    while children := _children():
        for child in children:
            os.kill(child, signal.SIGKILL)
        for child in children:
            os.waitpid(child, 0)


def _children() -> list[int]:
    children = []
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):  # The process has ended meanwhile.
            stat = pathlib.Path("/proc", name, "stat").read_bytes()
            if int(stat.rpartition(b")")[2].split()[1]) == os.getpid():
                children.append(int(name))
    return children
