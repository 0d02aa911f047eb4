#!/bin/sh
# Checks format, lint and types of the typed parts of the Python runtime. Installs its tools at the first run.
set -eu
cd "$(dirname "$0")/../sdk/python"

tools=$(sh ../client-python/tools.sh runtime-checks ruff==0.17.9 mypy==2.5.0)
set -- script runtime/caxton/upgrade runtime/caxton/adapters runtime/caxton/web runtime/caxton/json_values.py runtime/caxton/library.py \
  runtime/caxton/model_json.py runtime/caxton/vectors.py
"$tools/ruff" format --check --no-cache "$@"
"$tools/ruff" check --no-cache "$@"
"$tools/mypy" --cache-dir ../../.cache/mypy-runtime "$@"

"$tools/ruff" format --check --no-cache --config pyproject.toml ../../examples
"$tools/ruff" check --no-cache --config pyproject.toml ../../examples
# Each template has a module named agent.
for template in ../../examples/*/python; do
  "$tools/mypy" --cache-dir ../../.cache/mypy-runtime "$template"
done

recipe=../../scripts/python
set -- $recipe/packages/*.py $recipe/packages-metadata.py $recipe/absent/interpreters.py $recipe/absent/meteorjson.py
"$tools/ruff" format --check --no-cache --config pyproject.toml "$@"
"$tools/ruff" check --no-cache --config pyproject.toml "$@"
"$tools/mypy" --cache-dir ../../.cache/mypy-runtime "$@"
