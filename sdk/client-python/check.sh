#!/bin/sh
# Checks format, lint and types, and that the stubs are those of proto/.
set -eu
cd "$(dirname "$0")"
tools=$(sh tools.sh checks ruff==0.17.9 mypy==2.5.0 types-grpcio==1.86.1.20261226 types-protobuf==7.37.0.20261227 \
  pandas-stubs==3.1.2.261202)
driver=../../test/clients/drivers/python
"$tools/ruff" format --check --no-cache --config pyproject.toml . $driver
"$tools/ruff" check --no-cache --config pyproject.toml . $driver
"$tools/mypy" --cache-dir ../../.cache/mypy-client src generate.py
MYPYPATH=src "$tools/mypy" --cache-dir ../../.cache/mypy-client ../../examples/research/figures.py

fresh=$(mktemp -d)
trap 'rm -rf "$fresh"' EXIT
sh generate.sh "$fresh"
diff -rq -x __pycache__ "$fresh/caxton_client/v1" src/caxton_client/v1 || {
  echo "The stubs are not those of proto/. Run: sh sdk/client-python/generate.sh" >&2
  exit 1
}
