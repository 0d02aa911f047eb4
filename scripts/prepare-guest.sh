#!/bin/sh
# Provides the kernel and the release that `npm run test:cgroup` boots, in .cache/guest. Needs root on Debian for x64.
set -eu
cd "$(dirname "$0")/.."

for program in qemu-system-x86_64 mmdebstrap mke2fs; do
  if [ "$(id -u)" != 0 ] || ! command -v "$program" >/dev/null; then
    echo "error: These tests need root, and Debian's packages qemu-system-x86, mmdebstrap and e2fsprogs." >&2
    exit 1
  fi
done

guest=$PWD/.cache/guest
if [ ! -d "$guest/kernel" ]; then
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  package=$(apt-cache depends linux-image-cloud-amd64 | sed -n 's/^ *Depends: //p')
  (cd "$work" && apt-get -qq -o APT::Sandbox::User=root download "${package:?run apt-get update first}")
  dpkg-deb --fsys-tarfile "$work"/*.deb | tar -xC "$work" ./boot
  mkdir -p "$guest/kernel"
  mv "$work/boot" "$guest/kernel"
fi

rm -rf "$guest/release"
node scripts/release.ts --out "$guest/release" --platform linux-x64 --only folder
