#!/bin/bash
# image.sh CONTAINERFILE PACKAGES PROGRAM...: builds the product's image, adds the programs, and
# writes product.tar and pause.tar. trial.py runs it after build.sh, without a network.
set -eu
export BUILDAH_ISOLATION=chroot BUILDAH_FORMAT=docker
b() { buildah --root "$PWD/store" --runroot "$PWD/store.run" --storage-driver vfs "$@"; }
rm -rf store store.run product.tar pause.tar

# The fixed time gives an unchanged layer the same digest, so the guest unpacks it only once.
c=$(b from scratch)
b add -q "$c" base /
b config --env PATH=/usr/sbin:/usr/bin "$c"
b commit -q --rm --timestamp 0 "$c" docker.io/library/debian:12-slim
b build -q --pull-never --network host -t raregistry -f "$1" "$2"
c=$(b from --pull-never raregistry)
# Unlike the package's programs, these need the compiler's runtime. The first one knows where it is.
runtime=$(ldd "$3" | sed -n 's/.*libstdc++.so.6 => \([^ ]*\).*/\1/p')
b add -q "$c" "$(readlink -f "$runtime")" /opt/runtime/libstdc++.so.6
for program in "${@:3}"; do
    install "$program" program
    [[ "$(head -c4 program)" != $'\177ELF' ]] || patchelf --set-rpath /opt/runtime program
    b add -q "$c" program "/usr/bin/${program##*/}"
done
b commit -q --rm "$c" docker-archive:product.tar:localhost/raregistry:trial

c=$(b from scratch)
b add -q "$c" root/bin/busybox /
b config --user 65535 --entrypoint '["/busybox", "sleep", "9999999"]' "$c"
b commit -q --rm "$c" docker-archive:pause.tar:localhost/pause:1
rm -rf store store.run
