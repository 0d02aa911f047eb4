#!/bin/sh
# Prints the path of bin/caxton of an earlier commit. The first call installs that commit into .cache/versions.
# Usage: sh scripts/earlier-version.sh COMMIT
set -eu
cd "$(dirname "$0")/.."

if ! commit=$(git rev-parse --quiet --verify "$1^{commit}"); then
  echo "This clone has no commit $1. If it is shallow, run 'git fetch --unshallow'." >&2
  exit 1
fi
folder=$PWD/.cache/versions/$commit
if [ ! -d "$folder" ]; then
  mkdir -p .cache/versions
  # Unpacks into another folder first, so that an interrupted run leaves no incomplete version.
  unpacked=$(mktemp -d "$folder.XXXXXX")
  git archive "$commit" | tar -x -C "$unpacked"
  mv "$unpacked" "$folder"
fi
sh "$folder/scripts/setup.sh"
echo "$folder/bin/caxton"
