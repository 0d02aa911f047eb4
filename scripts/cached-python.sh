#!/bin/sh
# Provides .cache/python/python.wasm, as `npm run python` does. Keeps a copy outside the checkout, named by the hash of the
# files in scripts/python, so that other clones on this machine need not build the same interpreter again.
set -eu
cd "$(dirname "$0")/.."

built=.cache/python/python.wasm
key=$(find scripts/python -type f ! -name '*.pyc' -exec sha256sum {} + | LC_ALL=C sort | sha256sum | cut -c 1-32)
kept=${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/caxton/python-$key.wasm

# Copies under another name first, so that no reader sees half a file.
copy() {
  mkdir -p "$(dirname "$2")" && cp "$1" "$2.$$" && mv "$2.$$" "$2"
}

if [ -f "$kept" ]; then
  echo "python: using $kept" >&2
  copy "$kept" "$built"
else
  sh scripts/python/build.sh
  copy "$built" "$kept" || echo "python: can't keep the interpreter in $kept; the next clone builds it again" >&2
fi
