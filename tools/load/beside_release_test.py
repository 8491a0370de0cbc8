"""Runs beside_release.py with this test's arguments."""

import runpy
import sys

import needs

with needs.for_whole_file():
    needs.release(sys.argv[1])
runpy.run_path("tools/load/beside_release.py", run_name="__main__")
