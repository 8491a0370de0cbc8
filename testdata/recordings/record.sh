#!/usr/bin/env bash
# Records a failover of three nodes; see README.md.
# Usage: record.sh BIN_DIR OUT_DIR ACTOR_HOST_COMMAND...
set -euo pipefail
PATH=$(realpath "$1"):$PATH
out=$(realpath "$2")
shift 2
dir=$(mktemp -d)
trap 'kill $(jobs -p) || true; wait; rm -rf "$dir"' EXIT
cd "$dir"

ip=127.0.0.1
cluster=1=$ip:17101/$ip:17201,2=$ip:17102/$ip:17202,3=$ip:17103/$ip:17203
export RAREGISTRY_ENDPOINTS=$ip:17201,$ip:17202,$ip:17203
flags=(--cluster_token=corpus "--cluster=$cluster")
pids=()

# Changes a name, calls an actor, sets a timer, and sends a message.
work() {
  registryctl register services "$1" 10.0.0.7:80 --ttl=2s
  registryctl call meters "$1" 1 --method=add
  registryctl call meters "$1" 1 --method=arm
  registryctl send meters "$1" add 2
  registryctl history services
}

for n in 1 2 3; do
  registryd format "--data_dir=n$n" "--node=$n" "${flags[@]}"
  registryd "--data_dir=n$n" "--node=$n" "${flags[@]}" --recorder_mib=2 &
  pids[n]=$!
done
registryctl create services --kind=unique --timeout=30s
"$@" &
holders=()
for n in 1 2 3; do
  registryctl lock job -- sleep 600 &
  holders[n]=$!
  # A watch prefers a follower.
  registryctl transfer $((n % 3 + 1))
  for _ in 1 2 3; do registryctl watch services "--endpoints=$ip:1720$n" & done
  sleep 0.5
done
work before
registryctl send meters later add 1 --delay=1h
registryctl backup backup

# These failing writes push the start out of each recorder, and compress well.
value=$(printf 'v%.0s' {1..8000})
for _ in {1..220}; do registryctl update services missing "--set=$value" 2>/dev/null || true; done

kill "${holders[1]}"
work during
sleep 2.5 # The timer fires, and the lease expires.
work interrupted
kill -KILL "${pids[1]}"
sleep 3
kill "${holders[2]}"
work after
registryctl transfer 2
sleep 3
registryctl debug dump || true # Node 1 does not respond.
registryd save_recording --data_dir=n1 --node=1 "${flags[@]}"
xz -9e -c n1/traces/*.trace >"$out/leader.trace.xz"
xz -9e -c n2/traces/*.trace >"$out/successor.trace.xz"
xz -9e -c n3/traces/*.trace >"$out/follower.trace.xz"
