#!/bin/sh
# Builds the package into a folder: an archive of the module. Usage: package.sh OUT
set -eu
mkdir -p "${1:?usage: package.sh OUT}"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
module=$scratch/caxton-client-go

mkdir "$module"
cp -R ./*.go caxtonv1 go.mod go.sum README.md ../../LICENSE "$module"
rm "$module"/*_test.go
version=$(sed -n 's/^  "version": "\(.*\)",$/\1/p' ../../package.json)
tar -czf "$out/caxton-client-go-$version.tar.gz" -C "$scratch" caxton-client-go
