#!/bin/sh
# Prints the path of a program. If the machine has none, installs its package from conda-forge into .cache/.
# Usage: sh scripts/conda-program.sh PROGRAM PACKAGE VERSION. Writes its progress to standard error.
set -eu
cd "$(dirname "$0")/.."

program=$1 package=$2 version=$3
cache=$PWD/.cache/$package/$version

find_one() {
  command -v "$program" || { [ -e "$cache/installed" ] && command -v "$cache/bin/$program"; }
}

find_one && exit
if ! command -v micromamba >/dev/null 2>&1; then
  echo "$package: there is none, and no micromamba to fetch it. Put $program or micromamba on PATH." >&2
  exit 1
fi
mkdir -p ".cache/$package"
if command -v flock >/dev/null 2>&1; then
  exec 9>".cache/$package.lock"
  flock 9
  find_one && exit
fi
echo "$package: installing $version from conda-forge" >&2
rm -rf "$cache"
micromamba create --yes --quiet --prefix "$cache" --override-channels --channel conda-forge \
  "$package==$version" >&2
touch "$cache/installed"
find_one
