//go:build long

package kubernetes

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"holdfast/test/kit/need"
)

type object = map[string]any

// field returns the value at a path such as "resources.requests.cpu", or nil.
func field(value any, path string) any {
	for key := range strings.SplitSeq(path, ".") {
		parent, _ := value.(object)
		value = parent[key]
	}
	return value
}

// podSpecs returns the spec of every pod that the chart renders, whatever its kind and also in hooks, and the lines that its
// notes print for the application's pod.
func podSpecs(t *testing.T, args ...string) (specs []object) {
	t.Helper()
	need.Programs(t, helm)
	out := run(t, append([]string{"env", "KUBECONFIG=/dev/null", helm, "install", "db", chart, "--dry-run=client"}, args...)...)
	rendered, notes, _ := strings.Cut(out, "\nNOTES:\n")
	_, rendered, _ = strings.Cut(rendered, "\nHOOKS:\n")
	_, sidecar, _ := strings.Cut(notes, "  initContainers:")
	documents := strings.Replace(rendered, "MANIFEST:\n", "", 1) + "\n---\n  initContainers:" + sidecar
	decoder := yaml.NewDecoder(strings.NewReader(documents))
	for {
		var document any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		specs = append(specs, findPodSpecs(document)...)
	}
	if len(specs) < 2 {
		t.Fatalf("got %d pods, want at least the nodes' and the application's:\n%s", len(specs), out)
	}
	return specs
}

func findPodSpecs(value any) (specs []object) {
	parent, _ := value.(object)
	if len(containers(parent)) > 0 {
		return []object{parent}
	}
	for _, key := range slices.Sorted(maps.Keys(parent)) {
		specs = append(specs, findPodSpecs(parent[key])...)
	}
	return specs
}

func containers(spec object) []any {
	first, _ := spec["initContainers"].([]any)
	others, _ := spec["containers"].([]any)
	return slices.Concat(first, others)
}

// checkContainers compares fields of all containers with the text of their values.
func checkContainers(t *testing.T, specs []object, want map[string]string) {
	t.Helper()
	for _, spec := range specs {
		for _, container := range containers(spec) {
			for path, value := range want {
				if got := fmt.Sprint(field(container, path)); got != value {
					t.Errorf("%s: %s: got %s, want %s", field(container, "name"), path, got, value)
				}
			}
		}
	}
}

// One container without a request stops the autoscaler of its pod, and one without a memory limit fails a quota on limits.
// Nodes and agents also derive their memory budgets from that limit. A CPU limit would throttle them.
func TestEveryContainerHasResources(t *testing.T) {
	for _, values := range []string{"--set=replicas=3", everyOption} {
		specs := podSpecs(t, values)
		checkContainers(t, specs, map[string]string{"resources.limits.cpu": "<nil>"})
		for _, spec := range specs {
			for _, container := range containers(spec) {
				for _, path := range []string{"resources.requests.cpu", "resources.requests.memory", "resources.limits.memory"} {
					if field(container, path) == nil {
						t.Errorf("%s lacks %s", field(container, "name"), path)
					}
				}
			}
		}
	}
}

// unprivileged is what the Pod Security level "restricted" and all of OpenShift's constraints accept in a container.
var unprivileged = map[string]string{
	"securityContext.readOnlyRootFilesystem":   "true",
	"securityContext.allowPrivilegeEscalation": "false",
	"securityContext.capabilities":             "map[drop:[ALL]]",
	"securityContext.privileged":               "<nil>",
	"securityContext.seLinuxOptions":           "<nil>",
}

// The ids are absent on OpenShift. Everywhere else they are those that own the volumes of existing releases.
func TestEveryPodIsRestricted(t *testing.T) {
	for values, id := range map[string]string{
		"openShift=auto":  "65532",
		"openShift=null":  "65532", // as after --reuse-values from a chart without this value
		"openShift=false": "65532",
		"openShift=true":  "<nil>",
	} {
		t.Run(values, func(t *testing.T) {
			specs := podSpecs(t, everyOption, "--set=extraVolumes=null,"+values)
			checkContainers(t, specs, unprivileged)
			checkContainers(t, specs, map[string]string{"securityContext.runAsUser": id, "securityContext.runAsGroup": id})
			for _, spec := range specs {
				checkPod(t, spec, id)
			}
			if id == "<nil>" {
				specs = specs[:len(specs)-1] // OpenShift adds these two to the sidecar: see TestSidecarKeepsAdmission
			}
			checkContainers(t, specs, map[string]string{"securityContext.runAsNonRoot": "true", "securityContext.seccompProfile.type": "RuntimeDefault"})
		})
	}
}

// checkPod checks a pod's own fields. The sidecar's lines must leave the security context of the application's pod alone.
func checkPod(t *testing.T, spec object, id string) {
	t.Helper()
	want := map[string]string{"securityContext.fsGroup": id}
	if spec["containers"] == nil {
		want = map[string]string{"securityContext": "<nil>"}
	}
	for _, path := range []string{"hostNetwork", "hostPID", "hostIPC", "securityContext.runAsUser", "securityContext.seLinuxOptions"} {
		want[path] = "<nil>"
	}
	for path, value := range want {
		if got := fmt.Sprint(field(spec, path)); got != value {
			t.Errorf("%s: got %s, want %s", path, got, value)
		}
	}
	// Root owns the files of a Secret. A node reads them through its fsGroup, but the application's pod may have none.
	readable := 0o040
	if spec["containers"] == nil {
		readable = 0o004
	}
	volumes, _ := spec["volumes"].([]any)
	for _, volume := range volumes {
		if field(volume, "secret") == nil {
			t.Errorf("volume %v is no Secret: check that restricted-v2 allows its type", volume)
		}
		if mode, isSet := field(volume, "secret.defaultMode").(int); isSet && mode&readable == 0 {
			t.Errorf("volume %s has the mode %#o, which an arbitrary uid cannot read", field(volume, "name"), mode)
		}
	}
}

func TestChartDetectsOpenShift(t *testing.T) {
	need.Programs(t, helm)
	render := func(args ...string) string {
		return run(t, append([]string{helm, "template", "db", chart, "--set=existingSecret=s"}, args...)...)
	}
	for value, like := range map[string]string{"auto": "true", "null": "true", "true": "true", "false": "false"} {
		if render("--api-versions=security.openshift.io/v1", "--set=openShift="+value) != render("--set=openShift="+like) {
			t.Errorf("on OpenShift, openShift=%s differs from openShift=%s", value, like)
		}
	}
}
