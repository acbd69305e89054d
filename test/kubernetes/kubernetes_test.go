//go:build long

package kubernetes

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
)

// inKubernetes runs a test with a Kubernetes of its own. dir is the sandbox's directory. prepare may add files and images to it.
func inKubernetes(t *testing.T, test func(dir string), prepare ...func(t *testing.T, dir string)) {
	dir := os.Getenv(sandboxDir)
	if dir == "" {
		needSandbox(t)
		dir, err := os.MkdirTemp("", "holdfast-kubernetes-")
		if err != nil {
			t.Fatal(err)
		}
		buildImages(t, dir)
		for _, add := range prepare {
			add(t, dir)
		}
		if rerunInSandbox(t, dir); !t.Failed() {
			os.RemoveAll(dir)
		}
		return
	}
	furnishSandbox(t, dir)
	startKubernetes(t, dir)
	defer func() {
		if t.Failed() {
			t.Log(try("", "kubectl", "get", "pods,pvc", "--output=wide"))
		}
	}()
	test(dir)
	if events := run(t, "kubectl", "get", "events", "--field-selector=reason=Pulling", "--output=name"); events != "" {
		t.Errorf("kubelet tried to pull images: %s", events)
	}
}

func TestKubernetes(t *testing.T) {
	inKubernetes(t, func(string) {
		r := release{t, "holdfast"}
		run(t, helm, "install", r.name, chart)
		r.awaitVoters(3)
		app := r.startApp()
		operate(r, app)
		interrupt(r, app)
		run(t, helm, "uninstall", r.name)
	})
}

// operate does what an application must not notice. It leaves five nodes.
func operate(r release, app string) {
	t, counter := r.t, count(r.t, app, "exact")
	step := func(name string, voters int, do func()) (leader string) {
		t.Helper()
		begun := time.Now()
		do()
		leader = r.awaitVoters(voters)
		counter.WaitOK(t, 20)
		ok, pause, failures := counter.State()
		if len(failures) > 0 || counter.Surplus() != 0 {
			t.Fatalf("%s: the counter is off by %d; errors: %.1000q", name, counter.Surplus(), failures)
		}
		t.Logf("%-28s %3.0f s, %5d increments so far, longest pause %v", name, time.Since(begun).Seconds(), ok, pause.Round(time.Millisecond))
		counter.Reset()
		return leader
	}
	deletePod := func(name string) func() { return func() { run(t, "kubectl", "delete", "pod", name) } }

	pods, credentials := r.pods(), r.secret("secret")+r.secret("password")
	leader := step("rolling upgrade", 3, func() {
		r.upgrade("settings.maxmemory=200mb")
		run(t, "kubectl", "rollout", "status", "statefulset/"+r.name, "--timeout=8m")
	})
	for i, p := range r.pods() {
		if p.Metadata.UID == pods[i].Metadata.UID {
			t.Errorf("the upgrade has not replaced %s", p.Metadata.Name)
		}
	}
	leader = step("leader's pod deleted", 3, deletePod(leader))

	volume := func() string {
		return run(t, "kubectl", "get", "pvc", "data-"+leader, "--output=jsonpath={.spec.volumeName}")
	}
	lost := volume()
	step("leader's volume lost", 3, func() {
		run(t, "kubectl", "delete", "pvc", "data-"+leader, "--wait=false")
		deletePod(leader)()
	})
	if volume() == lost {
		t.Errorf("%s still has the volume %s", leader, lost)
	}

	for _, replicas := range []int{5, 3, 5, 7, 3, 5} { // at 7 to 3, a majority stops at once
		leader = step(fmt.Sprint("scaled to ", replicas), replicas, func() { r.upgrade(fmt.Sprint("replicas=", replicas)) })
		step("  leader's pod deleted", replicas, deletePod(leader))
	}
	step("scaling to 2 refused", 5, func() {
		if _, err := try("", helm, "upgrade", r.name, chart, "--reuse-values", "--set=replicas=2"); err == nil {
			t.Fatal("the chart accepts two replicas")
		}
	})
	if r.secret("secret")+r.secret("password") != credentials {
		t.Error("an upgrade has changed the secret or the password")
	}
	counter.Input.Close()
	<-counter.Ended
	ok, _, _ := counter.State()
	awaitReply(t, app, fmt.Sprint(ok), "GET", "exact")
}

// interrupt stops all five nodes, twice. The application may see errors meanwhile, but loses nothing.
func interrupt(r release, app string) {
	t, counter := r.t, count(r.t, app, "interrupted")
	defer counter.Input.Close()
	step := func(name string, do func()) {
		t.Helper()
		counter.WaitOK(t, 20)
		do()
		r.awaitVoters(5)
		awaitReply(t, app, "2", "EXISTS", "exact", "interrupted")
		counter.WaitOK(t, 20)
		_, pause, failures := counter.State()
		uncertain := strings.Count(fmt.Sprint(failures), "UNCERTAIN")
		wentBack := slices.ContainsFunc(failures, func(f string) bool { return strings.HasPrefix(f, suite.WentBack) })
		if surplus := counter.Surplus(); wentBack || surplus < 0 || surplus > uncertain {
			t.Fatalf("%s: the counter is off by %d; errors: %.1000q", name, surplus, failures)
		}
		t.Logf("%-28s so far %d errors, longest pause %v", name, len(failures), pause.Round(time.Millisecond))
	}
	step("all pods deleted", func() { r.deletePods(r.selector(), "--now") })
	step("paused", func() {
		r.upgrade("replicas=0")
		r.awaitPods(0)
		r.upgrade("replicas=5")
	})
	for _, p := range r.pods() {
		if log := run(t, "kubectl", "logs", p.Metadata.Name); strings.Contains(log, "rejoining") {
			t.Errorf("the pause has removed %s:\n%s", p.Metadata.Name, log)
		}
	}
	run(t, "kubectl", "scale", "statefulset/"+r.name, "--replicas=3")
	r.awaitVoters(3)
	r.checkStatus()
	run(t, helm, "upgrade", r.name, chart, "--reuse-values", "--set=replicas=5", "--force-conflicts")
	r.awaitVoters(5)
}
