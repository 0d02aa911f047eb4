#!/bin/sh
# Provides the interpreter and its licences in .cache/python. Keeps a copy outside the checkout, named by the hash of the files
# in scripts/python, so that other clones on this machine need not build the same interpreter again.
# With --no-build, fails if it would have to build.
set -eu
cd "$(dirname "$0")/.."

built=.cache/python
key=$(find scripts/python -type f ! -name '*.pyc' -exec sha256sum {} + | LC_ALL=C sort | sha256sum | cut -c 1-32)
kept=${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/caxton/python-$key

# Copies under another name first, so that no reader sees half a file. The interpreter comes last.
copy() {
  for file in notices.txt python.wasm; do
    { mkdir -p "$2" && cp "$1/$file" "$2/$file.$$" && mv "$2/$file.$$" "$2/$file"; } || return 1
  done
}

# A second run waits, and then finds the result of the first one.
if [ ! -f "$kept/python.wasm" ] && [ "${1-}" != --no-build ] && command -v flock >/dev/null 2>&1; then
  mkdir -p .cache
  exec 8>.cache/python.lock
  flock 8
fi
if [ -f "$kept/python.wasm" ]; then
  echo "python: using $kept" >&2
  copy "$kept" "$built"
elif [ "${1-}" = --no-build ]; then
  exit 1
else
  sh scripts/python/build.sh
  copy "$built" "$kept" || echo "python: can't keep the interpreter in $kept; the next clone builds it again" >&2
fi
