#!/bin/sh
# Runs a Debian root as a container, on an overlay that takes its changes. machine.ts calls this inside sandbox.sh.
# The folder RELEASE is at /release and at http://127.0.0.1:8000, and the folder of this script is at /support.
# Usage: machine.sh NODE ROOT WORK RELEASE ARGUMENT_OF_NSPAWN...
set -eu
: "${SANDBOX_GROUPS:?run this inside sandbox.sh}"
node=$1 root=$2 work=$3 release=$4 support=$(dirname "$0")
shift 4
mkdir "$work/base" "$work/changes" "$work/overlay" "$work/root"
# The name of the root may have commas, which would end the option.
mount --bind "$root" "$work/base"
mount -t overlay -o "lowerdir=$work/base,upperdir=$work/changes,workdir=$work/overlay" overlay "$work/root"
"$node" "$support/release-server.ts" "$release" &
exec systemd-nspawn --quiet --directory "$work/root" --register=no --keep-unit --link-journal=no --resolv-conf=off \
  --console=pipe --bind-ro "$release:/release" --bind-ro "$support:/support" "$@"
