# Starts a single-node Kubernetes in the directory $dir, with the image $repository:$version, and changes to that directory.
# Sourced by the script `kubernetes`, inside its isolated namespaces.
for hidden in /run /var/lib /var/log; do mount -t tmpfs tmpfs "$hidden"; done
# The kubelet requires these kernel settings. It reads them from substitute files, so the host's are unchanged.
for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} \
  kernel/keys/{root_maxkeys=1000000,root_maxbytes=25000000}; do
  mkdir -p "/run/sys/${setting%/*}"
  echo "${setting#*=}" > "/run/sys/${setting%=*}"
  mount --bind "/run/sys/${setting%=*}" "/proc/sys/${setting%=*}"
done
node=10.213.0.1
ip link set lo up
ip link add pods type bridge
ip address add "$node/24" dev pods
ip link set pods up
ip route add default dev pods
sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
# Otherwise a new connection from a recently used port would go to the pod of the earlier one, even if that has ended.
sysctl -qw net.netfilter.nf_conntrack_tcp_timeout_time_wait=1

# The image under two tags, and the process that holds the namespaces of a pod.
image() {
  podman --root "$dir/podman" --runroot /run/podman --storage-driver vfs --cgroup-manager cgroupfs "$@" >> "$dir/image.log" 2>&1
}
image build --format docker -f packaging/container/Containerfile -t "$repository:$version" -t "$repository:next" .
mkdir "$dir/pause"
cp "$(type -P busybox)" "$dir/pause/"
printf 'FROM scratch\nCOPY busybox /\nENTRYPOINT ["/busybox", "sleep", "999999999"]\n' > "$dir/pause/Containerfile"
image build --format docker -t registry.test/pause:1 "$dir/pause"
image save -m -o "$dir/images.tar" "$repository:$version" "$repository:next" registry.test/pause:1

cd "$dir"

# The CA, the servers and the administrator share one certificate.
openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out certificate -subj /O=system:masters/CN=test \
  -addext "subjectAltName=IP:$node" 2> /dev/null
export KUBECONFIG=$dir/kubeconfig
cat > kubeconfig <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{ name: test, context: { cluster: test, user: test } }]
clusters: [{ name: test, cluster: { server: "https://$node:6443", certificate-authority: $dir/certificate } }]
users: [{ name: test, user: { client-certificate: $dir/certificate, client-key: $dir/key } }]
END
cat > containerd.toml <<END
version = 2
root = "$dir/containerd"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.test/pause:1"
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$dir/cni" }
END
mkdir cni
cat > cni/pods.conflist <<END
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [{
  "type": "bridge", "bridge": "pods", "isGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "ranges": [[{ "subnet": "10.213.0.0/24" }]], "routes": [{ "dst": "0.0.0.0/0" }] } }] }
END
cat > kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: $node
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
tlsCertFile: $dir/certificate
tlsPrivateKeyFile: $dir/key
authentication: { anonymous: { enabled: false }, x509: { clientCAFile: $dir/certificate } }
clusterDNS: [$node]
clusterDomain: cluster.local
resolvConf: ""
evictionHard: { memory.available: 100Mi }
imageGCHighThresholdPercent: 100
END
start() { "$@" > "$1.log" 2>&1 & }
start etcd --data-dir "$dir/etcd"
start containerd --config containerd.toml
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address $node --service-cluster-ip-range 10.214.0.0/16 \
  --authorization-mode RBAC --client-ca-file certificate --tls-cert-file certificate --tls-private-key-file key \
  --kubelet-client-certificate certificate --kubelet-client-key key --kubelet-preferred-address-types InternalIP \
  --service-account-issuer https://test --service-account-key-file certificate --service-account-signing-key-file key
timeout 60 bash -c 'until kubectl get --raw /readyz; do sleep 0.5; done' > /dev/null 2>&1
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false \
  --service-account-private-key-file key --root-ca-file certificate
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false
start kube-proxy --kubeconfig kubeconfig --hostname-override node --conntrack-max-per-core 0
ctr -n k8s.io images import images.tar > /dev/null
start kubelet --config kubelet.yaml --kubeconfig kubeconfig --hostname-override node --node-ip $node

# DNS for pods.
touch names
start dnsmasq --keep-in-foreground --user=root --listen-address $node --bind-interfaces --no-resolv --local=/#/ \
  --no-hosts --addn-hosts "$dir/names"
dns=$!
kubectl get endpointslices -A --watch -o name | while read -r _; do
  kubectl get endpointslices -A -o go-template='{{range .items}}
    {{- $service := printf "%s.%s.svc.cluster.local" (index .metadata.labels "kubernetes.io/service-name") .metadata.namespace}}
    {{- range .endpoints}}{{if .hostname}}{{index .addresses 0}} {{.hostname}}.{{$service}}{{"\n"}}{{end}}{{end}}{{end}}' > names.new
  mv names.new names
  kill -HUP $dns
done &

# Volumes.
{
  echo '{ apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner,
    volumeBindingMode: WaitForFirstConsumer, allowVolumeExpansion: true,
    metadata: { name: local, annotations: { storageclass.kubernetes.io/is-default-class: "true" } } }'
  for number in {1..30}; do
    mkdir -p "volumes/$number"
    echo "---
      { apiVersion: v1, kind: PersistentVolume, metadata: { name: volume-$number }, spec: { storageClassName: local,
      capacity: { storage: 20Gi }, accessModes: [ReadWriteOnce], local: { path: $dir/volumes/$number },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [
      { key: kubernetes.io/hostname, operator: In, values: [node] }] }] } } } }"
  done
} | kubectl apply -f - > /dev/null
