#!/bin/sh
set -eu
go mod init example.org/shop
tar -xzf packages/caxton-client-go-*.tar.gz
go mod edit -replace caxton/client=./caxton-client-go
go mod tidy
go build -o bin/ . ./example ./shout
