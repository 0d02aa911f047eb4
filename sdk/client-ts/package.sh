#!/bin/sh
# Builds the package into a folder. Usage: package.sh OUT
set -eu
mkdir -p "${1:?usage: package.sh OUT}"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")"
npm pack --loglevel=error --pack-destination "$out"
