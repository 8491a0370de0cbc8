#!/usr/bin/env bash
# found_test.sh SUITE TEST: a simulated run of the test whose name begins with TEST
# must fail with the bug RAREGISTRY_PLANTED.
"$1" --gtest_filter="*.$2*" | grep -A12 'The simulation failed with seed'
