#!/bin/sh
# Run this script from cron on every machine. It skips the command if another machine is running it.
# With --period, it also skips the command if any machine has started it in the current period.
# Periods are counted from 1970-01-01 00:00 UTC, and their unit is s, m, h or d.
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
  count=${period%[smhd]}
  case $count in
    "$period" | "" | 0* | *[!0-9]* | ?????????*) fail "the period must look like 90s, 5m, 1h or 7d" ;;
  esac
  case $period in *s) unit=1 ;; *m) unit=60 ;; *h) unit=3600 ;; *d) unit=86400 ;; esac
  now=$(date +%s)
  # The lock's record has the start of the last period in which the command was started. It is
  # written first, so that not even a crash repeats the command.
  set -- sh -c '
    name=$1 start=$2
    shift 2
    record=$(registryctl records get locks --output=json -- "$name" 2>&1)
    case $record in
      *\"error\":\"not_found\"*) ;;
      *)
        last=$(registryctl records get locks --output=value -- "$name") || exit 125
        [ "$last" -lt "$start" ] || exit $(($? == 1 ? 0 : 125))
        ;;
    esac
    registryctl records put locks -- "$name" "$start" >/dev/null || exit 125
    exec "$@"' run-once.sh "$name" $((now - now % (count * unit))) "$@"
fi

registryctl lock "$name" --timeout=0s -- "$@"
code=$?
# Exit code 124 means that another machine holds the lock.
[ "$code" -eq 124 ] || exit "$code"
