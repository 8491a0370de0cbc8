#!/bin/bash
# Starts Kubernetes on the guest's one machine. DNS has the cache times that kubeadm sets.
set -eu
mkdir -p /etc/k8s /etc/cni/net.d /root/.kube
cd /etc/k8s
modprobe -a overlay br_netfilter dummy
sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
ip link add machine up type dummy
ip address add 192.0.2.1/24 dev machine
ip route add default dev machine

# One certificate serves as authority, server and administrator.
crt=$PWD/crt key=$PWD/key
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$key" -out "$crt" \
    -subj /O=system:masters/CN=admin -addext subjectAltName=IP:192.0.2.1,DNS:guest 2>/dev/null
cat >/root/.kube/config <<END
current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "https://192.0.2.1:6443", certificate-authority: $crt}}]
users: [{name: u, user: {client-certificate: $crt, client-key: $key}}]
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: systemd
clusterDNS: [192.0.2.1]
clusterDomain: cluster.local
tlsCertFile: $crt
tlsPrivateKeyFile: $key
authentication: {x509: {clientCAFile: $crt}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
END
cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
cni = {bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d"}
containerd.runtimes.runc = {runtime_type = "io.containerd.runc.v2", options = {SystemdCgroup=true}}
END
cat >/etc/cni/net.d/10-pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true,
 "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}]}
END
printf '%s\n' '.:53 {' 'bind 192.0.2.1' 'kubernetes cluster.local {' \
    'kubeconfig /root/.kube/config' 'ttl 30' '}' 'cache 30' '}' >Corefile

unit() {
    systemd-run -q --unit="$1" -p Restart=always -p RestartSec=5 -E GOGC=400 \
        -p "StandardOutput=append:/var/log/$1.log" "$@"
}
config=--kubeconfig=/root/.kube/config
systemctl start containerd
unit etcd --data-dir=/var/lib/etcd --unsafe-no-fsync --heartbeat-interval=1000 \
    --election-timeout=5000 --log-level=error
unit kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=192.0.2.1 \
    --service-cluster-ip-range=10.96.0.0/24 --enable-priority-and-fairness=false \
    --{tls-cert-file,client-ca-file,kubelet-client-certificate,service-account-key-file}="$crt" \
    --{tls-private-key-file,kubelet-client-key,service-account-signing-key-file}="$key" \
    --service-account-issuer=guest --disable-admission-plugins=TaintNodesByCondition
curl -sf --retry 100 --retry-delay 3 --retry-all-errors --cacert "$crt" --cert "$crt" \
    --key "$key" -o /dev/null https://192.0.2.1:6443/readyz
unit kube-controller-manager $config --leader-elect=false --secure-port=0 --root-ca-file="$crt" \
    --controllers={statefulset,job,endpointslice,disruption,persistentvolume-binder} \
    --controllers={pvc-protection,serviceaccount,root-ca-cert-publisher}
unit kube-scheduler $config --leader-elect=false --secure-port=0
unit kubelet $config --config="$PWD/kubelet.yaml" --node-ip=192.0.2.1 --housekeeping-interval=60s
unit kube-proxy $config --cluster-cidr=10.244.0.0/24
unit coredns -conf "$PWD/Corefile"
