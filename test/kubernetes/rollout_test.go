//go:build long

package kubernetes

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// heldFor is several times as long as a pod takes to stop, and longer than the hook's timeout for a node that does not answer.
const heldFor = 20 * time.Second

// A pod stays while the majority needs it, and only then.
func TestRollout(t *testing.T) {
	inKubernetes(t, func(string) {
		r := release{t, "holdfast"}
		run(t, helm, "install", r.name, chart)
		r.awaitVoters(3)
		counter := count(t, r.startApp(), "exact")
		unnoticed := func(name string, do func()) {
			t.Helper()
			do()
			run(t, "kubectl", "rollout", "status", "statefulset/"+r.name, "--timeout=8m")
			r.awaitVoters(3)
			counter.WaitOK(t, 20)
			_, pause, failures := counter.State()
			if len(failures) > 0 || counter.Surplus() != 0 {
				t.Fatalf("%s: the counter is off by %d; errors: %.1000q", name, counter.Surplus(), failures)
			}
			t.Logf("%-36s longest pause %v", name, pause.Round(time.Millisecond))
			counter.Reset()
		}

		unnoticed("rollout that repairs a pod", func() {
			r.breakPod(0)
			r.awaitNeeded()
			if out, err := try("", "kubectl", "drain", "node", "--pod-selector=apps.kubernetes.io/pod-index=1", "--timeout=3s"); err == nil ||
				!strings.Contains(err.Error(), "disruption budget") {
				t.Fatalf("a drain evicts a pod that the majority needs: %s%v", out, err)
			}
			run(t, "kubectl", "uncordon", "node")
			r.upgrade("settings.maxmemory=200mb")
			r.checkHeld(2)
			run(t, "kubectl", "delete", "pod", r.name+"-0")
		})
		unnoticed("two pods deleted at once", func() {
			r.deletePods(r.name+"-2", r.name+"-1")
			run(t, "kubectl", "exec", r.name+"-0", "--", "/holdfast", "status") // the first is back before the second is gone
		})
		if r.hookGaveUp(1) || r.hookGaveUp(2) {
			t.Error("a hook has given up")
		}
		counter.Input.Close()
		<-counter.Ended

		r.breakPod(0)
		run(t, "kubectl", "delete", "pod", r.name+"-1", "--grace-period=70")
		if !r.hookGaveUp(1) {
			t.Error("no event says that the hook has given up")
		}

		// In each of these, pod 0 is down, so the others may not stop.
		promptly := func(name string, do func()) {
			t.Helper()
			r.awaitNeeded()
			begun := time.Now()
			do()
			took := time.Since(begun).Round(time.Second)
			if t.Logf("%-36s %v", name, took); took > time.Minute {
				t.Errorf("%s has waited for a hook", name)
			}
		}
		promptly("all pods deleted", func() { r.deletePods(r.selector()) })
		r.awaitVoters(3)
		r.breakPod(0)
		promptly("pause", func() {
			r.upgrade("replicas=0")
			r.awaitPods(0)
		})
		r.upgrade("replicas=3")
		r.awaitVoters(3)
		r.breakPod(0)
		promptly("uninstall during a wait", func() {
			run(t, "kubectl", "delete", "pod", r.name+"-2", "--wait=false")
			r.checkHeld(2)
			run(t, helm, "uninstall", r.name)
			run(t, "kubectl", "wait", "pods", r.selector(), "--for=delete", "--timeout=5m")
		})
	})
}

// breakPod gives a pod an image that is no node, so that it stays down until it is replaced.
func (r release) breakPod(ordinal int) {
	run(r.t, "kubectl", "set", "image", fmt.Sprintf("pod/%s-%d", r.name, ordinal), "holdfast="+appImage)
	run(r.t, "kubectl", "wait", fmt.Sprintf("pod/%s-%d", r.name, ordinal), "--for=condition=Ready=false", "--timeout=4m")
}

// awaitNeeded waits until the cluster works, but would not without pod 2.
func (r release) awaitNeeded() {
	const want = "must not stop. Without"
	await(r.t, func() error {
		if out, err := try("", "kubectl", "exec", r.name+"-2", "--", "/holdfast", "may-stop"); !strings.Contains(fmt.Sprint(out, err), want) {
			return fmt.Errorf("holdfast may-stop: got %s%v, want %q", out, err, want)
		}
		return nil
	})
}

func (r release) hookGaveUp(ordinal int) bool {
	return run(r.t, "kubectl", "get", "events", fmt.Sprintf("--field-selector=reason=FailedPreStopHook,involvedObject.name=%s-%d", r.name, ordinal)) != ""
}

// checkHeld checks that a pod is deleted, and keeps running.
func (r release) checkHeld(ordinal int) {
	r.t.Helper()
	name := fmt.Sprintf("%s-%d", r.name, ordinal)
	run(r.t, "kubectl", "wait", "pod", name, "--for=jsonpath={.metadata.deletionTimestamp}", "--timeout=4m")
	time.Sleep(heldFor)
	if r.pods()[ordinal].Metadata.DeletionTimestamp == "" || strings.Contains(run(r.t, "kubectl", "logs", name), `"msg":"stopping"`) {
		r.t.Fatalf("%s has stopped although the majority needs it", name)
	}
}
