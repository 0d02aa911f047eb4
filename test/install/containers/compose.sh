#!/bin/sh
# Runs both compose files with Docker Compose, on the Docker API of Podman.
set -eu
# shellcheck source=test/install/containers/support.sh
. "$(dirname "$0")/support.sh"
set_up_podman
podman system service --time 0 unix:///run/podman.sock >podman.log 2>&1 &
export DOCKER_HOST=unix:///run/podman.sock
eventually test -S /run/podman.sock
files=$CAXTON_DIST/folders/$release/deploy/container
compose() { docker-compose --progress quiet "$@" </dev/null; }
trap '[ $? = 0 ] || compose logs --tail 30' EXIT
has_started() { [ "$(compose logs | grep -c 'caxton ready')" -ge "$1" ]; }

step "starts one node"
export COMPOSE_FILE="$files/compose.yaml"
compose up --detach
eventually has_started 1
prints '^ready$' compose exec -T caxton caxton health
compose down

step "starts three nodes with TLS and tokens"
export COMPOSE_FILE="$files/compose-cluster.yaml"
compose up --detach
eventually has_started 3
for file in tls.crt operator-token; do compose exec -T node1 cat /credentials/$file >$file; done
export CAXTON_ENDPOINT=https://localhost:50051,https://localhost:50052,https://localhost:50053 CAXTON_CA_FILE="$PWD/tls.crt"
refuses UNAUTHENTICATED caxton agent list
export CAXTON_TOKEN_FILE="$PWD/operator-token"
is_whole() { caxton cluster status | grep -q 'partitions work on 3 nodes'; }
eventually is_whole

step "runs the quick start, and kills a node"
quick_start deploy
quick_start ask 1
compose kill --signal KILL node1
works_without() { caxton cluster status | grep -q 'partitions work on 2 nodes' && caxton health; }
eventually works_without
quick_start ask 2

step "takes the node back"
compose start node1
eventually compose exec -T node1 caxton health
CAXTON_ENDPOINT=https://localhost:50051 quick_start ask 3
