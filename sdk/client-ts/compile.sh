#!/bin/sh
# Compiles the library and the generated code of src/gen into dist/. npm runs this before it packs.
set -eu
cd "$(dirname "$0")"
tools=../../node_modules/.bin
# `npm pack --dry-run` passes its option on to the npm that installs the compiler.
[ -x $tools/tsc ] || npm_config_dry_run=false sh ../../scripts/setup.sh
rm -rf dist
# The suite `types` checks the types.
$tools/node $tools/tsc -p tsconfig.json --noCheck
cp ../../LICENSE dist/
