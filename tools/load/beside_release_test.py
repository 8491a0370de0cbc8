"""Runs beside_release.py with this test's arguments."""

import runpy
import sys

import skip

with skip.for_whole_file():
    skip.release(sys.argv[1])
runpy.run_path("tools/load/beside_release.py", run_name="__main__")
