#!/usr/bin/env bash
# found_test.sh SIMULATE WORLD CHECKER...: the first of 300 seeds that fails with
# the bug RAREGISTRY_PLANTED must fail by one of these checkers. The seeds begin
# at FIRST_SEED (default 1); SEEDS changes their number.
set -uo pipefail
simulate="$1"
world="$2"
shift 2
start="${FIRST_SEED:-1}"

# A sweep continues after a failure, so the seeds run one at a time.
for ((seed = start; seed < start + ${SEEDS:-300}; seed++)); do
  out="$("$simulate" --world="$world" --seeds="$seed..$seed" 2>&1)" && continue
  echo "$out"
  found="$(sed -nE 's/^seed [0-9]+: [a-z-]+, ([a-z_]+): .*/\1/p' <<<"$out" | head -1)"
  for checker in "$@"; do
    [[ "$found" == "$checker" ]] && exit 0
  done
  echo "expected one of these checkers: $*"
  exit 1
done
echo "no seed finds $RAREGISTRY_PLANTED"
exit 1
