//go:build long

package kubernetes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

// The manual's commands recover five nodes from pod 4, while pod 1 has an older copy and pods 0 to 2 could form an empty cluster.
func TestRecovery(t *testing.T) {
	inKubernetes(t, func(string) {
		r := release{t, "holdfast"}
		run(t, helm, "install", r.name, chart, "--set=replicas=5")
		r.awaitVoters(5)
		app := r.startApp()
		r.createApp("mistyped", "--move-from=redis://127.0.0.1:1")

		replaceVolume, claim := commandsOf(t, "A lost volume")[0], r.volume(1)
		shell(t, replaceVolume)
		if r.awaitVoters(5); r.volume(1) == claim {
			t.Error("pod 1 still has its volume")
		}

		awaitReply(t, app, "OK", "SET", "k", "old")
		r.breakPod(1)
		awaitReply(t, app, "OK", "SET", "k", "new")
		awaitSuccess(t, "kubectl", "exec", r.name+"-4", "--", "/holdfast", "health", "127.0.0.1:8080")
		for _, ordinal := range []int{0, 2, 3} {
			r.breakPod(ordinal)
			run(t, "kubectl", "delete", "pvc", fmt.Sprintf("data-%s-%d", r.name, ordinal), "--wait=false")
		}
		r.deletePods(r.name+"-0", r.name+"-2", r.name+"-3", "--now")
		awaitSuccess(t, "kubectl", "exec", r.name+"-0", "--", "/holdfast", "version")
		claim = r.volume(1)
		if out, err := try(replaceVolume, "sh"); err == nil {
			t.Fatalf("a volume was deleted without a majority:\n%s", out)
		}
		checkSidecars(t)

		steps := commandsOf(t, "Recovery")
		if len(steps) != 6 {
			t.Fatalf("the page has %d steps, want 6", len(steps))
		}
		names := strings.Replace(steps[0], "REPLICAS=3", "REPLICAS=5", 1)
		reports := shell(t, names, steps[1], steps[2], "true")
		survivor, cluster := newest(t, reports)
		if survivor != "4" || strings.Count(reports, "last entry  ") != 2 {
			t.Fatalf("pod %s is the newest, want 4 of two", survivor)
		}
		choice := strings.NewReplacer("=2", "="+survivor, "=ID", "="+cluster).Replace(steps[3])
		functions := steps[1][strings.Index(steps[1], "spec()"):] // each shell is a new one
		shell(t, names, choice, steps[5])                         // too early
		shell(t, names, functions, choice, steps[4])
		replies, err := ask(r.pods()[0].Status.PodIP+":6379", []string{"AUTH", r.secret("password")}, []string{"GET", "k"})
		if err != nil || replies[1] != "new" {
			t.Fatalf("the recovered node: got %v, %v, want new", replies, err)
		}
		if r.volume(1) != claim {
			t.Error("a volume was replaced before the recovered node had been checked")
		}
		shell(t, names, choice, steps[5])
		r.awaitVoters(5)
		shell(t, names, choice, steps[5]) // once too often
		if deleted := run(t, "kubectl", "get", "pvc", "--output=jsonpath={..deletionTimestamp}"); deleted != "" {
			t.Error("the last step deletes the claims of a complete cluster")
		}
		awaitReply(t, app, "new", "GET", "k")

		r.upgrade("settings.maxmemory=200mb")
		run(t, "kubectl", "rollout", "status", "statefulset/"+r.name, "--timeout=8m")
		awaitReply(t, app, "new", "GET", "k")
	})
}

// checkSidecars runs while the cluster has no leader. An application that has started stays in service, and one whose agent has
// never reached the source of a migration has not started.
func checkSidecars(t *testing.T) {
	const state = `--output=jsonpath={.status.phase} {.status.conditions[?(@.type=="Ready")].status}`
	for pod, want := range map[string]string{"holdfast-app": "Running True", "mistyped": "Pending False"} {
		if got := run(t, "kubectl", "get", "pod", pod, state); got != want {
			t.Errorf("%s: got %s, want %s", pod, got, want)
		}
	}
	if log := run(t, "kubectl", "logs", "mistyped", "--container=holdfast-agent"); !strings.Contains(log, "using a node") {
		t.Errorf("the agent has another problem than its source:\n%s", log)
	}
}

func (r release) volume(ordinal int) string {
	return run(r.t, "kubectl", "get", "pvc", fmt.Sprintf("data-%s-%d", r.name, ordinal), "--output=jsonpath={.spec.volumeName}")
}

// commandsOf returns the code blocks in a section of the manual's page.
func commandsOf(t *testing.T, heading string) (blocks []string) {
	_, section, _ := strings.Cut(read(t, harness.Root(), "docs/operate/kubernetes.md"), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for paragraph := range strings.SplitSeq(section, "\n\n") {
		if indent := regexp.MustCompile(`^ {4,}`).FindString(paragraph); indent != "" {
			blocks = append(blocks, strings.ReplaceAll("\n"+paragraph, "\n"+indent, "\n")+"\n")
		}
	}
	return blocks
}

// shell runs blocks of commands, and returns and logs all that they print.
func shell(t *testing.T, blocks ...string) string {
	t.Helper()
	out := run(t, "sh", "-c", "exec 2>&1\n"+strings.Join(blocks, ""))
	t.Log(out)
	return out
}

// newest chooses among the reports of holdfast recover as the manual says.
func newest(t *testing.T, reports string) (ordinal, cluster string) {
	best := ""
	for _, found := range regexp.MustCompile(`(?s)Node holdfast-(\d) of cluster (\S+).*?term (\d+), index (\d+)`).FindAllStringSubmatch(reports, -1) {
		if position := fmt.Sprintf("%20s%20s", found[3], found[4]); position > best {
			best, ordinal, cluster = position, found[1], found[2]
		}
	}
	if best == "" {
		t.Fatal("no volume has a report")
	}
	return ordinal, cluster
}
