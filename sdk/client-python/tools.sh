#!/bin/sh
# Installs Python packages into an environment below .cache/, unless it has them, and prints the folder of its programs.
# Usage: tools.sh NAME REQUIREMENT...
set -eu
environment=$(cd "$(dirname "$0")/../.." && pwd)/.cache/client-python-$1
shift
wanted="$(python3 --version) $*"
if [ "$(cat "$environment/installed" 2>/dev/null)" != "$wanted" ]; then
  python3 -c 'import sys; sys.version_info >= (3, 15) or sys.exit("python3 must be version 3.15 or newer.")'
  python3 -m venv --clear "$environment"
  "$environment/bin/pip" install --quiet --disable-pip-version-check --only-binary :all: "$@" >&2
  echo "$wanted" >"$environment/installed"
fi
echo "$environment/bin"
