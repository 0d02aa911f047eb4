#!/bin/sh
# Prints the path of bin/caxton of an earlier commit. The first call installs that commit into the folder of tools-folder.sh.
# Usage: sh scripts/earlier-version.sh COMMIT
set -eu
cd "$(dirname "$0")/.."

versions=$(sh scripts/tools-folder.sh)/versions

# Prints the node_modules of an installed version whose packages are most like those that a lockfile wants.
nearest_packages() {
  for list in "$versions"/*/node_modules/.installed-package-lock.json; do
    # A folder with a suffix is still being unpacked.
    case $list in "$versions"/*.*/node_modules/*) continue ;; esac
    [ ! -f "$list" ] || echo "$(diff "$list" "$1" | grep -c '^>.*"integrity"') $(dirname "$list")"
  done | sort -n | sed -n '1s/^[0-9]* //p'
}

# Starts from hard links to those packages, and lets npm replace the ones that differ. This takes a tenth of the time of
# `npm ci`, which setup.sh runs if it fails. npm replaces whole packages, but writes its own list in place.
reuse_packages() (
  nearest=$(nearest_packages "$1/package-lock.json") && [ -n "$nearest" ] &&
    cp -al "$nearest" "$1/node_modules" && cd "$1" &&
    rm -f node_modules/.package-lock.json node_modules/.installed-package-lock.json &&
    npm install --no-save --ignore-scripts --include=dev --include=optional --no-audit --no-fund --loglevel=error >&2 &&
    cp package-lock.json node_modules/.installed-package-lock.json
)

if ! commit=$(git rev-parse --quiet --verify "$1^{commit}"); then
  echo "This clone has no commit $1. If it is shallow, run 'git fetch --unshallow'." >&2
  exit 1
fi
folder=$versions/$commit
mkdir -p "$versions"
# A second run for the same commit waits, and then finds the result of the first one.
if command -v flock >/dev/null 2>&1; then
  exec 7>"$folder.lock"
  flock 7
fi
if [ ! -d "$folder" ]; then
  # Unpacks into another folder first, so that an interrupted run leaves no incomplete version.
  unpacked=$(mktemp -d "$folder.XXXXXX")
  git archive "$commit" | tar -x -C "$unpacked"
  reuse_packages "$unpacked" || rm -rf "$unpacked/node_modules"
  mv "$unpacked" "$folder"
fi
sh "$folder/scripts/setup.sh"
# Its servers and commands start in half the time from a bundle. The setup of later versions has made one, in lib.
if [ -f "$folder/scripts/bundle.ts" ] && [ ! -f "$folder/lib/sources" ] && [ ! -f "$folder/.bundled" ]; then
  "$folder/node_modules/.bin/node" "$folder/scripts/bundle.ts" >&2
  touch "$folder/.bundled"
fi
echo "$folder/bin/caxton"
