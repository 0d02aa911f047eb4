#!/bin/sh
# Starts `caxton server` on free ports in the current folder, and runs the quick start with a kill -9 between its asks. Then
# makes a backup, restores it, and asks a server on the restored data. Arguments are passed to the first two servers.
set -eu
quick_start="$(dirname "$0")/quick-start.sh"

start() {
  rm -f ports.json
  caxton server --ports-file ports.json --set api.grpc.port=0 --set api.http.port=0 --set api.rest.port=0 "$@" 2>>server.log &
  server=$!
  until [ -f ports.json ]; do
    kill -0 "$server" || { cat server.log >&2 && exit 1; }
    sleep 0.1
  done
  CAXTON_ENDPOINT=127.0.0.1:$(sed 's/.*"grpcPort":\([0-9]*\).*/\1/' ports.json)
  export CAXTON_ENDPOINT
}
stop() {
  kill "$server"
  wait "$server"
}
trap 'kill "$server" 2>/dev/null || true' EXIT

start "$@"
sh "$quick_start" deploy
sh "$quick_start" ask 1
kill -9 "$server"
wait "$server" || true
start "$@"
sh "$quick_start" ask 2
caxton agent init compiled --lang as >/dev/null
caxton agent deploy compiled
# The editor's settings must lead to the compiler of this installation.
test -f "$(sed -n 's/.*"extends": "\(.*\)".*/\1/p' compiled/tsconfig.json)"
caxton backup create all.backup
stop
caxton storage copy --help >/dev/null
caxton backup verify all.backup
caxton backup restore all.backup --to-directory restored
start --set storage.directory=restored
sh "$quick_start" ask 3
stop
