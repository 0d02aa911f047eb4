#!/bin/sh
# Prints the path of a Valkey or Redis server for tests. If the machine has none, unpacks the distribution's package into .cache/.
# Needs no root rights and installs nothing outside this folder. Writes its progress to standard error.
set -eu
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. scripts/debian-packages.sh

cache=$PWD/.cache/redis-server

say() {
  printf 'redis-server: %s\n' "$1" >&2
}

find_one() {
  command -v valkey-server || command -v redis-server || command -v "$cache/redis-server"
}

find_one && exit
if ! command -v apt-get >/dev/null 2>&1; then
  say "there is none, and no apt-get to fetch one. Install Valkey or Redis, and put its server on PATH."
  exit 1
fi
mkdir -p .cache
if command -v flock >/dev/null 2>&1; then
  exec 9>.cache/redis-server.lock
  flock 9
  find_one && exit
fi
work=$(mktemp -d "$PWD/.cache/redis-server-fetch.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

say "fetching the package of the distribution"
# shellcheck source=/dev/null
sources_for "$(. /etc/os-release && echo "${VERSION_CODENAME:-}")" deb
apt_here apt-get update
# The program is in redis-tools. This also downloads the libraries that the machine lacks.
apt_here apt-get install --download-only --reinstall --no-install-recommends --yes \
  -o Dir::State::status=/var/lib/dpkg/status redis-server redis-tools
mkdir "$work/root"
for package in "$work"/cache/archives/*.deb; do
  dpkg-deb -x "$package" "$work/root"
done
cat >"$work/root/redis-server" <<'END'
#!/bin/sh
root=$(dirname "$0")
LD_LIBRARY_PATH=$(printf '%s:' "$root"/usr/lib/*-linux-* "$root"/lib/*-linux-*)$root/usr/lib exec "$root/usr/bin/redis-server" "$@"
END
chmod +x "$work/root/redis-server"
"$work/root/redis-server" --version >&2
rm -rf "$cache"
mv "$work/root" "$cache"
find_one
