#!/bin/sh
# Runs actionlint on the GitHub workflows, and installs it if necessary.
set -eu
cd "$(dirname "$0")/.."

actionlint=$(sh scripts/conda-program.sh actionlint actionlint 1.7.12)
exec "$actionlint" .github/workflows/*.yml
