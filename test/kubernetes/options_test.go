//go:build long

package kubernetes

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
)

const backupValues = `
existingSecret: own
backup: {keySecret: holdfast-tls-backup-key, every: 5s}
extraVolumes: [{name: backups, persistentVolumeClaim: {claimName: backups}}]
extraVolumeMounts: [{name: backups, mountPath: /backups}]
`

func TestOwnSecretsAndRestore(t *testing.T) {
	inKubernetes(t, func(dir string) { backUpAndRestore(t, dir) }, buildBinary)
}

// backUpAndRestore installs the chart with TLS, an existing Secret and encrypted backups, and starts a second release from those.
func backUpAndRestore(t *testing.T, dir string) {
	const password = "p4ssw0rd-of-the-test"
	first, second := release{t, "holdfast-tls"}, release{t, "holdfast-restored"}
	createTLSSecret(first, dir)
	run(t, "kubectl", "create", "secret", "generic", "own", "--from-literal=password="+password, "--from-literal=secret=kPq7Zr2Vx9LmT4wYb8NcH3sD")
	apply(t, "---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}")
	values := "--values=" + write(t, dir+"/values.yaml", backupValues)
	logins := followRefusals(t, dir, first.name)

	run(t, helm, "install", first.name, chart, values, logins, "--set=tls.secret=tls,backup.to=/backups")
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

	run(t, helm, "install", second.name, chart, values, logins, "--set=restore.from=/backups")
	second.awaitPods(3)
	awaitReply(t, second.startApp(), "v", "GET", "k")
}

// followRefusals runs the commands that the chart prints for a release with an existing Secret and backups, and returns the
// option that names the new logins.
func followRefusals(t *testing.T, dir, name string) (logins string) {
	follow := func(args ...string) string {
		_, err := try("", append([]string{helm, "template", name, chart}, args...)...)
		if err == nil {
			t.Fatalf("the chart accepts %s", args)
		}
		commands := regexp.MustCompile(`(?m)^  .*\n`).FindAllString(err.Error(), -1)
		return shell(t, "set -e; cd "+dir+"; PATH=$PWD:$PATH\n", strings.Join(commands, ""))
	}
	follow("--set=backup.to=/backups")
	logins = "--set=existingSecret=own"
	for range 2 {
		logins += "," + regexp.MustCompile(`logins\..*`).FindString(follow(logins))
	}
	return logins
}

// buildBinary writes the binary to dir, as an operator would have it.
func buildBinary(t *testing.T, dir string) {
	run(t, "go", "build", "-o", dir+"/holdfast", "./cmd/node")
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
