//go:build long

package kubernetes

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"holdfast/test/kit/need"
)

// assignedID is the first of a range of ids that OpenShift might give a namespace.
const assignedID = 1000680000

// constraint has the fields in which OpenShift's default SecurityContextConstraints differ for our containers. See
// bindata/bootkube/scc-manifests in openshift/cluster-kube-apiserver-operator.
type constraint struct {
	runAsUser  string
	hasSeccomp bool // it allows the profile RuntimeDefault and makes it the pod's default; the others allow no profile
}

var constraints = map[string]constraint{
	"anyuid":        {"RunAsAny", false},
	"nonroot":       {"MustRunAsNonRoot", false},
	"nonroot-v2":    {"MustRunAsNonRoot", true},
	"restricted":    {"MustRunAsRange", false},
	"restricted-v2": {"MustRunAsRange", true},
}

// admit returns what becomes of a container of a non-root image, given the security contexts of its pod and of itself: "refused",
// "does not start", or the Pod Security level that its user and seccomp profile meet after the constraint has added its defaults.
// It follows sccmatching/provider.go in openshift/apiserver-library-go, and kubelet's verifyRunAsNonRoot.
func (c constraint) admit(pod, container object) string {
	effective := object{}
	if c.hasSeccomp {
		effective["seccompProfile"] = runtimeDefault
	}
	if c.runAsUser == "MustRunAsRange" {
		effective["runAsUser"] = assignedID
	}
	maps.Copy(effective, pod)
	maps.Copy(effective, container)
	uid, hasUID := effective["runAsUser"].(int)
	isRoot := hasUID && uid == 0
	nonRoot, isSet := effective["runAsNonRoot"].(bool)
	if !isSet {
		nonRoot = uid > 0 || !hasUID && c.runAsUser == "MustRunAsNonRoot"
	}
	switch {
	case effective["seccompProfile"] != nil && !c.hasSeccomp,
		c.runAsUser == "MustRunAsRange" && uid != assignedID,
		c.runAsUser == "MustRunAsNonRoot" && (isRoot || !nonRoot):
		return "refused"
	case nonRoot && isRoot:
		return "does not start"
	case nonRoot && c.hasSeccomp:
		return "restricted"
	}
	return "baseline"
}

var runtimeDefault = object{"type": "RuntimeDefault"}

// sidecarOnOpenShift returns the sidecar that the notes print in a cluster with OpenShift's API. Only "helm template" can pretend
// to have an API, and it omits the notes, so a copy of the chart renders them as a manifest.
func sidecarOnOpenShift(t *testing.T, values string) any {
	need.Programs(t, helm)
	dir := t.TempDir()
	run(t, "cp", "-RL", chart+"/.", dir)
	write(t, dir+"/templates/sidecar.yaml", "spec:\n"+`  initContainers:{{ include "holdfast/templates/NOTES.txt" . | splitList "  initContainers:" | last }}`)
	var pod object
	out := run(t, helm, "template", "db", dir, "--api-versions=security.openshift.io/v1", "--show-only=templates/sidecar.yaml", values)
	if err := yaml.Unmarshal([]byte(out), &pod); err != nil {
		t.Fatal(err)
	}
	return containers(findPodSpecs(pod)[0])[0]
}

// A constraint admits a pod only with all its containers, so the sidecar has to fare as the application's own container does.
// That also holds with openShift=false, which keeps the uid of the nodes' volumes.
func TestSidecarKeepsAdmission(t *testing.T) {
	for source, sidecar := range map[string]any{
		"openShift=true":       containers(podSpecs(t, "--set=openShift=true")[1])[0],
		"API, openShift=auto":  sidecarOnOpenShift(t, "--set=openShift=auto"),
		"API, openShift=false": sidecarOnOpenShift(t, "--set=openShift=false"),
	} {
		context := field(sidecar, "securityContext").(object)
		for name, c := range constraints {
			for _, pod := range []object{
				{}, {"runAsUser": 0}, {"runAsUser": 33}, {"runAsUser": assignedID},
				{"runAsNonRoot": true}, {"runAsNonRoot": true, "seccompProfile": runtimeDefault},
			} {
				if got, want := c.admit(pod, context), c.admit(pod, nil); got != want {
					t.Errorf("%s, %s, pod with %v: got %q, want %q as without the sidecar", source, name, pod, got, want)
				}
			}
		}
	}
}

// Every service account may use restricted-v2, which gives the nodes the fsGroup that they need for their volume and Secrets.
// anyuid gives none and takes priority where it is granted, as it is to an administrator who creates the recovery pod. So it has to refuse them.
func TestNodesGetRestrictedV2(t *testing.T) {
	nodes := podSpecs(t, "--set=openShift=true")[0]
	pod, container := nodes["securityContext"].(object), field(containers(nodes)[0], "securityContext").(object)
	for name, want := range map[string]string{"restricted-v2": "restricted", "anyuid": "refused"} {
		if got := constraints[name].admit(pod, container); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

// openShiftStandIns make Helm find OpenShift's API, and make the namespace demand requests and memory limits.
const openShiftStandIns = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: securitycontextconstraints.security.openshift.io}
spec:
  group: security.openshift.io
  scope: Cluster
  names: {plural: securitycontextconstraints, kind: SecurityContextConstraints}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: quota}
spec:
  hard: {requests.cpu: "2", requests.memory: 8Gi, limits.memory: 8Gi}`

// Nodes, their hook, the sidecar and the manual's recovery pod work under a uid that the image does not know, with gid 0.
// No OpenShift runs: the test itself adds the ids that its admission would add.
func TestAssignedIDs(t *testing.T) {
	inKubernetes(t, func(dir string) {
		r := release{t, "holdfast"}
		apply(t, openShiftStandIns)
		awaitSuccess(t, "kubectl", "get", "securitycontextconstraints")
		createLocalVolumes(t, 3)
		createTLSSecret(r, dir)
		run(t, helm, "install", r.name, chart, "--set=replicas=0,storage.className=local,tls.secret=tls")
		ids := fmt.Sprintf("runAsUser: %d, fsGroup: %[1]d", assignedID)
		run(t, "kubectl", "patch", "statefulset", r.name, "--patch=spec: {replicas: 3, template: {spec: {securityContext: {"+ids+"}}}}")
		r.awaitPods(3)
		r.checkStatus()
		apply(t, strings.Replace(r.appManifest("app"), "securityContext: {", "securityContext: {"+ids+", ", 1))
		app := r.awaitApp("app")
		awaitReply(t, app, "OK", "SET", "k", "v")
		if count := processesOf(assignedID, "holdfast"); count < 4 {
			t.Errorf("%d processes have the assigned uid and gid 0, want three nodes and an agent", count)
		}

		r.deletePods(r.name + "-1")
		r.awaitPods(3)
		if r.hookGaveUp(1) {
			t.Error("the hook has failed")
		}

		steps := commandsOf(t, "Recovery")
		if reports := shell(t, steps[0], steps[1], "recover 0"); !strings.Contains(reports, "last entry  ") {
			t.Error("the recovery pod has not read the volume")
		}
		run(t, "kubectl", "scale", "statefulset", r.name, "--replicas=3")
		r.awaitPods(3)
		awaitReply(t, app, "v", "GET", "k")
	})
}

// createLocalVolumes creates volumes of the class "local". Like a new cloud disk, each is writable only by root until kubelet
// applies a pod's fsGroup.
func createLocalVolumes(t *testing.T, count int) {
	for i := range count {
		path := fmt.Sprint("/var/lib/local/", i)
		run(t, "install", "--directory", "--mode=755", path)
		apply(t, fmt.Sprintf(`
apiVersion: v1
kind: PersistentVolume
metadata: {name: local%d}
spec:
  storageClassName: local
  capacity: {storage: 8Gi}
  accessModes: [ReadWriteOnce]
  local: {path: %s}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}`, i, path))
	}
}

// processesOf counts the sandbox's processes of a program that run with a uid and gid 0.
func processesOf(uid uint32, program string) (count int) {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		name, _ := os.ReadFile(dir + "/comm")
		info, err := os.Stat(dir)
		if err != nil || string(name) != program+"\n" {
			continue
		}
		if owner := info.Sys().(*syscall.Stat_t); owner.Uid == uid && owner.Gid == 0 {
			count++
		}
	}
	return count
}
