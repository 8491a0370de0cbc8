#!/bin/sh
# Run this script from cron on every machine. It skips the command if another machine is running it.
# With --period, it also skips the command if any machine has started it in the current period.
# Periods are counted from 1970-01-01 00:00 UTC, and their unit is s, m, h or d. Schedule a daily
# job well away from midnight UTC, which summer time could otherwise move it across.
#   run-once.sh nightly-report /usr/local/bin/report
#   run-once.sh --period=1d nightly-report /usr/local/bin/report
fail() {
  echo "run-once.sh: $1" >&2
  exit 125
}

case $1 in
  --period=*) period=${1#*=} && shift ;;
  --period) [ $# -ge 2 ] && period=$2 && shift 2 || fail "--period needs a value, such as 1h" ;;
  *) unset period ;;
esac
name=$1
[ $# -ge 2 ] || fail "usage: run-once.sh [--period=TIME] NAME COMMAND ..."
shift
case $1 in --period | --period=*) fail "write --period before the name" ;; esac

if [ -n "${period+set}" ]; then
  case $1 in
    */*) [ -f "$1" ] && [ -x "$1" ] ;;
    *) command -v -- "$1" >/dev/null ;;
  esac || fail "cannot run $1"
  count=${period%[smhd]}
  case $count in
    "$period" | "" | 0* | *[!0-9]* | ?????????*) fail "the period must look like 90s, 5m, 1h or 7d" ;;
  esac
  case $period in *s) unit=1 ;; *m) unit=60 ;; *h) unit=3600 ;; *d) unit=86400 ;; esac
  # A record has the start of the last period in which the command was started. It is written
  # first, so that not even a crash repeats the command. It belongs to a second lock, because the
  # command may keep a checkpoint in the record of the first. RAREGISTRY_TOKEN is the second's.
  set -- registryctl lock "$name.period" --timeout=0s -- sh -c '
    key=$1 length=$2 last=-1
    shift 2
    case $(registryctl records get locks --output=json -- "$key" 2>&1) in
      *\"error\":\"not_found\"*) ;;
      *) last=$(registryctl records get locks --output=value -- "$key") || exit 125 ;;
    esac
    if ! [ "$last" -le $(($(date +%s) + length)) ]; then
      echo "run-once.sh: the record locks/$key is not a past time; check the clocks" >&2
      exit 125
    fi
    # A slow write may end in the next period.
    for _ in 1 2 3; do
      start=$(($(date +%s) / length * length))
      [ "$last" -lt "$start" ] || exit 0
      registryctl records put locks -- "$key" "$start" >/dev/null || exit 125
      [ $(($(date +%s) - start)) -ge "$length" ] || exec "$@"
    done
    echo "run-once.sh: the cluster is too slow for this period" >&2
    exit 125' run-once.sh "$name.period" $((count * unit)) "$@"
fi

registryctl lock "$name" --timeout=0s -- "$@"
code=$?
# Exit code 124 means that another machine holds the lock.
[ "$code" -eq 124 ] || exit "$code"
