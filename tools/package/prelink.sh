#!/usr/bin/env bash
# Makes the isolated library: one object that contains the client library and its
# dependencies, and whose only global symbols are in raregistry::v1.
#
#   prelink.sh OUTPUT.a OUTPUT.txt linker_flags.txt ARCHIVE...
#
# OUTPUT.txt gets the flags that a program needs in addition. They name Abseil in a
# conda-forge build, because conda-forge has no static build of it.
#
# With EXPORTS_OF=LIBRARY.so, the global symbols are those of that library instead.
set -euo pipefail
output="$1" remaining="$2" flags="$3"
shift 3
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

directory="$(pkg-config --variable=libdir libcrypto)"
archives=()
external=()
for flag in $(<"$flags") $(pkg-config --static --libs-only-l libcrypto protobuf); do
  case "$flag" in -ldl | -lm | -lpthread | -lrt) continue ;; esac
  if [[ -e "$directory/lib${flag#-l}.a" ]]; then
    archives+=("$directory/lib${flag#-l}.a")
  elif [[ "$flag" == -labsl_* && " ${external[*]} " != *" $flag "* ]]; then
    external+=("$flag")
  fi
done
echo "${external[@]}" -pthread >"$remaining"

object="$work/raregistry.o"
# Without section groups, the linker cannot replace our inline functions with a program's.
ld -r -d --force-group-allocation -z noexecstack -o "$object" \
  --whole-archive "$@" --no-whole-archive --start-group "${archives[@]}" --end-group
# A GNU unique symbol cannot be made local until it is weak.
nm --defined-only "$object" | sed -n 's/.* u //p' >"$work/unique"
[[ ! -s "$work/unique" ]] || objcopy --weaken-symbols="$work/unique" "$object"
# Abseil has weak references to initializers of thread-local variables, which do not exist.
absent=0
for symbol in $(nm -u "$object" | sed -n 's/.* w \(_ZTHN4absl\)/\1/p'); do
  objcopy --redefine-sym "$symbol=raregistry_absent_$((++absent))" "$object"
done
if [[ -n "${EXPORTS_OF:-}" ]]; then
  nm -D --defined-only "$EXPORTS_OF" | sed 's/.* //; /^_ZNK\?St7__cxx11/d'
else
  printf '%s\n' '_ZN10raregistry2v1*' '_ZNK10raregistry2v1*'
fi >"$work/globals"
# Like a shared library, the object is initialized before the program's global variables.
objcopy --wildcard --keep-global-symbols="$work/globals" --strip-debug \
  --rename-section .init_array=.init_array.00200 "$object"
ar rcsD "$output" "$object"
