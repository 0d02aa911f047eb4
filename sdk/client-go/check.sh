#!/bin/sh
# Checks the stubs, and format and lint of the library and its driver. Runs the tests of Go's habits.
set -eu
cd "$(dirname "$0")"
driver=../../test/clients/drivers/go/main.go
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

sh generate.sh "$scratch"
if ! diff -rq "$scratch/caxtonv1" caxtonv1; then
  echo "The stubs are out of date: run sdk/client-go/generate.sh" >&2
  exit 1
fi

gofmt -d . $driver >"$scratch/format" || true
if grep '' "$scratch/format"; then
  echo "The format differs: run gofmt -w" >&2
  exit 1
fi

GOBIN=$(cd ../.. && pwd)/.cache/client-go/bin
export GOBIN
go install honnef.co/go/tools/cmd/staticcheck@v0.8.2
for code in ./... $driver; do
  go vet "$code"
  "$GOBIN/staticcheck" "$code"
done
go test .
