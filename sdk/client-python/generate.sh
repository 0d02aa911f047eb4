#!/bin/sh
# Writes the stubs from proto/. Usage: generate.sh [FOLDER]
set -eu
here=$(dirname "$0")
# Stubs need a protobuf that is at least as new as their generator, so an old generator leaves users the choice. This one
# has wheels for Python up to 3.12.
tools=$(sh "$here/tools.sh" generator grpcio-tools==1.62.3 protobuf==4.25.9)
"$tools/python" "$here/generate.py" "${1:-$here/src}"
