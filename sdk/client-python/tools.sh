#!/bin/sh
# Installs Python packages into an environment below .cache/, unless it has them, and prints the folder of its programs.
# Usage: tools.sh NAME REQUIREMENT...
set -eu
environment=$(cd "$(dirname "$0")/../.." && pwd)/.cache/client-python-$1
shift
if [ "$(cat "$environment/installed" 2>/dev/null)" != "$*" ]; then
  python3 -m venv --clear "$environment"
  "$environment/bin/pip" install --quiet --disable-pip-version-check --only-binary :all: "$@" >&2
  echo "$*" >"$environment/installed"
fi
echo "$environment/bin"
