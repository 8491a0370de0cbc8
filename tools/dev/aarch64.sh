#!/usr/bin/env bash
# Tests an AArch64 build on x86-64 Debian 12, with a cross compiler and qemu-user.
# The compiler comes from conda-forge, through the micromamba on the PATH. ./bazelw installs
# qemu-user, and adds the architecture arm64 to dpkg for the libraries.
set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.."

# Cross compilers can lag one release behind the native ones.
prefix="$(readlink -m "${XDG_CACHE_HOME:-$HOME/.cache}/raregistry/aarch64")"
[[ -x "$prefix/bin/aarch64-conda-linux-gnu-g++" ]] ||
  micromamba create --yes --prefix "$prefix" --override-channels --channel conda-forge \
    'gxx_impl_linux-aarch64>=15'
export RAREGISTRY_AARCH64_PREFIX="$prefix"

./bazelw test --config=aarch64 --keep_going --build_tests_only --test_lang_filters=cc \
  //raft/... //registry/... //sim:golden_test

directory="$(mktemp -d)"
trap 'rm -rf "$directory"' EXIT
./bazelw build --config=aarch64 //tools:registryd
cp bazel-bin/tools/registryd "$directory/aarch64"
# The variable keeps registryd from restarting itself, which would leave the emulator.
cat >"$directory/registryd" <<END
#!/bin/sh
GLIBC_TUNABLES= exec qemu-aarch64 "$directory/aarch64" "\$@"
END
chmod +x "$directory/registryd"

# The Arm node opens a data directory of release 1.4, and follows and leads two x86-64 nodes.
./bazelw run //tools/acceptance/actors:upgrade -- --first="$directory/registryd" --transfers=1000
