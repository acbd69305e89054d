//go:build long

package kubernetes

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const disasterValues = `
backup: {to: /backups, keySecret: none}
extraVolumes: [{name: backups, persistentVolumeClaim: {claimName: backups}}]
extraVolumeMounts: [{name: backups, mountPath: /backups}]
`

// The operator sets nothing but a destination, removes no value, and runs the commands that the pods print. The
// application's sidecar is never restarted.
func TestDisasters(t *testing.T) {
	inKubernetes(t, func(dir string) {
		r := release{t, "holdfast"}
		apply(t, "---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}")
		run(t, helm, "install", r.name, chart, "--values="+write(t, dir+"/values.yaml", disasterValues))
		r.awaitVoters(3)
		app := r.startApp()
		r.send("POLICY SET sess: USER @text", "MSET sess:1 ann sess:2 thief")
		r.awaitArchived("2 keys")

		t.Log("all volumes are lost, and the operator restores")
		r.loseVolumes()
		r.followPod(0)
		awaitReply(t, app, "[ann thief]", "MGET", "sess:1", "sess:2")
		run(t, "kubectl", "exec", r.name+"-0", "--", "/holdfast", "backups", "now")

		t.Log("the survivor of a lost majority has missed a revoke")
		r.breakPod(2)
		r.send("SESSION REVOKE USER thief", "MSET sess:3 bob sess:4 cy")
		point := regexp.MustCompile(`index (\d+)`).FindStringSubmatch(r.awaitArchived("3 keys"))[1]
		r.send("SESSION REVOKE USER cy", "MSET sess:5 dan sess:6 eve")
		r.awaitArchived("4 keys")
		steps := commandsOf(t, "Recovery")
		report := shell(t, steps[0], steps[1], "recover 2")
		_, cluster := newest(t, report)
		functions := steps[1][strings.Index(steps[1], "spec()"):]
		if refusal := shell(t, steps[0], functions, "! recover 2 --confirm="+cluster); !strings.Contains(refusal, "The backups are NEWER") {
			t.Fatal("the recovery does not see the backups")
		}

		t.Log("the operator restores to a point, and leaves that value in place")
		run(t, "kubectl", "delete", "pvc", "data-holdfast-0", "data-holdfast-1", "data-holdfast-2")
		run(t, helm, "upgrade", r.name, chart, "--reuse-values", "--force-conflicts", "--set-literal=restore.until="+point)
		r.awaitVoters(3)
		awaitReply(t, app, "[<nil> bob <nil> <nil>]", "MGET", "sess:2", "sess:3", "sess:4", "sess:5")
		r.send("SET sess:7 fay")
		run(t, "kubectl", "exec", r.name+"-0", "--", "/holdfast", "backups", "now")
		r.loseVolumes()
		r.followPod(0)
		awaitReply(t, app, "[<nil> bob <nil> fay]", "MGET", "sess:2", "sess:3", "sess:4", "sess:7")

		t.Log("the operator starts empty")
		r.upgrade("restore.from=")
		r.loseVolumes()
		r.followPod(1)
		awaitReply(t, app, "0", "DBSIZE")
	})
}

// send runs commands as the user default at the first pod.
func (r release) send(lines ...string) {
	for _, line := range lines {
		replies, err := ask(r.pods()[0].Status.PodIP+":6379", []string{"AUTH", r.secret("password")}, strings.Fields(line))
		if err == nil {
			err, _ = replies[1].(error)
		}
		if err != nil {
			r.t.Fatalf("%s: %v", line, err)
		}
	}
}

// awaitArchived waits until the report of holdfast backups verify has a text, and returns that report.
func (r release) awaitArchived(want string) (report string) {
	await(r.t, func() (err error) {
		report, err = try("", "kubectl", "exec", r.name+"-0", "--", "/holdfast", "backups", "verify")
		if err == nil && !strings.Contains(report, want) {
			err = fmt.Errorf("want %q in %s", want, report)
		}
		return err
	})
	return report
}

func (r release) loseVolumes() {
	run(r.t, "kubectl", "scale", "statefulset", r.name, "--replicas=0")
	r.deletePods(r.selector(), "--now")
	r.awaitPods(0)
	for ordinal := range 3 {
		run(r.t, "kubectl", "delete", "pvc", fmt.Sprintf("data-%s-%d", r.name, ordinal))
	}
	run(r.t, helm, "upgrade", r.name, chart, "--reuse-values", "--force-conflicts")
}

// followPod runs one of the commands that the first pod prints while it waits, and returns when the cluster serves.
func (r release) followPod(choice int) {
	show := commandsOf(r.t, "Restore from a backup")[0]
	var commands [][]string
	await(r.t, func() error {
		out, err := try(show, "sh")
		commands = regexp.MustCompile("run `([^`]*)`").FindAllStringSubmatch(out, 2)
		if len(commands) < 2 {
			return fmt.Errorf("no commands in %q: %v", out, err)
		}
		return nil
	})
	for _, p := range r.pods() {
		if containers := p.Status.ContainerStatuses; len(containers) > 0 && containers[0].Ready {
			r.t.Fatalf("%s is ready beside the backups", p.Metadata.Name)
		}
	}
	shell(r.t, "PATH="+filepath.Dir(helm)+":$PATH\n", commands[choice][1])
	r.awaitVoters(3)
}
