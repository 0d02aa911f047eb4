#!/bin/sh
# Prints the path of SeaweedFS, the S3 server of the tests. If the machine has none, installs it from conda-forge into .cache/.
# Writes its progress to standard error.
set -eu
cd "$(dirname "$0")/.."

version=4.18
cache=$PWD/.cache/seaweedfs/$version

find_one() {
  command -v weed || { [ -e "$cache/installed" ] && command -v "$cache/bin/weed"; }
}

find_one && exit
if ! command -v micromamba >/dev/null 2>&1; then
  echo "seaweedfs: there is none, and no micromamba to fetch it. Put weed or micromamba on PATH." >&2
  exit 1
fi
mkdir -p .cache/seaweedfs
if command -v flock >/dev/null 2>&1; then
  exec 9>.cache/seaweedfs.lock
  flock 9
  find_one && exit
fi
echo "seaweedfs: installing $version from conda-forge" >&2
rm -rf "$cache"
micromamba create --yes --quiet --prefix "$cache" --override-channels --channel conda-forge \
  "seaweedfs==$version" >&2
touch "$cache/installed"
find_one
