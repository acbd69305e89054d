//go:build long

package kubernetes

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"filippo.io/age"

	"holdfast/test/kit/harness"
)

const backupValues = `
existingSecret: own
backup: {keySecret: age, every: 5s}
extraVolumes: [{name: backups, persistentVolumeClaim: {claimName: backups}}]
extraVolumeMounts: [{name: backups, mountPath: /backups}]
`

// backUpAndRestore installs the chart with TLS, an existing Secret and encrypted backups, and starts a second release from those.
func backUpAndRestore(t *testing.T, dir string) {
	const password = "p4ssw0rd-of-the-test"
	first, second := release{t, "holdfast-tls"}, release{t, "holdfast-restored"}
	createTLSSecret(first, dir)
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	run(t, "kubectl", "create", "secret", "generic", "age", "--from-literal=key="+identity.String())
	run(t, "kubectl", "create", "secret", "generic", "own", "--from-literal=password="+password, "--from-literal=secret=kPq7Zr2Vx9LmT4wYb8NcH3sD")
	apply(t, "---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}")
	values := "--values=" + write(t, dir+"/values.yaml", backupValues)

	run(t, helm, "install", first.name, chart, values, "--set=tls.secret=tls,backup.to=/backups,backup.logEvery=1s")
	node := first.awaitPods(3)[0].Status.PodIP + ":6379"
	awaitReply(t, first.startApp(), "OK", "SET", "k", "v")
	if replies, err := ask(node, []string{"AUTH", password}); err == nil && replies[0] == "OK" {
		t.Error("a node with TLS serves a plaintext client")
	}
	first.checkStatus()
	backups := func() int {
		files, _ := filepath.Glob("/var/lib/volumes/*/*.age")
		return len(files)
	}
	want := backups() + 2 // one may have begun before the SET
	await(t, func() error {
		if got := backups(); got < want {
			return fmt.Errorf("%d backups, want %d", got, want)
		}
		return nil
	})
	run(t, helm, "uninstall", first.name)
	first.awaitPods(0)

	run(t, helm, "install", second.name, chart, values, "--set=restore.from=/backups")
	second.awaitPods(3)
	awaitReply(t, second.startApp(), "v", "GET", "k")
}

func createTLSSecret(r release, dir string) {
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		r.t.Fatal(err)
	}
	cert, key, err := ca.Issue(dir+"/tls", fmt.Sprintf("*.%s-nodes.%s.svc", r.name, namespace), time.Hour)
	if err != nil {
		r.t.Fatal(err)
	}
	run(r.t, "kubectl", "create", "secret", "generic", "tls", "--from-file=ca.crt="+ca.File, "--from-file=tls.crt="+cert, "--from-file=tls.key="+key)
}
