#!/bin/sh
# Installs the chart in the cluster of kubernetes.sh, and restarts its pods while a client counts.
set -eu
# shellcheck source=test/install/containers/support.sh
. "$(dirname "$0")/support.sh"
chart=$CAXTON_DIST/caxton-chart-$version.tgz
trap '[ $? = 0 ] || { kubectl get pods; kubectl logs --prefix --tail 30 --selector app.kubernetes.io/name=caxton; }' EXIT

# Four pods must fit on a small machine.
echo '{ resources: { requests: { cpu: 50m, memory: 256Mi } }, config: { partitions: { count: 4 }, workers: { count: 1 } } }' >small.yaml
upgrade() { helm upgrade --install caxton "$chart" --values small.yaml "$@"; }
rolled_out() { kubectl rollout status statefulset/caxton --timeout 10m >/dev/null; }
secret() { kubectl get secret caxton-credentials --output "go-template={{index .data \"$1\" | base64decode}}"; }
pod_ids() { kubectl get pods --selector app.kubernetes.io/component=node --output 'jsonpath={range .items[*]}{.metadata.uid}{"\n"}{end}'; }

step "refuses a missing or incomplete Secret, and installs nothing"
refuses 'tls.existingSecret names the Secret mine, which is not' upgrade --set tls.existingSecret=mine
[ -z "$(helm list --short)" ] || fail "a release was left"
kubectl create secret generic mine --from-literal tls.crt=x >/dev/null
refuses 'The Secret mine lacks tls.key' upgrade --set tls.existingSecret=mine
[ -z "$(kubectl get statefulsets,persistentvolumeclaims --output name)" ] || fail "objects were left"
refuses NotFound kubectl get secret caxton-credentials

step "installs three pods with TLS and tokens"
upgrade --set networkPolicy.enabled=true >/dev/null
rolled_out
prints 'caxton-2 +running' helm test caxton --logs
secret tls.crt >ca.pem
secret operator-token >token
address=$(kubectl get service caxton --output 'jsonpath={.spec.clusterIP}')
export CAXTON_ENDPOINT="https://$address:50051" CAXTON_CA_FILE="$PWD/ca.pem" CAXTON_TLS_NAME=caxton.default.svc
refuses UNAUTHENTICATED caxton agent list
export CAXTON_TOKEN_FILE="$PWD/token"
prints 'cluster.tls.cert +"?/secrets' kubectl exec caxton-0 -- caxton config show
caxton agent init greeter >/dev/null
caxton agent deploy greeter

"${NODE:-node}" "$here/main.ts" >count.log 2>&1 &
client=$!
eventually grep -q counting count.log

step "deletes a pod while a client counts"
kubectl delete pod caxton-1 >/dev/null
eventually kubectl wait --for condition=Ready pod/caxton-1

step "upgrades while the client counts"
pod_ids >before.txt
upgrade --set config.log.slowTurnMs=500 >/dev/null
rolled_out
! pod_ids | grep -qFf before.txt || fail "the upgrade left a pod"
kill -TERM $client || true
wait $client || fail "the client: $(cat count.log)"
tail -n 1 count.log
[ "$(secret operator-token)" = "$(cat token)" ] || fail "the upgrade changed the token"
prints '^0 0 0$' kubectl get pods caxton-0 caxton-1 caxton-2 --output 'jsonpath={.items[*].status.containerStatuses[0].restartCount}'

step "refuses another storage"
refuses 'change the storage from own-nats to embedded' upgrade --set replicas=1
refuses "can't resize its volumes" upgrade --set persistence.size=60Gi

step "grows, and shrinks only after 'caxton cluster remove'"
upgrade --set replicas=4 >/dev/null
rolled_out
refuses 'replicas falls from 4 to 3, but the cluster still has caxton-3' upgrade
caxton cluster drain caxton-3 --wait
kubectl scale statefulset caxton --replicas 3 >/dev/null
kubectl wait --for delete pod/caxton-3 --timeout 5m >/dev/null
eventually kubectl exec caxton-0 -- caxton cluster remove caxton-3
upgrade >/dev/null
rolled_out
prints 'caxton-2 +running' helm test caxton --logs
helm uninstall caxton >/dev/null

step "runs one node with the operator's Secrets"
kubectl delete secret mine >/dev/null
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -noenc -subj /CN=own \
  -addext subjectAltName=DNS:caxton.example.org -keyout own.key -out own.pem 2>/dev/null
kubectl create secret generic mine --from-file tls.crt=own.pem --from-file tls.key=own.key \
  --from-literal "operator-token=$(openssl rand -hex 32)" >/dev/null
helm install one "$chart" --values small.yaml --wait --set replicas=1,tls.existingSecret=mine,auth.existingSecret=mine >/dev/null
prints 'Phase: +Succeeded' helm test one
prints '^ready$' kubectl exec one-caxton-0 -- caxton health
refuses NotFound kubectl get secret one-caxton-credentials
helm uninstall one >/dev/null

step "runs two nodes on an existing NATS server"
password=$(openssl rand -hex 16)
"$CAXTON_DIST/folders/$release/libexec/nats-server" --jetstream --store_dir nats --addr 10.88.0.1 \
  --user node --pass "$password" >nats.log 2>&1 &
kubectl create secret generic login --from-literal "password=$password" >/dev/null
helm install two "$chart" --values small.yaml --wait --values - >/dev/null <<EOF
replicas: 2
nats: { servers: ["nats://10.88.0.1:4222"], replicas: 1, existingSecret: login }
config: { storage: { sizeBytesMax: 268435456, nats: { user: node, passwordFile: /secrets/nats/password } } }
EOF
prints 'two-caxton-1 +running' helm test two --logs
