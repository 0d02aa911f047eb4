#!/bin/sh
# Runs the image under Podman, with a read-only root and without capabilities.
set -eu
# shellcheck source=test/install/containers/support.sh
. "$(dirname "$0")/support.sh"
set_up_podman
image=localhost/caxton:$version
trap '[ $? = 0 ] || podman logs --tail 30 node' EXIT

run() { podman run --pull never --read-only --read-only-tmpfs=false --cap-drop all "$@"; }
start() {
  run --detach --replace --name node --publish 127.0.0.1:50051:50051 "$@" >/dev/null
  eventually has_settled
  has_started || fail "the node has ended"
}
has_started() { podman logs node 2>/dev/null | grep -q '^caxton ready'; }
has_settled() { has_started || [ -z "$(podman ps --quiet)" ]; }
inside() { podman exec node "$@"; }

step "declares its user, its ports and its health check"
# shellcheck disable=SC2016
prints '^65532:65532 50051/tcp 8080/tcp 8476/tcp 9090/tcp \[CMD caxton health\]$' podman image inspect localhost/caxton:latest \
  --format '{{.Config.User}} {{range $port, $_ := .Config.ExposedPorts}}{{$port}} {{end}}{{.Config.Healthcheck.Test}}'

step "makes credentials at the first start, and says how to use them"
start --volume data:/data --cpus 0.9 --memory 1g "$image"
podman healthcheck run node
connect=$(podman logs node 2>&1 | sed -n 's/.*"connect":"\([^"]*\)".*/\1/p' | sed 's/docker cp CONTAINER/podman cp node/g')
prints '^ready$' sh -c "$connect"
! podman logs node 2>&1 | grep -qFf operator-token || fail "the log has the token"
prints '^-rw-------' inside ls -l /data/credentials/operator-token
export CAXTON_ENDPOINT=https://localhost:50051 CAXTON_CA_FILE="$PWD/tls.crt"
refuses UNAUTHENTICATED caxton agent list
export CAXTON_TOKEN_FILE="$PWD/operator-token"
refuses UNAUTHENTICATED inside caxton agent list --token wrong

step "follows the CPU limit"
prints 'workers.count +1 ' inside caxton config show
podman stop node >/dev/null

step "runs the quick start with a kill, and keeps its credentials"
start --volume data:/data "$image"
quick_start deploy
quick_start ask 1
podman kill --signal KILL node >/dev/null
start --volume data:/data "$image"
quick_start ask 2
prints 'number 3' inside caxton message ask --to default/greeter-ts/door --content Ada

step "reaps orphans"
orphan=$(inside sh -c 'sleep 0.1 >/dev/null 2>&1 & echo $!')
eventually inside sh -c "[ ! -e /proc/$orphan ]"

step "stops cleanly on SIGTERM"
podman stop --time 60 node >/dev/null
prints '^0$' podman inspect --format '{{.State.ExitCode}}' node
unset CAXTON_ENDPOINT CAXTON_CA_FILE CAXTON_TOKEN_FILE

step "refuses a volume of another user, and works as that user"
mkdir foreign
chown 1234 foreign
refuses "chown -R 65532" run --rm --volume "$PWD/foreign:/data" "$image"
[ -z "$(ls -A foreign)" ] || fail "the refused start left files"
start --volume "$PWD/foreign:/data" --user 1234 --env CAXTON_CERTIFICATE_NAMES=caxton.example.org,192.0.2.1 "$image"
podman healthcheck run node
prints 'DNS:caxton.example.org, IP Address:192.0.2.1' openssl x509 -in foreign/credentials/tls.crt -noout -ext subjectAltName
podman stop node >/dev/null

step "prefers the operator's certificate and token"
mkdir own
key='-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -noenc'
# shellcheck disable=SC2086
{
  openssl req -x509 $key -subj /CN=authority -keyout ca.key -out ca.pem
  openssl req -x509 $key -subj /CN=node -addext 'subjectAltName=DNS:*.example.org' -addext basicConstraints=CA:FALSE \
    -CA ca.pem -CAkey ca.key -keyout own/node.key -out own/node.pem
} 2>/dev/null
echo 'api: { tls: { cert: /own/node.pem, key: /own/node.key } }' >own/config.yaml
chown -R 65532 own
token=$(openssl rand -hex 32)
start --volume "$PWD/own:/own:ro" --env CAXTON_OPERATOR_TOKEN="$token" "$image" server --config /own/config.yaml
podman healthcheck run node
prints '^ready$' caxton health --endpoint https://localhost:50051 --ca-file ca.pem --tls-name a.example.org --token "$token"
refuses 'another name' caxton health --endpoint https://localhost:50051 --ca-file ca.pem --tls-name example.com --token "$token"
refuses 'No such file' inside ls /data/credentials
