#!/bin/sh
# Makes the files of the npm package that are not in git. npm runs this before `npm pack`, before it installs from a git URL, and
# after an `npm install` in a clone.
set -eu
cd "$(dirname "$0")/.."

# For a global installation from git, npm passes its options on, and the packages would go to the global folder.
unset npm_config_global npm_config_location npm_config_prefix npm_config_dry_run npm_config_install_strategy
[ -x node_modules/.bin/node ] || sh scripts/setup.sh
node_modules/.bin/node scripts/bundle.ts
[ -f .cache/python/python.wasm ] || sh scripts/cached-python.sh --no-build ||
  echo "This package can't run agents in Python. To include the interpreter, run 'npm run python' first." >&2
