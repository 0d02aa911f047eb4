#!/bin/sh
# Makes a runnable copy of the package that npm has installed from git or from `npm pack`. Such a package has sources, and Node.js
# runs no TypeScript below node_modules. A script `prepare` can't bundle them instead: for a package with that script,
# `npm install --global git+…` overwrites its own target. bin/caxton calls this at the first run. Usage: copy-package.sh NODE COPY
set -eu
package=$(cd "$(dirname "$0")/.." && pwd -P)
node=$1 copy=$2
work=$copy.$$
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

mkdir -p "$work/node_modules/.bin"
for file in "$package"/* "$package"/.cache; do
  [ "$file" = "$package/node_modules" ] || [ ! -e "$file" ] || cp -R "$file" "$work"
done
# The nearest node_modules with a dependency counts, as it does for an import.
for name in $("$node" -p 'const all = require(process.argv[1]); Object.keys({ ...all.dependencies, ...all.optionalDependencies }).join(" ")' "$package/package.json"); do
  above=$package
  while [ -n "$above" ] && [ ! -d "$above/node_modules/$name" ]; do above=${above%/*}; done
  [ -d "$above/node_modules/$name" ] || continue
  mkdir -p "$(dirname "$work/node_modules/$name")"
  ln -s "$above/node_modules/$name" "$work/node_modules/$name"
done
ln -s "$node" "$work/node_modules/.bin/node"
# `npm run python` begins with this script, and there is nothing to set up here.
: >"$work/scripts/setup.sh"
"$node" --no-warnings "$work/scripts/bundle.ts"
[ -f "$work/.cache/python/python.wasm" ] || sh "$work/scripts/cached-python.sh" --no-build 2>/dev/null || true

# Another run may have made the copy meanwhile.
if [ -z "$(find "$copy/lib/sources" -newer "$package/package.json" 2>/dev/null)" ]; then
  rm -rf "$copy"
  mv "$work" "$copy"
fi
