#!/bin/sh
# Writes the stubs from proto/. Usage: generate.sh [FOLDER]
set -eu
here=$(dirname "$0")
# Stubs need a protobuf that is at least as new as their generator. Keep the minimum in pyproject.toml in step.
tools=$(sh "$here/tools.sh" generator grpcio-tools==1.86.1 protobuf==7.37.1)
"$tools/python" "$here/generate.py" "${1:-$here/src}"
