//go:build long && linux

package release

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"holdfast/test/internal/host"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// machine is a container that systemd runs, on a private network.
type machine struct {
	*host.Host
	*pids
	t *testing.T
}

// pids are shared by the copies of a machine, because a reboot changes them.
type pids struct {
	boot int // of boot.sh
	init int // of systemd
}

func bootMachines(t *testing.T, count int, shared string) (machines []machine) {
	need.Root(t)
	need.Programs(t, "systemd-nspawn", "nsenter", "dpkg", "rpm", "redis-cli")
	network, err := host.NewNetwork(t.TempDir(), count, 32<<20, 1)
	noError(t, err)
	t.Cleanup(network.Close)
	for _, h := range network.Hosts {
		machines = append(machines, bootMachine(t, h, shared))
	}
	return machines
}

func bootMachine(t *testing.T, h *host.Host, shared string) machine {
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	noError(t, err)
	defer log.Close()
	cmd := exec.Command("bash", "testdata/boot.sh", dir, shared)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = filepath.Join(harness.Root(), "test", "release"), log, log, harness.EndWith(syscall.SIGKILL)
	noError(t, h.Enter(cmd.Start))
	m := machine{Host: h, pids: &pids{boot: cmd.Process.Pid}, t: t}
	t.Cleanup(func() {
		if t.Failed() {
			console, _ := os.ReadFile(log.Name())
			journal, _ := m.try("journalctl --no-pager --lines 60")
			t.Logf("%s:\n%s%s", h.Name, console, journal)
		}
		cmd.Process.Kill()
		cmd.Wait()
		groups, _ := os.ReadFile(filepath.Join(dir, "cgroups"))
		for group := range strings.Lines(string(groups)) {
			wait.For(t, func() error { return removeCgroup(strings.TrimSpace(group)) }) // its processes are still ending
		}
	})
	m.awaitBoot()
	return m
}

// awaitBoot waits until another systemd than m.init runs, and sets m.init to it.
func (m machine) awaitBoot() {
	previous := m.init
	wait.For(m.t, func() error {
		m.init = 0
		for pid := m.boot; pid != 0; pid = firstChild(pid) {
			if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)); string(name) == "systemd\n" && pid != previous {
				m.init = pid
				break
			}
		}
		_, err := m.try("systemctl is-active systemd-journald")
		return err
	})
}

// reboot restarts the machine and its enabled services.
func (m machine) reboot() {
	m.try("systemctl --no-block reboot") // the reboot may kill the command
	m.awaitBoot()
	m.run("systemctl start multi-user.target")
}

func firstChild(pid int) (child int) {
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	fmt.Sscan(string(children), &child)
	return child
}

func removeCgroup(root string) error {
	var groups []string
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			groups = append(groups, path)
		}
		return err
	})
	for _, group := range slices.Backward(groups) {
		err = os.Remove(group)
	}
	return err
}

// try runs a shell script in the container.
func (m machine) try(script string) (string, error) {
	if m.init == 0 {
		return "", fmt.Errorf("%s has not booted", m.Name)
	}
	return runIn("", nil, "nsenter", "--target", strconv.Itoa(m.init), "--all", "env", "--ignore-environment", "PATH=/usr/sbin:/usr/bin", "sh", "-ec", script)
}

func (m machine) run(script string, want ...string) string {
	m.t.Helper()
	out, err := m.try(script)
	noError(m.t, containsAll(out, err, want...))
	return out
}

func (m machine) await(script string, want ...string) {
	m.t.Helper()
	wait.For(m.t, func() error {
		out, err := m.try(script)
		return containsAll(out, err, want...)
	})
}

const (
	packagedStatus = "holdfast status --config /etc/holdfast/holdfast.conf"
	packagedClient = "redis-cli -e --no-auth-warning -a hush"
	agentClient    = "redis-cli -e -s /run/holdfast-agent/agent.sock"
	healthyThree   = "any 1 of the 3 voters can fail"
)

// testPackages checks docs/operate/deploy.md#the-services on three machines. shared has the directories old and new with two releases.
func testPackages(t *testing.T, shared string) {
	machines := bootMachines(t, 3, shared)
	first := machines[0]
	for _, m := range machines {
		m.run("dpkg --install /shared/old/*.deb")
		m.run("systemctl show holdfast -p ActiveState -p UnitFileState", "ActiveState=inactive", "UnitFileState=disabled")
		m.run("stat -c '%U:%G %a' /etc/holdfast/holdfast.conf", "root:holdfast 640")
		m.run("gzip --test /usr/share/man/man1/holdfast.1.gz; stat -c %a /usr/share/doc/holdfast/docs /usr/share/doc/holdfast/README.md", "755\n644")
		m.run("stat -c '%U:%G %a' /etc/holdfast/s3.env", "root:holdfast 640")
		m.run(`sed -i -e 's/^#id .*/id ` + m.Name + `/' -e 's/^#listen .*/listen :6379/' -e 's/^#join .*/join 10.0.0.1,10.0.0.2,10.0.0.3/' \
			-e 's/^#secret .*/secret 0123456789abcdefghijklmnopqrstuv/' -e 's/^#requirepass .*/requirepass hush/' /etc/holdfast/holdfast.conf`)
		m.run("echo AWS_ACCESS_KEY_ID=of-the-file >> /etc/holdfast/s3.env")
		m.run("systemctl enable --now holdfast; "+packagedClient+" INFO server", "holdfast_version:"+releaseVersion) // it listens, even without a quorum
		m.run("cat /proc/$(systemctl show --value -p MainPID holdfast)/environ", "AWS_ACCESS_KEY_ID=of-the-file")
	}
	first.await(packagedStatus, healthyThree)
	first.run(`printf 'HOLDFAST_NODES=10.0.0.2\nHOLDFAST_PASSWORD=hush\nHOLDFAST_LISTEN=127.0.0.1:6380\nHOLDFAST_UNIX_SOCKET=/run/holdfast-agent/agent.sock\n' \
		>> /etc/holdfast/agent.env; systemctl enable --now holdfast-agent; `+agentClient+" SET session ada EX 3600", "OK")
	for _, unit := range []string{"holdfast", "holdfast-agent"} {
		first.run("grep -E '^(NoNewPrivs|Seccomp|CapBnd):' /proc/$(systemctl show --value -p MainPID "+unit+")/status",
			"NoNewPrivs:\t1", "Seccomp:\t2", "CapBnd:\t0000000000000000")
		t.Log(first.run("systemd-analyze security --offline=yes --threshold=20 /usr/lib/systemd/system/" + unit + ".service > /tmp/report; tail -1 /tmp/report"))
		first.run("systemctl reload " + unit)
		first.await("journalctl -u "+unit, "SIGHUP")
	}

	for _, m := range machines {
		m.run("systemctl kill --signal KILL holdfast")
		first.run(agentClient+" GET session", "ada")
		m.await("systemctl show holdfast -p NRestarts -p ActiveState", "NRestarts=1", "ActiveState=active")
		m.await("holdfast health 127.0.0.1:8080; "+packagedStatus, healthyThree)
	}
	for _, m := range machines {
		m.run("dpkg --install /shared/new/*.deb; "+packagedClient+" INFO server; systemctl is-enabled holdfast", "holdfast_version:"+nextVersion)
		m.await("holdfast health 127.0.0.1:8080; "+packagedStatus, healthyThree)
		first.run(agentClient+" GET session", "ada")
	}
	first.run(agentClient+" INFO server", "holdfast_version:"+nextVersion)

	testWrongSettings(machines[1])
	testRemoval(machines[2])
}

func testWrongSettings(m machine) {
	const state = "systemctl show -p ActiveState -p NRestarts -p ExecMainStatus "
	m.run("systemctl start holdfast-agent || true")
	m.await(state+"holdfast-agent", "ActiveState=failed", "NRestarts=0", "ExecMainStatus=78")
	m.run("systemctl stop holdfast; cp /etc/holdfast/holdfast.conf /tmp/good")
	for edit, want := range map[string]string{"$a maxmemroy 1gb": "did you mean maxmemory", "/^secret /d": "Give all nodes the same secret"} {
		m.run("sed '" + edit + "' /tmp/good > /etc/holdfast/holdfast.conf; ! systemctl start holdfast")
		m.await(state+"holdfast; journalctl -u holdfast", "ActiveState=failed", "NRestarts=0", "ExecMainStatus=78", want)
	}
	// An address that the machine lacks might still come, so the node retries, up to a limit.
	m.run(`mkdir /etc/systemd/system/holdfast.service.d; printf '[Service]\nRestartSec=10ms\n' > /etc/systemd/system/holdfast.service.d/quick.conf
		sed 's/^listen .*/listen 10.0.0.99:6379/' /tmp/good > /etc/holdfast/holdfast.conf
		systemctl daemon-reload; systemctl reset-failed; ! systemctl start holdfast`)
	m.await(state+"holdfast; journalctl -u holdfast", "ActiveState=failed", "NRestarts=40", "cannot assign requested address")
	m.run("cat /tmp/good > /etc/holdfast/holdfast.conf; systemctl reset-failed; systemctl start holdfast")
	m.await(packagedStatus, healthyThree)
}

// testRemoval purges the .deb, and runs the .rpm on the data that it leaves.
func testRemoval(m machine) {
	const gone = "; test ! -e /usr/bin/holdfast; systemctl show holdfast -p ActiveState; cat /var/lib/holdfast/node.json"
	m.run("cp /etc/holdfast/holdfast.conf /tmp/good")
	identity := m.run("cat /var/lib/holdfast/node.json")
	m.run("dpkg --purge holdfast"+gone, "ActiveState=inactive", identity)

	const rpm = "rpm --dbpath /var/lib/rpm --nodeps " // its database knows none of Debian's packages
	m.run(rpm + "--install /shared/old/*.rpm; cat /tmp/good > /etc/holdfast/holdfast.conf; systemctl enable --now holdfast")
	m.await(packagedClient+" GET session", "ada")
	m.run(rpm+"--upgrade /shared/new/*.rpm; "+packagedClient+" INFO server; systemctl is-enabled holdfast", "holdfast_version:"+nextVersion)
	m.await(packagedClient+" GET session", "ada")
	m.run(rpm+"--erase holdfast"+gone, "ActiveState=inactive", identity)
}
