#!/bin/sh
# Unpacks packages of this machine's Debian release into a folder, for any architecture and without root rights.
# Dependencies are not followed. Usage: debian-files.sh amd64|arm64 FOLDER PACKAGE...
set -eu
. "$(dirname "$0")/../debian-packages.sh"

architecture=$1 folder=$2
shift 2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
sources_for "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" deb
apt_get() {
  apt_here apt-get -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" \
    -o Dir::State::status=/dev/null "$@"
}
apt_get update
(cd "$work" && apt_get download "$@")
mkdir -p "$folder"
for package in "$work"/*.deb; do
  dpkg-deb -x "$package" "$folder"
  dpkg-deb --show "$package" | tr '\t' ' '
done
