#!/usr/bin/env bash
# Starts the benchmark in its runfiles directory, for `bazel run`.
exec python3 tools/benchmark/__main__.py "$@"
