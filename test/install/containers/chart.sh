#!/bin/sh
# Installs the chart in the cluster of kubernetes.sh, and restarts its pods while a client counts.
set -eu
# shellcheck source=test/install/containers/support.sh
. "$(dirname "$0")/support.sh"
chart=$CAXTON_DIST/caxton-chart-$version.tgz
trap '[ $? = 0 ] || { kubectl get pods; kubectl logs --prefix --tail 30 --selector app.kubernetes.io/name=caxton; }' EXIT

# Five pods must fit on a small machine.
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
prints 'work on 3 nodes' helm test caxton --logs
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
prints 'work on 3 nodes' helm test caxton --logs
