#!/bin/sh
# Installs Python packages into an environment in the folder of scripts/tools-folder.sh, unless it has them, and prints the folder of its programs.
# Usage: tools.sh NAME REQUIREMENT...
set -eu
name=$1
shift
# Clones may want different versions.
key=$(echo "$(python3 --version) $*" | cksum | cut -d ' ' -f 1)
environment=$(sh "$(dirname "$0")/../../scripts/tools-folder.sh")/python-$name-$key
# bin/python links to the interpreter that made the environment, which may have been removed since.
is_installed() { [ -f "$environment/installed" ] && [ -x "$environment/bin/python" ]; }
if ! is_installed && command -v flock >/dev/null 2>&1; then
  exec 9>"$environment.lock"
  flock 9
fi
if ! is_installed; then
  python3 -c 'import sys; sys.version_info >= (3, 15) or sys.exit("python3 must be version 3.15 or newer.")'
  python3 -m venv --clear "$environment"
  "$environment/bin/pip" install --quiet --disable-pip-version-check --only-binary :all: "$@" >&2
  touch "$environment/installed"
fi
echo "$environment/bin"
