#!/bin/sh
# Checks format, lint and types of the typed parts of the Python runtime. Installs its tools into .cache/ at the first run.
set -eu
cd "$(dirname "$0")/../sdk/python"

tools="ruff==0.17.9 mypy==2.5.0"
environment=../../.cache/python-tools
if [ "$(cat $environment/installed 2>/dev/null)" != "$tools" ]; then
  python3 -m venv --clear $environment
  # shellcheck disable=SC2086 # This is a list.
  $environment/bin/pip install --quiet --disable-pip-version-check $tools
  echo "$tools" >$environment/installed
fi
set -- script runtime/caxton/upgrade runtime/caxton/adapters runtime/caxton/web runtime/caxton/json_values.py runtime/caxton/library.py \
  runtime/caxton/model_json.py runtime/caxton/vectors.py
$environment/bin/ruff format --check --no-cache "$@"
$environment/bin/ruff check --no-cache "$@"
$environment/bin/mypy --cache-dir $environment/cache "$@"

$environment/bin/ruff format --check --no-cache --config pyproject.toml ../../examples
$environment/bin/ruff check --no-cache --config pyproject.toml ../../examples
# Each template has a module named agent.
for template in ../../examples/*/python; do
  $environment/bin/mypy --cache-dir $environment/cache "$template"
done

recipe=../../scripts/python
set -- $recipe/packages/*.py $recipe/packages-metadata.py $recipe/absent/interpreters.py $recipe/absent/meteorjson.py
$environment/bin/ruff format --check --no-cache --config pyproject.toml "$@"
$environment/bin/ruff check --no-cache --config pyproject.toml "$@"
$environment/bin/mypy --cache-dir $environment/cache "$@"
