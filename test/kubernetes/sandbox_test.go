//go:build long

package kubernetes

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// sandboxDir is set in the test's second process, which runs in namespaces and cgroups of its own.
const sandboxDir = "HOLDFAST_SANDBOX"

// The addresses exist only in the sandbox, which has no route out.
const (
	nodeIP = "10.88.0.1"
	apiIP  = "10.96.0.1"
)

// kubeletSysctls belong to the whole machine, and kubelet insists on these values. It gets private files in their place.
var kubeletSysctls = map[string]string{
	"vm/overcommit_memory": "1", "vm/panic_on_oom": "0", "kernel/panic": "10", "kernel/panic_on_oops": "1",
	"kernel/keys/root_maxkeys": "1000000", "kernel/keys/root_maxbytes": "25000000",
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
	return path
}

// hierarchies returns this process's cgroup in each v1 hierarchy, by the hierarchy's mount option.
func hierarchies(t *testing.T) map[string]string {
	cgroups := map[string]string{}
	for line := range strings.Lines(read(t, "/proc/self/cgroup")) {
		if fields := strings.SplitN(strings.TrimSpace(line), ":", 3); fields[1] != "" {
			cgroups[fields[1]] = filepath.Join("/sys/fs/cgroup", strings.TrimPrefix(fields[1], "name="), fields[2])
		}
	}
	return cgroups
}

// rerunInSandbox runs the test again in a sandbox that has dir to itself. Everything in there ends with that process.
func rerunInSandbox(t *testing.T, dir string) {
	before := map[string]string{}
	for name := range kubeletSysctls {
		before[name] = read(t, "/proc/sys", name)
	}
	var cgroups []string
	for controller, parent := range hierarchies(t) {
		child, err := os.MkdirTemp(parent, "holdfast-")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { await(t, func() error { return removeCgroup(child) }) })
		if controller == "cpuset" {
			write(t, child+"/cpuset.cpus", read(t, parent, "cpuset.cpus"))
			write(t, child+"/cpuset.mems", read(t, parent, "cpuset.mems"))
		}
		cgroups = append(cgroups, child)
	}
	// The cgroups come first, so that they are the roots of the cgroup namespace. A shell is process 1, to reap orphans.
	const enter = `for cgroup; do echo $$ > "$cgroup/cgroup.procs" || exit; done
		exec unshare --cgroup --mount --net --uts --ipc --pid --kill-child --mount-proc sh -c '"$0" $TEST_FLAGS; exit' "$0"`
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), "sh", append([]string{"-c", enter, program}, cgroups...)...)
	command.Env = []string{
		sandboxDir + "=" + dir, "HOME=" + dir, "XDG_CACHE_HOME=" + filepath.Dir(deps), "HELM_CACHE_HOME=" + dir, "KUBECONFIG=" + dir + "/kubeconfig",
		fmt.Sprintf("PATH=%[1]s/kubernetes/bin:%[1]s/containers/usr/bin:%[1]s/containers/usr/sbin:%[1]s/helm/bin:%[1]s/redis/bin:/usr/sbin:/usr/bin:/sbin:/bin", deps),
		fmt.Sprintf("TEST_FLAGS=-test.v -test.run=^%s$ -test.timeout=%s", t.Name(), flag.Lookup("test.timeout").Value),
	}
	command.Stdout, command.Stderr, command.SysProcAttr = os.Stdout, os.Stderr, harness.EndWith(syscall.SIGKILL)
	if err := command.Run(); err != nil {
		t.Errorf("%v; the logs are in %s/log", err, dir)
	}
	for name, want := range before {
		if got := read(t, "/proc/sys", name); got != want {
			t.Errorf("the machine's %s has changed from %q to %q", name, want, got)
		}
	}
}

func needSandbox(t *testing.T) {
	need.Root(t)
	need.Programs(t, "unshare", "mount", helm, deps+"/kubernetes/bin/kubelet", deps+"/containers/usr/lib/cni/bridge")
	if hierarchies(t)["memory"] == "" {
		t.Skip("this test needs a kernel with cgroup v1, which no script can install")
	}
}

func removeCgroup(root string) error {
	var dirs []string
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			dirs = append(dirs, path)
		}
		return err
	})
	for _, dir := range slices.Backward(dirs) {
		err = errors.Join(err, os.Remove(dir))
	}
	return err
}

// furnishSandbox gives the sandbox its own view of all that Kubernetes writes to, and a network.
func furnishSandbox(t *testing.T, dir string) {
	if os.Getppid() != 1 || run(t, "ip", "address", "show", "up") != "" {
		t.Fatalf("%s is set outside the sandbox", sandboxDir)
	}
	cgroups := hierarchies(t)
	run(t, "mount", "-t", "tmpfs", "tmpfs", "/run")
	run(t, "mount", "-t", "sysfs", "sysfs", "/sys")
	run(t, "mount", "-t", "tmpfs", "tmpfs", "/sys/fs/cgroup")
	for controller := range cgroups {
		name, named := strings.CutPrefix(controller, "name=")
		if named {
			controller = "none," + controller
		}
		run(t, "mount", "--mkdir", "-t", "cgroup", "-o", controller, "cgroup", "/sys/fs/cgroup/"+name)
	}
	for _, name := range []string{"lib", "log"} {
		run(t, "mkdir", dir+"/"+name)
		run(t, "mount", "--bind", dir+"/"+name, "/var/"+name)
	}
	for name, value := range kubeletSysctls {
		run(t, "mount", "--bind", write(t, "/run/sysctl/"+name, value+"\n"), "/proc/sys/"+name)
	}
	for _, line := range []string{
		"hostname node", "ip link set lo up", "ip address add " + apiIP + "/32 dev lo",
		"ip link add pods address 02:00:00:00:00:01 type bridge", "ip address add " + nodeIP + "/24 dev pods", "ip link set pods up",
	} {
		run(t, strings.Fields(line)...)
	}
}
