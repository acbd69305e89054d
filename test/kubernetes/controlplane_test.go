//go:build long

package kubernetes

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	namespace = "shop"
	volumes   = 16
)

// configs are the files of the programs. $DIR is the sandbox's directory.
var configs = map[string]string{
	"tokens": `$TOKEN,admin,admin,system:masters`,
	"kubeconfig": `
apiVersion: v1
kind: Config
clusters: [{name: c, cluster: {server: "https://$API", certificate-authority: $DIR/certs/apiserver.crt}}]
users: [{name: u, user: {token: $TOKEN}}]
contexts: [{name: c, context: {cluster: c, user: u, namespace: ` + namespace + `}}]
current-context: c`,
	"containerd.toml": `
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"] # these write to /opt and load a module
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "` + appImage + `"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "$DEPS/containers/usr/lib/cni", conf_dir = "$DIR/cni"}`,
	"cni/pods.conflist": `{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods",
		"ipam": {"type": "host-local", "subnet": "10.88.0.0/24", "routes": [{"dst": "$API/32", "gw": "$NODE"}]}}]}`,
	"kubelet.yaml": `
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
protectKernelDefaults: true
makeIPTablesUtilChains: false
hairpinMode: none
oomScoreAdj: 0
failSwapOn: false
evictionHard: {memory.available: 1Mi}
imageGCHighThresholdPercent: 100
volumePluginDir: $DIR/plugins
resolvConf: ""
clusterDNS: [$NODE]
clusterDomain: cluster.local`,
	// As in kubeadm's clusters, a pod's new address can take 30 s to show.
	"Corefile": `
cluster.local {
	bind $NODE
	kubernetes cluster.local {
		kubeconfig $DIR/kubeconfig c
		ttl 30
	}
	cache 30
}
. {
	bind $NODE
	template ANY ANY {
		rcode NXDOMAIN
	}
}`,
}

// startKubernetes returns when pods can run in the namespace, which enforces the restricted Pod Security Standard.
func startKubernetes(t *testing.T, dir string) {
	expand := strings.NewReplacer("$DIR", dir, "$DEPS", deps, "$API", apiIP, "$NODE", nodeIP, "$TOKEN", rand.Text()).Replace
	for name, text := range configs {
		write(t, filepath.Join(dir, name), expand(text)+"\n")
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	write(t, dir+"/accounts.key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	start := func(line string) {
		args := strings.Fields(expand(line))
		log, err := os.Create("/var/log/" + args[0] + ".log")
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		command := exec.Command(args[0], args[1:]...)
		command.Stdout, command.Stderr = log, log
		if err := command.Start(); err != nil {
			t.Fatal(err)
		}
	}
	start(`containerd --config=$DIR/containerd.toml`)
	start(`etcd --data-dir=/run/etcd --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379 --listen-peer-urls=http://127.0.0.1:2380`)
	start(`kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir=$DIR/certs --secure-port=443 --advertise-address=$NODE
		--service-cluster-ip-range=10.96.0.0/24 --token-auth-file=$DIR/tokens --authorization-mode=RBAC --kubelet-preferred-address-types=InternalIP
		--service-account-issuer=https://$API --service-account-key-file=$DIR/accounts.key --service-account-signing-key-file=$DIR/accounts.key`)
	images, _ := filepath.Glob(dir + "/images/*.tar")
	for _, image := range images {
		awaitSuccess(t, "ctr", "--namespace=k8s.io", "images", "import", image)
	}
	awaitSuccess(t, "kubectl", "get", "--raw=/readyz")
	start(`kube-controller-manager --kubeconfig=$DIR/kubeconfig --leader-elect=false --secure-port=0 --flex-volume-plugin-dir=$DIR/plugins
		--root-ca-file=$DIR/certs/apiserver.crt --service-account-private-key-file=$DIR/accounts.key`)
	start(`kube-scheduler --kubeconfig=$DIR/kubeconfig --leader-elect=false --secure-port=0`)
	start(`kubelet --kubeconfig=$DIR/kubeconfig --config=$DIR/kubelet.yaml --node-ip=$NODE`)
	start(`coredns -conf $DIR/Corefile`)

	manifests := `{apiVersion: v1, kind: Namespace, metadata: {name: ` + namespace + `, labels: {pod-security.kubernetes.io/enforce: restricted}}}`
	for i := range volumes {
		path := fmt.Sprint("/var/lib/volumes/", i)
		run(t, "install", "--directory", "--owner=65532", path) // fsGroup does not apply to a hostPath
		manifests += fmt.Sprintf("\n---\n{apiVersion: v1, kind: PersistentVolume, metadata: {name: v%d}, "+
			"spec: {capacity: {storage: 8Gi}, accessModes: [ReadWriteOnce], hostPath: {path: %s}}}", i, path)
	}
	apply(t, "---\n"+manifests)
	awaitSuccess(t, "kubectl", "get", "serviceaccount/default")
	awaitSuccess(t, "kubectl", "wait", "--for=condition=Ready", "node/node")
}

func apply(t *testing.T, manifests string) {
	t.Helper()
	if _, err := try(manifests, "kubectl", "apply", "--filename=-"); err != nil {
		t.Fatal(err)
	}
}

// await polls at the pace of a control plane.
func await(t *testing.T, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(4 * time.Minute); ; time.Sleep(2 * time.Second) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func awaitSuccess(t *testing.T, args ...string) {
	t.Helper()
	await(t, func() error {
		_, err := try("", args...)
		return err
	})
}
