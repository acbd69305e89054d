//go:build long

package kubernetes

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"holdfast/test/kit/need"
)

func TestChartKeepsTheAdministrator(t *testing.T) {
	need.Programs(t, helm)
	out := run(t, "env", "KUBECONFIG=/dev/null", helm, "install", "db", chart, "--dry-run=client", "--set=serviceMonitor.enabled=true")
	got := regexp.MustCompile(`name: "([\w-]+)", key: password`).FindAllStringSubmatch(out, -1)
	if len(got) != 3 || got[0][1] != "db-holdfast" || got[1][1] != "db-holdfast-monitoring" || got[2][1] != "db-holdfast-application" {
		t.Errorf("got %q, want one Secret each for the nodes, Prometheus and the sidecar", got)
	}
}

const serviceMonitorKind = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: ServiceMonitor, plural: servicemonitors}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]`

// An upgrade from 0.6.0 and its rollback keep the running sidecars, Prometheus and the operator's own users working.
func TestUpgradeAndRollback(t *testing.T) {
	inKubernetes(t, func(dir string) {
		r := release{t, "holdfast"}
		apply(t, serviceMonitorKind)
		awaitSuccess(t, "kubectl", "get", "servicemonitors")
		run(t, helm, "install", r.name, dir+"/released/scripts/chart", "--set=serviceMonitor.enabled=true")
		r.awaitVoters(3)
		r.administer("ACL", "SETUSER", "handmade", "on", ">handmade", "+ping")
		counter := count(t, r.startApp(), "exact")
		defer counter.Input.Close()
		step := func(wantScheme string, command ...string) {
			t.Helper()
			run(t, command...)
			await(t, func() error { return r.scrape("") }) // during the rollout, with pods of both releases
			run(t, "kubectl", "rollout", "status", "statefulset/"+r.name, "--timeout=8m")
			r.awaitVoters(3)
			await(t, func() error { return r.scrape(wantScheme) })
			counter.WaitOK(t, 20)
			if _, _, failures := counter.State(); len(failures) > 0 || counter.Surplus() != 0 {
				t.Fatalf("%s: the counter is off by %d; errors: %.1000q", command, counter.Surplus(), failures)
			}
			if !r.accepts("handmade", "handmade") {
				t.Errorf("%s has locked out the operator's own user", command)
			}
		}

		step("https", helm, "upgrade", r.name, chart, "--reuse-values")
		r.createApp("new")
		app := r.awaitApp("new")
		awaitReply(t, app, "application", "ACL", "WHOAMI")
		if replies, err := ask(app, []string{"FLUSHALL"}); err != nil || !strings.HasPrefix(fmt.Sprint(replies[0]), "NOPERM") {
			t.Errorf("FLUSHALL: got %v, %v, want NOPERM", replies, err)
		}
		password := secretValue(t, r.name+"-application", "password")
		step("http", helm, "rollback", r.name, "1")
		awaitReply(t, app, "1", "EXISTS", "exact")
		r.upgrade("replicas=3")
		if secretValue(t, r.name+"-application", "password") != password {
			t.Error("the second upgrade has changed the application's password")
		}
	}, buildReleased)
}

// The manual's steps change each password while an application works.
func TestRotation(t *testing.T) {
	inKubernetes(t, func(string) {
		r := release{t, "holdfast"}
		run(t, helm, "install", r.name, chart)
		r.awaitVoters(3)
		r.createDeployment("shop")
		steps := commandsOf(t, "Rotate a password")
		if len(steps) != 5 {
			t.Fatalf("the page has %d steps, want 5", len(steps))
		}
		rotate := func(login, secret, restart string) {
			t.Helper()
			old := secretValue(t, secret, "password")
			names := strings.NewReplacer("=application", "="+login, "=holdfast-application", "="+secret).Replace(steps[0])
			shell(t, "set -e", names, steps[1], steps[2], restart, steps[4])
			if r.accepts(login, old) || !r.accepts(login, secretValue(t, secret, "password")) {
				t.Errorf("%s: the Secret's password is not the only one", login)
			}
		}
		rotate("application", "holdfast-application", steps[3])

		var app string
		await(t, func() error {
			app = run(t, "kubectl", "get", "pods", "--selector=app=shop", "--output=jsonpath={.items[*].status.podIP}")
			if strings.Contains(app, " ") {
				return fmt.Errorf("the old pod is still there: %s", app)
			}
			return nil
		})
		counter := count(t, app+":7000", "exact")
		defer counter.Input.Close()
		rotate("monitoring", "holdfast-monitoring", "")
		rotate("default", "holdfast", strings.ReplaceAll(steps[3], "deployment/shop", "statefulset/$SET"))
		r.awaitVoters(3)
		awaitSuccess(t, "sh", "-c", "kubectl exec holdfast-0 -- /holdfast status | grep Healthy")

		// An operator may also just change the Secret. The first new pod then locks out the hooks of the others.
		old := r.secret("password")
		run(t, "kubectl", "patch", "secret", r.name, "--patch=stringData: {password: changed-without-the-steps}")
		run(t, "kubectl", "rollout", "restart", "statefulset/"+r.name)
		run(t, "kubectl", "rollout", "status", "statefulset/"+r.name, "--timeout=8m")
		if r.awaitVoters(3); r.accepts("default", old) {
			t.Error("the replaced password works")
		}
		counter.WaitOK(t, 20)
		if _, _, failures := counter.State(); len(failures) > 0 || counter.Surplus() != 0 {
			t.Errorf("the counter is off by %d; errors: %.1000q", counter.Surplus(), failures)
		}
	})
}

func (r release) accepts(user, password string) bool {
	r.t.Helper()
	replies, err := ask(r.pods()[0].Status.PodIP+":6379", []string{"AUTH", user, password})
	if err != nil {
		r.t.Fatal(err)
	}
	return replies[0] == "OK"
}

func (r release) administer(command ...string) {
	r.t.Helper()
	replies, err := ask(r.pods()[0].Status.PodIP+":6379", []string{"AUTH", r.secret("password")}, command)
	if err != nil || replies[1] != "OK" {
		r.t.Fatalf("%s: %v, %v", command, replies, err)
	}
}

// createDeployment runs the pod of appManifest in a Deployment, and waits until it is ready.
func (r release) createDeployment(name string) {
	var pod object
	if err := yaml.Unmarshal([]byte(r.appManifest(name)), &pod); err != nil {
		r.t.Fatal(err)
	}
	spec, err := json.Marshal(pod["spec"])
	if err != nil {
		r.t.Fatal(err)
	}
	apply(r.t, fmt.Sprintf("---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: %s}, "+
		"spec: {selector: {matchLabels: {app: %[1]s}}, template: {metadata: {labels: {app: %[1]s}}, spec: %s}}}", name, spec))
	run(r.t, "kubectl", "rollout", "status", "deployment/"+name, "--timeout=4m")
}

// scrape asks every pod for its metrics as the release's ServiceMonitor says. Unless wantScheme is "", all must have that scheme.
func (r release) scrape(wantScheme string) error {
	var endpoint struct {
		Scheme      string
		TLSConfig   struct{ InsecureSkipVerify bool }
		BasicAuth   struct{ Username, Password struct{ Name, Key string } }
		Relabelings []struct{ TargetLabel, Regex, Replacement string }
	}
	text := run(r.t, "kubectl", "get", "servicemonitor", r.name, "--output=jsonpath={.spec.endpoints[0]}")
	if err := json.Unmarshal([]byte(text), &endpoint); err != nil {
		return err
	}
	user, password := endpoint.BasicAuth.Username, endpoint.BasicAuth.Password
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: endpoint.TLSConfig.InsecureSkipVerify},
	}}
	for _, p := range r.pods() {
		scheme := cmp.Or(endpoint.Scheme, "http")
		for _, rule := range endpoint.Relabelings {
			if rule.TargetLabel == "__scheme__" && regexp.MustCompile("^"+rule.Regex+"$").MatchString(p.Metadata.Labels["app.kubernetes.io/version"]) {
				scheme = rule.Replacement
			}
		}
		login := url.UserPassword(secretValue(r.t, user.Name, user.Key), secretValue(r.t, password.Name, password.Key))
		response, err := client.Get(fmt.Sprintf("%s://%s@%s:8080/metrics", scheme, login, p.Status.PodIP))
		if err != nil {
			return err
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK || scheme != cmp.Or(wantScheme, scheme) {
			return fmt.Errorf("%s answers %s over %s", p.Metadata.Name, response.Status, scheme)
		}
	}
	return nil
}
