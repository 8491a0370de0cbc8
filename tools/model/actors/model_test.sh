#!/usr/bin/env bash
# Small configurations hold, and each rule is necessary.
set -euo pipefail
model="$1"

expect() {
  local text="$1" output
  shift
  output="$("$model" ends=0 throws=0 batch=1 "$@" 2>&1)" || true
  echo "$*: ${output##*$'\n'}"
  [[ "$output" == *"$text"* ]] || { echo "FAILED, expected '$text': $output"; exit 1; }
}

expect holds calls=W,R ends=1 throws=1 batch=2
expect holds calls=W,W slots=2
expect "out of order" without=order calls=W,W slots=2
expect "out of order" without=round calls=W,W slots=2
for rule in fence load commit older rollback unknown once; do
  expect violated without=$rule calls=WW,R
done
expect "not in the record" without=dirty calls=W,R batch=2
expect stale without=confirm calls=W,R
expect stale without=closed calls=WR,R batch=2
expect twice without=receipt calls=W
expect twice without=open calls=W ends=1
expect twice without=session calls=W ends=1
expect twice without=distinct calls=W batch=2
expect "refused write took effect" without=undo calls=W throws=1
expect "refused write took effect" without=failure calls=W throws=1
expect "refused write took effect" without=doubt calls=W dup=0
expect "not in the record" without=free calls=W admin=1
expect "invalid argument calls=WX" calls=WX
