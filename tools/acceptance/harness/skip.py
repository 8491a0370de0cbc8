"""Skips a test that needs something this machine lacks, and prints the reason.

If RAREGISTRY_FORBID_SKIPS is set, as it is under .ci/run, the test fails instead.
"""

import contextlib
import errno
import os
import shutil
import subprocess
import sys
import unittest
from collections.abc import Iterator
from typing import NoReturn


def has(available: object, what: str) -> bool:
    """For a test that leaves out one part and continues."""
    if not available:
        if "RAREGISTRY_FORBID_SKIPS" in os.environ:
            raise AssertionError(f"This test needs {what}")
        print(f"\nSKIPPED: needs {what}", flush=True)
    return bool(available)


def require(available: object, what: str) -> None:
    if not has(available, what):
        raise unittest.SkipTest(f"needs {what}")


def because(reason: str) -> NoReturn:
    """Skips a case that does not apply. This is allowed under .ci/run too."""
    print(f"\nSKIPPED: {reason}", flush=True)
    raise unittest.SkipTest(reason)


@contextlib.contextmanager
def for_whole_file() -> Iterator[None]:
    """Outside unittest, a skip ends the program successfully."""
    try:
        yield
    except unittest.SkipTest:
        sys.exit(0)


def program(name: str) -> str:
    """Returns the program's path. /usr/sbin is not in every user's PATH."""
    path = shutil.which(name) or shutil.which(name, path="/usr/sbin:/sbin")
    require(path, f"the program {name}")
    return str(path)


def _succeeds(*command: str) -> bool:
    try:
        return subprocess.run(command, capture_output=True).returncode == 0
    except OSError as error:
        if error.errno != errno.ENOEXEC:  # a program of another architecture
            raise
        return False


def namespaces(*flags: str) -> list[str]:
    """Returns the command that runs a program in these namespaces, as root."""
    command = [program("unshare"), "--map-root-user", *flags]
    require(_succeeds(*command, "true"), f"namespaces (unshare {' '.join(flags)})")
    return command


def release(program: str = "registryd") -> str:
    """Returns the path of a program of the last release; see testdata/released."""
    path = os.path.abspath(os.path.join("testdata/released/last", program))
    what = "x86-64 and the libraries of Debian 12, to run the last release"
    require(_succeeds(path, "--help"), what)
    return path
