#!/bin/sh
# Usage: generate.sh [OUT]
# Generates the package caxtonv1 from proto/ into OUT/caxtonv1. OUT is the folder of this script by default.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
out=$(cd "${1:-$here}" && pwd)
cd "$here/../.."

export GOBIN="$PWD/.cache/client-go/bin"
go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2

rm -rf "$out/caxtonv1"
PATH="$GOBIN:$PWD/node_modules/.bin:$PATH" buf generate --template "$here/buf.gen.yaml" --output "$out"
