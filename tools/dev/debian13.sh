#!/usr/bin/env bash
# Runs a command on a copy of this checkout, in a fresh root of Debian 13.
set -euo pipefail

usage() {
  cat <<END
Usage: sudo tools/dev/debian13.sh [--keep=DIRECTORY] COMMAND...

Installs a minimal Debian 13 with debootstrap, copies this checkout into it, and runs the
command there. The copy includes uncommitted changes, but not the directory .git. The exit
status is that of the command. The command inherits only the variables TERM, http_proxy and
https_proxy. To set others, begin it with "env NAME=VALUE".

Debian 13 has no g++ 16, so ./bazelw uses conda-forge there. For that, the system gets curl,
this machine's trusted certificates, and any micromamba on root's PATH.

  --keep=DIRECTORY  Keeps the system in this directory, and reuses its packages and build
                    outputs next time. By default, the system is deleted afterwards.

Example: sudo tools/dev/debian13.sh ./bazelw test //...
END
}

die() {
  echo "debian13.sh: $*" >&2
  exit 2
}

directory=
[[ "${1:-}" != --keep=\~* ]] || die "the shell does not expand ~ after --keep=. Use \$HOME."
if [[ "${1:-}" == --keep=?* ]]; then
  directory="$(realpath -m -- "${1#--keep=}")"
  shift
fi
case "${1:--}" in
  -h | --help) usage && exit 0 ;;
  -*) usage >&2 && exit 2 ;;
esac
((EUID == 0)) || die "only root can install a system. Use sudo."
command -v debootstrap >/dev/null || die "install the package debootstrap first."
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.."
git rev-parse --git-dir >/dev/null || die "Git must be able to list the files of $PWD."

# After a signal, the command could still be creating files.
delete_system() {
  trap '' HUP INT PIPE TERM
  echo "debian13.sh: deleting $directory" >&2 || true
  jobs -p | xargs --no-run-if-empty kill -KILL 2>/dev/null || true
  wait
  sleep 1 # for the processes of the namespace, which the kernel now kills
  rm -rf --one-file-system "$directory"
}

if [[ -z "$directory" ]]; then
  # A build needs several gigabytes, and /tmp is often in memory.
  directory="$(mktemp -d -p "${TMPDIR:-/var/tmp}" raregistry-debian13.XXXXXX)"
  trap delete_system EXIT
fi
[[ "$(realpath -m -- "$directory")/" != "$PWD"/* ]] || die "$directory is inside the checkout."
mkdir -p "$directory"
exec 9<"$directory"
flock --nonblock 9 || die "another command is using $directory."

# Mounts and processes end with the namespaces, even after an interruption.
isolated=(setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child)
root="$directory/root"
if [[ ! -e "$directory/installed" ]]; then
  [[ -z "$(ls -A "$directory")" ]] ||
    die "$directory holds no complete system, but is not empty. Name a new directory."
  "${isolated[@]}" --mount-proc debootstrap --variant=minbase \
    --include=ca-certificates,curl trixie "$root" >&2 </dev/null
  touch "$directory/installed"
fi
cp /etc/hosts /etc/resolv.conf "$root/etc/"
[[ ! -f /etc/ssl/certs/ca-certificates.crt ]] ||
  cp /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/"
! micromamba="$(type -P micromamba)" || cp "$micromamba" "$root/usr/bin/"
rm -rf "$root/raregistry"
mkdir "$root/raregistry"
git ls-files -z --cached --others --exclude-standard |
  tar --create --null --ignore-failed-read --files-from=- |
  tar --extract --no-same-owner --directory="$root/raregistry"

# After chroot, Linux would refuse the user namespaces that Bazel's sandbox needs.
# With a shared /dev/shm, nodes would delete the recordings of the other system's nodes.
# The shell stays as process 1, which collects orphaned processes.
"${isolated[@]}" env -i HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin TERM="${TERM:-dumb}" \
  ${http_proxy:+"http_proxy=$http_proxy"} ${https_proxy:+"https_proxy=$https_proxy"} bash -ec '
    mount --bind "$0" "$0"
    cd "$0"
    mount -t proc proc proc
    mount --rbind /dev dev
    mount -t tmpfs tmpfs dev/shm
    mount --rbind /sys sys
    pivot_root . mnt
    hash -r
    umount --lazy /mnt
    cd /raregistry
    "$@" || exit' "$root" "$@" 9<&-
