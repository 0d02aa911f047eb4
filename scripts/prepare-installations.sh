#!/bin/sh
# Installs the tools of `npm run test:install` that this machine lacks, and makes the release that it tests. Needs root on Debian.
set -eu
cd "$(dirname "$0")/.."

fail() {
  echo "error: $1" >&2
  exit 1
}
[ "$(id -u)" = 0 ] || fail "These tests start systemd, containers and a kubelet, so they need root. Without root, run 'node scripts/suites.ts install'."

missing=
for package in aardvark-dns apt-utils buildah busybox-static containerd containernetworking-plugins createrepo-c curl dnf gnupg \
  iproute2 iptables libc6-arm64-cross libstdc++6-arm64-cross lintian man-db mmdebstrap netavark podman qemu-user rpm ruby runc \
  shellcheck skopeo systemd-container; do
  dpkg-query --status "$package" 2>/dev/null | grep -q '^Status: .* installed$' || missing="$missing $package"
done
if [ -n "$missing" ]; then
  echo "installing Debian's packages$missing" >&2
  apt-get -qq update
  # shellcheck disable=SC2086 # This is a list.
  DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends $missing >/dev/null
fi

# Debian has none of these. scripts/suites.ts puts the folders on PATH. coredns and the others need different libraries.
from_conda() {
  program=$1 folder=.cache/tools/$1
  shift
  ! command -v "$program" >/dev/null || return 0
  command -v micromamba >/dev/null || fail "Install micromamba, or put the programs of these packages on PATH: $*"
  micromamba create --yes --quiet --prefix "$PWD/$folder" --override-channels --channel conda-forge "$@"
}
from_conda kubelet kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3 kubernetes-helm=4.2.0 etcd=3.4.16 \
  docker-compose=5.5.1
from_conda coredns coredns=1.8.4

# The signing key is not the user's own. test/install/support/machine.ts signs later versions with it.
rm -rf .cache/dist
XDG_CONFIG_HOME=$PWD/.cache/config node scripts/release.ts --out .cache/dist --platform linux-x64 linux-arm64
