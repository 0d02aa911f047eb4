#!/bin/sh
# Starts a Kubernetes cluster of one machine with DNS, Services and seven volumes, imports the image, and runs a command.
# Usage: kubernetes.sh COMMAND...
set -eu
# shellcheck source=test/install/containers/support.sh
. "$(dirname "$0")/support.sh"
ip=10.88.0.1
hide_machine_state
hostname node
# The kubelet would set these sysctls for the whole machine. Here it finds plain files with its values, and sets nothing.
for pair in kernel/panic=10 kernel/panic_on_oops=1 vm/overcommit_memory=1; do
  file=$(mktemp -p /run)
  echo "${pair#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${pair%=*}"
done
# Without an address of its own, the bridge takes that of a pod, and loses it with the pod.
ip link add cni0 address 02:00:00:00:00:01 type bridge
ip address add $ip/24 dev cni0
ip link set cni0 up
ip route add 10.89.0.0/24 dev cni0

mkdir cni
cat >cni/10-test.conflist <<EOF
{ "cniVersion": "1.0.0", "name": "test", "plugins": [{ "type": "bridge", "bridge": "cni0", "isDefaultGateway": true,
  "ipam": { "type": "host-local", "subnet": "10.88.0.0/24", "gateway": "$ip" } }] }
EOF
cat >containerd.toml <<EOF
version = 2
root = "$PWD/containerd"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:test"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni" }
EOF
containerd --config containerd.toml >containerd.log 2>&1 &

openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=test -addext subjectAltName=IP:$ip,IP:10.89.0.1 \
  -keyout key.pem -out cert.pem 2>/dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens.csv
export KUBECONFIG="$PWD/kubeconfig"
(umask 077 && cat >kubeconfig) <<EOF
{ "apiVersion": "v1", "kind": "Config", "current-context": "test",
  "clusters": [{ "name": "test", "cluster": { "server": "https://$ip:6443", "certificate-authority": "$PWD/cert.pem" } }],
  "users": [{ "name": "test", "user": { "token": "$token" } }],
  "contexts": [{ "name": "test", "context": { "cluster": "test", "user": "test" } }] }
EOF
etcd --data-dir /var/lib/etcd >etcd.log 2>&1 &
# The watch cache needs a newer etcd than 3.4.
kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address $ip --advertise-address $ip --watch-cache=false \
  --tls-cert-file cert.pem --tls-private-key-file key.pem --token-auth-file tokens.csv --authorization-mode RBAC \
  --service-account-issuer https://test --service-account-key-file cert.pem --service-account-signing-key-file key.pem \
  --service-cluster-ip-range 10.89.0.0/24 --kubelet-preferred-address-types InternalIP >apiserver.log 2>&1 &

# The image that holds the namespaces of a pod can't be pulled, so it is made of Debian's busybox-static.
mkdir pause
tar -cf pause/layer.tar -C /bin busybox
cat >pause/config.json <<EOF
{ "os": "linux", "architecture": "$(dpkg --print-architecture)", "config": { "Entrypoint": ["/busybox", "sleep", "inf"] },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$(sha256sum <pause/layer.tar | cut -c 1-64)"] } }
EOF
echo '[{ "Config": "config.json", "RepoTags": ["localhost/pause:test"], "Layers": ["layer.tar"] }]' >pause/manifest.json
eventually ctr version
tar -c -C pause layer.tar config.json manifest.json | ctr -n k8s.io images import - >/dev/null
ctr -n k8s.io images import "$image_file" >/dev/null
eventually kubectl get --raw /readyz

kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file cert.pem \
  --service-account-private-key-file key.pem --flex-volume-plugin-dir /var/lib/flex >controller.log 2>&1 &
kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0 >scheduler.log 2>&1 &
cat >kubelet.yaml <<EOF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
oomScoreAdj: 0
maxOpenFiles: $(awk '/^Max open files/ { print $5 }' /proc/self/limits)
makeIPTablesUtilChains: false
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDNS: [$ip]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: /var/lib/flex
# The disk may be nearly full, and the images can't be pulled again.
imageGCHighThresholdPercent: 100
evictionHard: { nodefs.available: 1% }
EOF
kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip $ip --root-dir "$PWD/kubelet" >kubelet.log 2>&1 &
# With 0, kube-proxy leaves the machine's limit of tracked connections alone.
kube-proxy --kubeconfig kubeconfig --conntrack-max-per-core 0 --oom-score-adj 0 --masquerade-all >proxy.log 2>&1 &
printf '.:53 {\n bind %s\n kubernetes cluster.local {\n  kubeconfig %s test\n }\n}\n' $ip "$KUBECONFIG" >Corefile
coredns >coredns.log 2>&1 &

for n in 0 1 2 3 4 5 6; do
  mkdir -p volumes/$n
  cat <<EOF
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: volume-$n }
spec:
  capacity: { storage: 15Gi }
  accessModes: [ReadWriteOnce]
  local: { path: $PWD/volumes/$n }
  nodeAffinity:
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: Exists }] }] }
EOF
done | kubectl create -f - >/dev/null
eventually kubectl wait --for condition=Ready node/node
eventually kubectl get serviceaccount default
kubectl label namespace default pod-security.kubernetes.io/enforce=restricted >/dev/null
"$@"
