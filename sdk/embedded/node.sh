#!/bin/sh
# Takes the name `node` in the project's node_modules/.bin, and runs the next `node` on PATH. Otherwise npm would link the
# Node.js of Caxton there, and all scripts of the project would run on that version.
IFS=:
for folder in $PATH; do
  # shellcheck disable=SC3013 # All shells of Linux and macOS have -ef.
  if [ -x "$folder/node" ] && [ ! "$folder/node" -ef "$0" ] && [ ! -d "$folder/../@caxton/embedded" ]; then
    exec "$folder/node" "$@"
  fi
done
echo "node: not found" >&2
exit 127
