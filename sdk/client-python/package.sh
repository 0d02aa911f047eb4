#!/bin/sh
# Builds the wheel and the source archive into a folder. Usage: package.sh OUT
set -eu
mkdir -p "${1:?usage: package.sh OUT}"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")"
tools=$(sh tools.sh builder hatchling==1.33.0)
"$tools/hatchling" build --directory "$out"
