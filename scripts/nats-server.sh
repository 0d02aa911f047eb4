#!/bin/sh
# Prints the path of a nats-server that is new enough. If the machine has none, downloads a nats-server into .cache/.
# Needs no root rights and installs nothing outside this folder. Writes its progress to standard error.
# Searches in this order: CAXTON_NATS_SERVER, PATH, .cache/, the distribution's package, the Go module.
# With the argument `oldest`, prints the path of the oldest version that Caxton accepts, which it builds with Go.
# Two runs at the same time are safe if flock(1) exists: the second run waits and uses the result of the first run.
set -eu
cd "$(dirname "$0")/.."
. scripts/debian-packages.sh

wanted_major=2
wanted_minor=12
go_module=github.com/nats-io/nats-server/v2@v2.15.3
cache=$PWD/.cache/nats-server

say() {
  printf 'nats-server: %s\n' "$1" >&2
}

# Prints the version of a nats-server. Prints nothing if the file is not a nats-server.
version_of() {
  "$1" --version 2>/dev/null | sed -n 's/^nats-server: v\([0-9][0-9a-zA-Z.-]*\).*/\1/p'
}

is_enough() {
  major=${1%%.*}
  rest=${1#*.}
  minor=${rest%%.*}
  case "$major$minor" in '' | *[!0-9]*) return 1 ;; esac
  [ "$major" -gt $wanted_major ] || { [ "$major" -eq $wanted_major ] && [ "$minor" -ge $wanted_minor ]; }
}

# Reasons why searches have failed. They are printed if all searches fail.
reasons=''
no_help() {
  say "$1"
  reasons="$reasons
  - $1"
}

find_given() {
  [ -n "${CAXTON_NATS_SERVER:-}" ] || return 1
  version=$(version_of "$CAXTON_NATS_SERVER")
  if is_enough "$version"; then
    echo "$CAXTON_NATS_SERVER"
    return
  fi
  say "CAXTON_NATS_SERVER is $CAXTON_NATS_SERVER: ${version:-no nats-server}; $wanted_major.$wanted_minor or newer is needed."
  say "Point it to one, or unset it and one is looked for."
  exit 1
}

find_on_path() {
  found=$(command -v nats-server 2>/dev/null) || return 1
  version=$(version_of "$found")
  if is_enough "$version"; then
    echo "$found"
    return
  fi
  say "$found is ${version:-no nats-server}; $wanted_major.$wanted_minor or newer is needed"
  return 1
}

find_cached() {
  for candidate in "$cache"/*/nats-server; do
    [ -x "$candidate" ] || continue
    is_enough "$(version_of "$candidate")" || continue
    echo "$candidate"
    return
  done
  return 1
}

# Moves a downloaded nats-server to the cache, which never contains an incomplete file.
keep() {
  version=$(version_of "$1")
  if ! is_enough "$version"; then
    no_help "$2 gave ${version:-a file that does not run here}; $wanted_major.$wanted_minor or newer is needed"
    return 1
  fi
  mkdir -p "$cache/$version"
  mv "$1" "$cache/$version/nats-server"
  say "$version from $2 is in $cache/$version"
}

unpack_package() {
  if ! command -v apt-get >/dev/null 2>&1 || ! command -v dpkg-deb >/dev/null 2>&1; then
    no_help "no apt-get and dpkg-deb here, so no package of the distribution"
    return 1
  fi
  codename=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
  distribution=$(. /etc/os-release && echo "${ID:-}")
  release_number=$(. /etc/os-release && echo "${VERSION_ID:-}")
  # The nats-server of an old release is never updated. The package of Debian's sid also runs on older releases.
  case "$distribution $release_number" in
    'debian 12' | 'debian 13') releases=sid ;; # their packages have the versions 2.9 and 2.10
    debian*) releases="$codename sid" ;;
    *) releases=$codename ;;
  esac
  for release in $releases; do
    say "looking for a package of $distribution $release"
    mkdir -p "$work/deb"
    sources_for "$release" deb
    if ! apt_here apt-get update; then
      no_help "the package lists of $distribution $release can't be read"
      continue
    fi
    if ! (cd "$work/deb" && apt_here apt-get download nats-server); then
      no_help "$distribution $release has no package nats-server, or it can't be downloaded"
      continue
    fi
    mkdir -p "$work/root"
    for package in "$work"/deb/*.deb; do
      dpkg-deb -x "$package" "$work/root"
    done
    rm -rf "$work/deb"
    program=$(find "$work/root" -name nats-server -type f -path '*bin/*' | head -n 1)
    [ -n "$program" ] && keep "$program" "the package of $distribution $release" && return
    rm -rf "$work/root"
  done
  return 1
}

build_module() {
  if ! command -v go >/dev/null 2>&1; then
    no_help "no go here to build one with"
    return 1
  fi
  say "building $go_module with $(go version)"
  # Runs in a folder outside of any Go module.
  if ! (cd "$work" && GOBIN="$work/bin" CGO_ENABLED=0 go install "$go_module" >&2); then
    no_help "go install $go_module failed"
    return 1
  fi
  # The program is the only file in the folder, so its name does not matter.
  set -- "$work"/bin/*
  keep "$1" "go install"
}

if [ "${1:-}" = oldest ]; then
  go_module=${go_module%@*}@v$wanted_major.$wanted_minor.0
  # Has a folder of its own, because nodes and other tests take any version in the usual one.
  cache=$cache-oldest
  fetch() { build_module; }
else
  find_given && exit
  find_on_path && exit
  fetch() { unpack_package || build_module; }
fi
find_cached && exit

mkdir -p .cache
if command -v flock >/dev/null 2>&1; then
  exec 9>.cache/nats-server.lock
  flock -n 9 || { say "another run is fetching one, waiting for it" && flock 9; }
  find_cached && exit
fi
work=$(mktemp -d "$PWD/.cache/nats-server-fetch.XXXXXX")
trap 'chmod -R u+w "$work" 2>/dev/null; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
if fetch; then
  find_cached && exit
fi
if [ "${1:-}" = oldest ]; then
  say "$go_module can't be built. Install Go, or make the network to the Go module proxy work."
  exit 1
fi
say "there is no nats-server of $wanted_major.$wanted_minor or newer, and none can be fetched:$reasons"
say "Ways to mend it: install nats-server $wanted_major.$wanted_minor or newer and put it on PATH, or set CAXTON_NATS_SERVER"
say "to the path of one, or install Go, or make the network to the package sources work."
exit 1
