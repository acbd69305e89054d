//go:build long

package kubernetes

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// release is an installation of the chart. Its name contains "holdfast", so the StatefulSet has that name too.
type release struct {
	t    *testing.T
	name string
}

type pod struct {
	Metadata struct {
		Name, UID, DeletionTimestamp string
		Labels                       map[string]string
	}
	Status struct {
		PodIP             string
		ContainerStatuses []struct {
			Ready        bool
			RestartCount int
		}
	}
}

func (r release) selector() string { return "--selector=app.kubernetes.io/instance=" + r.name }

func (r release) pods() []pod {
	var list struct{ Items []pod }
	if err := json.Unmarshal([]byte(run(r.t, "kubectl", "get", "pods", r.selector(), "--output=json")), &list); err != nil {
		r.t.Fatal(err)
	}
	return list.Items
}

func (r release) upgrade(values string) {
	run(r.t, helm, "upgrade", r.name, chart, "--reuse-values", "--set="+values)
}

func (r release) secret(key string) string { return secretValue(r.t, r.name, key) }

func secretValue(t *testing.T, name, key string) string {
	value, err := base64.StdEncoding.DecodeString(run(t, "kubectl", "get", "secret", name, "--output=jsonpath={.data."+key+"}"))
	if err != nil {
		t.Fatal(err)
	}
	return string(value)
}

// deletePods deletes several pods and waits until they are gone. kubectl's own wait can mistake the successor of one for the
// old pod, and then hangs: see issue 135562 of Kubernetes.
func (r release) deletePods(args ...string) {
	r.t.Helper()
	before := r.pods()
	command := append([]string{"kubectl", "delete", "pods", "--wait=false", "--output=name"}, args...)
	names := strings.Fields(run(r.t, command...))
	deleted := map[string]bool{} // by UID
	for _, p := range before {
		deleted[p.Metadata.UID] = slices.Contains(names, "pod/"+p.Metadata.Name)
	}
	await(r.t, func() error {
		for _, p := range r.pods() {
			if deleted[p.Metadata.UID] {
				return fmt.Errorf("%s is still there", p.Metadata.Name)
			}
		}
		return nil
	})
}

// awaitPods waits until there are so many pods, all ready. None may have crashed.
func (r release) awaitPods(count int) (pods []pod) {
	r.t.Helper()
	await(r.t, func() error {
		if pods = r.pods(); len(pods) != count {
			return fmt.Errorf("%d pods, want %d", len(pods), count)
		}
		for _, p := range pods {
			containers := p.Status.ContainerStatuses
			if len(containers) > 0 && containers[0].RestartCount > 0 {
				r.t.Fatalf("%s has crashed", p.Metadata.Name)
			}
			if len(containers) == 0 || !containers[0].Ready || p.Metadata.DeletionTimestamp != "" {
				return fmt.Errorf("%s is not ready", p.Metadata.Name)
			}
		}
		return nil
	})
	return pods
}

// awaitVoters waits until each of so many pods has exactly these as members, and reaches them all. It returns the leader.
func (r release) awaitVoters(count int) (leader string) {
	r.t.Helper()
	pods, password := r.awaitPods(count), r.secret("password")
	await(r.t, func() error {
		for _, p := range pods {
			replies, err := ask(p.Status.PodIP+":6379", []string{"AUTH", password}, []string{"INFO", "raft"}, []string{"CLUSTER", "NODES"})
			if err != nil {
				return err
			}
			info, members := fmt.Sprint(replies[1]), fmt.Sprint(replies[2])
			if !strings.Contains(info, fmt.Sprintf("raft_voters:%d\r\n", count)) || strings.Count(members, "\n") != count ||
				!strings.Contains(info, fmt.Sprintf("raft_failures_tolerated:%d\r\n", (count-1)/2)) {
				return fmt.Errorf("%s does not have %d voters:\n%s%s", p.Metadata.Name, count, info, members)
			}
			if strings.Contains(info, "raft_role:leader") {
				leader = p.Metadata.Name
			}
		}
		if leader == "" {
			return fmt.Errorf("%s has no leader", r.name)
		}
		return nil
	})
	return leader
}

// checkStatus runs the commands that the notes give, for three running nodes.
func (r release) checkStatus() {
	out, err := try("", "kubectl", "exec", r.name+"-0", "--", "/holdfast", "status")
	if err != nil || strings.Count(out, " up ") != 3 {
		r.t.Errorf("holdfast status: %s%v", out, err)
	}
	showLogin := regexp.MustCompile(`kubectl .* get secret .*`).FindString(run(r.t, helm, "get", "notes", r.name))
	if login := run(r.t, "sh", "-c", showLogin); !regexp.MustCompile(`^application \w{32}$`).MatchString(login) {
		r.t.Errorf("the notes' login: got %q", login)
	}
}

func ask(address string, commands ...[]string) ([]any, error) {
	conn, err := harness.Dial(address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	return conn.Pipeline(commands...)
}

// startApp runs a pod with the sidecar from the release's notes, and returns the address that leads to that agent.
func (r release) startApp() (address string) {
	name := r.name + "-app"
	r.createApp(name)
	return r.awaitApp(name)
}

// awaitApp waits until the agent in a pod serves, and returns the address that leads to it.
func (r release) awaitApp(name string) (address string) {
	run(r.t, "kubectl", "wait", "--for=condition=Ready", "--timeout=4m", "pod/"+name)
	address = run(r.t, "kubectl", "get", "pod", name, "--output=jsonpath={.status.podIP}") + ":7000"
	awaitReply(r.t, address, "0", "EXISTS", "nothing")
	return address
}

// createApp creates such a pod, with further flags for its agent.
func (r release) createApp(name string, flags ...string) {
	apply(r.t, r.appManifest(name, flags...))
}

func (r release) appManifest(name string, flags ...string) string {
	_, sidecar, _ := strings.Cut(run(r.t, helm, "get", "notes", r.name), "  initContainers:")
	sidecar = strings.Replace(sidecar, "- agent", strings.Join(append([]string{"- agent"}, flags...), "\n        - "), 1)
	return fmt.Sprintf(`
apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: app
      image: %q
      args: [":7000"]
      resources: {requests: {cpu: 10m}, limits: {memory: 64Mi}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  initContainers:%s`, name, appImage, sidecar)
}

func awaitReply(t *testing.T, address, want string, command ...string) {
	t.Helper()
	await(t, func() error {
		if replies, err := ask(address, command); err != nil || fmt.Sprint(replies[0]) != want {
			return fmt.Errorf("%s: got %v, %v, want %s", command, replies, err, want)
		}
		return nil
	})
}

// count increments a key over one connection, which it never reopens, and repeats nothing.
func count(t *testing.T, address, key string) *suite.Counter {
	conn, err := harness.Dial(address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return suite.Count(t, key, func(context.Context, string) (int64, error) {
		time.Sleep(15 * time.Millisecond) // the control plane needs the processors too
		conn.SetDeadline(time.Now().Add(time.Minute))
		reply, err := conn.Do("INCR", key)
		value, _ := reply.(int64)
		return value, err
	})
}
