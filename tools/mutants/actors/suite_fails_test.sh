#!/usr/bin/env bash
# suite_fails_test.sh BINARY SUITE: a test of this suite must fail with the bug
# RAREGISTRY_PLANTED. A crash does not count.
out="$("$1" --gtest_filter="$2.*" --gtest_fail_fast 2>&1)"
# The cases after the first failure are not needed, so CI must not count them as skipped.
grep -v '^\[  SKIPPED \]' <<<"$out"
grep -q "^\[  FAILED  \] $2\." <<<"$out"
