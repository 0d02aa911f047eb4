#!/bin/sh
# Prints the path of a root folder with Debian's variant minbase, from this machine's package sources. The first run makes
# it, as root. Callers must not change it. Usage: debian-root.sh [PACKAGE,PACKAGE...]
set -eu
root=${XDG_CACHE_HOME:-$HOME/.cache}/caxton/debian-${1:-minbase}
mkdir -p "$(dirname "$root")"
exec 9>"$root.lock"
flock 9
if [ ! -d "$root" ]; then
  echo "making $root" >&2
  rm -rf "$root.new"
  # shellcheck source=/dev/null
  codename=$(. /etc/os-release && echo "$VERSION_CODENAME")
  sources=$(find /etc/apt/sources.list /etc/apt/sources.list.d -type f -size +0 \( -name '*.list' -o -name 'debian.sources' \) 2>/dev/null | head -n 1)
  unshare --mount mmdebstrap --quiet --mode=root --variant=minbase ${1:+"--include=$1"} "$codename" "$root.new" "$sources" >&2
  mv "$root.new" "$root"
fi
echo "$root"
