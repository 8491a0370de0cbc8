#!/bin/bash
# Builds the manual as a static site. README.md in this directory describes how.
set -euo pipefail
die() { echo "$*" >&2; exit 1; }

[[ $# -le 1 && ${1:-} != -* ]] || die "Usage: $0 [DIRECTORY]   (default: site/ in the checkout)"
root=$(realpath "$(dirname "$0")/../..")
out=$(realpath -m "${1:-$root/site}")

missing=
for package in mkdocs mkdocs-material python3-markdown-it doxygen; do
  [[ $(dpkg-query -Wf '${db:Status-Status}' $package 2>&1) == installed ]] || missing+=" $package"
done
[[ -z $missing ]] ||
  die "Cannot build the site, because Debian packages are missing. Run: sudo apt-get install$missing"

# MkDocs deletes everything in the output directory except hidden files.
[[ ! -e $out || -e $out/.raregistry-site || (-d $out && -z $(ls -A "$out")) ]] ||
  die "Cannot build the site in $out, because that would delete other files. Name a new directory."
mkdir -p "$out"
touch "$out/.raregistry-site"

cd "$root"
/usr/bin/python3 -B -m mkdocs build --strict -f tools/site/mkdocs.yml -d "$out" 2>&1 |
  sed -E '/^INFO|^  - /d' >&2 # MkDocs lists every linked source file as not in the navigation.
SITE=$out doxygen tools/site/Doxyfile
echo "Open $out/index.html"
