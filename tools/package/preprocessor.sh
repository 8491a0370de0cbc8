#!/usr/bin/env bash
# A compiler for consumer_build_test.py, whose objects exist already: it compiles what
# belongs to the program, and of the library one source, to see that the options for
# it arrive. All other sources of the library have to find their headers, and give an
# empty object.
set -euo pipefail

case " $* " in
  *" -c "*/raregistry/net/library/client.cc*) ;;
  *" -c "*/raregistry/*)
    gcc "$@" -E
    while [[ "$1" != -o ]]; do shift; done
    exec gcc -x c -c /dev/null -o "$2"
    ;;
esac
exec gcc "$@"
