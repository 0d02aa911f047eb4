#!/bin/sh
# Prints the folder for programs that tests install, and creates it. It is in the user's cache, so all clones share it.
set -eu
clone=$(cd "$(dirname "$0")/.." && pwd)
folder=${XDG_CACHE_HOME:-${HOME:-$clone}/.cache}/caxton/tools
mkdir -p "$folder"
echo "$folder"
