//go:build long

package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

var (
	chart = filepath.Join(harness.Root(), "scripts/chart")
	deps  = filepath.Join(cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache")), "holdfast-deps")
	helm  = filepath.Join(deps, "helm/bin/helm")
)

// try runs a program and returns its output. The error has what it wrote to standard error.
func try(input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	var stderr strings.Builder
	command := exec.CommandContext(ctx, args[0], args[1:]...)
	command.Dir, command.Stdin, command.Stderr = harness.Root(), strings.NewReader(input), &stderr
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}

func run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := try("", args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

const everyOption = "--set=tls.secret=tls,antiAffinity=required,storage.className=fast,settings.max-clients=2000000," +
	"serviceMonitor.enabled=true,serviceMonitor.labels.release=p,alerts.enabled=true,alerts.labels.release=p," +
	"backup.to=s3://b/p,backup.keySecret=age,backup.s3.endpoint=https://s3,backup.s3.region=r,backup.s3.iam=true,backup.s3.addressing=virtual,backup.logEvery=10s,backup.s3.credentialsSecret=aws," +
	"restore.from=s3://b/p,restore.until=123456789,restore.sessions=false,extraEnv[0].name=A,extraVolumes[0].name=v,extraVolumeMounts[0].name=v"

// ownSecrets are the values with which the chart generates nothing.
var ownSecrets = "--set=existingSecret=s,logins.application.secret=a,logins.monitoring.secret=m," +
	"logins.application.sha256=" + strings.Repeat("a", 64) + ",logins.monitoring.sha256=" + strings.Repeat("b", 64)

func TestChartLint(t *testing.T) {
	need.Programs(t, helm)
	run(t, helm, "lint", "--strict", chart)
	run(t, helm, "lint", "--strict", chart, everyOption)
}

func TestChartOptions(t *testing.T) {
	need.Programs(t, helm)
	manifests, flags := run(t, helm, "template", "db", chart, everyOption), read(t, harness.Root(), "docs/reference/flags.md")
	for _, variable := range regexp.MustCompile(`HOLDFAST_\w+`).FindAllString(manifests, -1) {
		if !strings.Contains(flags, "`"+variable+"`") {
			t.Errorf("%s is no setting", variable)
		}
	}
	alerts := read(t, harness.Root(), "scripts/monitoring/alerts.yml")
	for _, want := range []string{alerts, `name: HOLDFAST_MAX_CLIENTS value: "2000000"`, `name: HOLDFAST_RESTORE_SESSIONS value: "no"`,
		`name: HOLDFAST_RESTORE_UNTIL value: "123456789"`, `name: HOLDFAST_BACKUP_LOG_EVERY value: "10s"`, `name: HOLDFAST_BACKUP_S3_ADDRESSING value: "virtual"`} {
		if !strings.Contains(strings.Join(strings.Fields(manifests), " "), strings.Join(strings.Fields(want), " ")) {
			t.Errorf("the manifests lack %.80q", want)
		}
	}
}

func TestChartConditions(t *testing.T) {
	need.Programs(t, helm)
	for _, test := range []struct {
		values, text string
		want         bool
	}{
		{"replicas=3", "HOLDFAST_TLS_LISTEN", true},
		{"tls.allowPlaintext=true", "HOLDFAST_TLS_LISTEN", false},
		{"replicas=3", "replacement: holdfast/ns/db-holdfast-nodes}", true},
		{"replicas=3", `absent(up{job="holdfast/ns/db-holdfast-nodes"})`, true},
		{"serviceMonitor.enabled=false", `absent(up{job=~"holdfast.*"`, true},
		{"replicas=0", "absent(", false},
		{"tls.secret=", "scheme: https\n      tlsConfig: {insecureSkipVerify: true}", true},
		{"replicas=3", "insecureSkipVerify", false},
		{"replicas=3", "__scheme__", false},
		{"serviceMonitor.secret=mine", `password: {name: "mine"`, true},
		{"backup.keySecret=none", "HOLDFAST_BACKUP_KEY_FILE\n              value: \"none\"", true},
		{"backup.keySecret=none", "mountPath: /backup-key", false},
		{"backup.keySecret=,settings.backup-key-file=/mine", `value: "/mine"`, true},
		{"settings.acl-file=/mine,logins.application.secret=a,logins.monitoring.secret=m", "holdfast-acl", false},
		{"terminationGracePeriodSeconds=null", "terminationGracePeriodSeconds: 240", true},
		{"terminationGracePeriodSeconds=3600000", "terminationGracePeriodSeconds: 3600000", true},
	} {
		manifests := run(t, helm, "template", "db", chart, "--namespace=ns", everyOption, "--set="+test.values)
		if got := strings.Contains(manifests, test.text); got != test.want {
			t.Errorf("%s: has %s: got %v, want %v", test.values, test.text, got, test.want)
		}
	}
}

// A change of the pod template would restart the nodes that stay while the others leave.
func TestChartScalesWithoutRestart(t *testing.T) {
	need.Programs(t, helm)
	render := func(replicas string) string {
		return run(t, helm, "template", "db", chart, everyOption, ownSecrets, "--set=alerts.enabled=false,replicas="+replicas)
	}
	if strings.Replace(render("0"), "replicas: 0", "replicas: 9", 1) != render("9") {
		t.Error("replicas changes more than the StatefulSet's count")
	}
}

func TestChartRefuses(t *testing.T) {
	need.Programs(t, helm)
	for value, want := range map[string]string{
		"replicas=1": "want 3 to 9", "replicas=2": "want 3 to 9", "replicas=null": "replicas", "replicaCount=5": "replicaCount", "settings.id=a": "sets this flag itself",
		"terminationGracePeriodSeconds=30": "terminationGracePeriodSeconds", "openShift=yes": "openShift",
		"backup.to=/b": "holdfast backups keygen", "settings.backup-to=/b": "holdfast backups keygen", "image.tag=0.6.0": "helm rollback",
		"existingSecret=s": "logins.application needs", "logins.monitoring.secret=m": "logins.monitoring needs",
		"logins.application.sha256=password": "sha256", "settings.acl-file=/mine": "logins.application.secret",
	} {
		if _, err := try("", helm, "template", "db", chart, "--set="+value); err == nil || !strings.Contains(strings.SplitN(err.Error(), "\n", 2)[1], want) {
			t.Errorf("%s: got %v, want %q", value, err, want)
		}
	}
}
