#!/usr/bin/env bash
# Runs a Python program as a test. (py_test's own start-up asks for a command
# named `python`, which Debian does not have.)
set -euo pipefail
export PYTHONPATH="${PYTHONPATH:+$PYTHONPATH:}$PWD/tools/acceptance/harness"
exec python3 "$@"
