package setup

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

func TestMain(m *testing.M) { suite.Main(m) }

// site is a network without a way out. It has the operator's machine, and the hosts h1 to h200.
type site struct {
	*testing.T
	dir string // the operator's working directory, which is /mnt in the site
	pid int
}

func newSite(t *testing.T) *site {
	t.Parallel()
	err := exec.Command("unshare", "-nmpf", "--mount-proc", "ip", "link", "add", "type", "veth").Run()
	if err != nil && !need.IsLong {
		t.Skip("hosts need root and iproute2, which make test does not:", err)
	}
	need.Met(t, "namespaces", err)
	need.Programs(t, "redis-cli", "nsenter", "setpriv")
	s := &site{T: t, dir: t.TempDir()}
	s.must(os.Chmod(s.dir, 0o755))
	s.provide("holdfast", suite.Binary)
	for _, name := range []string{"ssh", "scp", "sudo", "systemctl"} {
		s.provide(name, "testdata/"+name+".sh")
	}
	first := exec.Command("unshare", "-nmpf", "--kill-child", "--mount-proc", "sh", "testdata/site.sh", s.dir)
	first.Stderr = os.Stderr
	input, err := first.StdinPipe()
	s.must(err)
	output, err := first.StdoutPipe()
	s.must(err)
	s.must(first.Start())
	t.Cleanup(func() {
		input.Close()
		first.Wait()
	})
	_, err = bufio.NewReader(output).ReadString('\n')
	s.must(err)
	s.pid = first.Process.Pid
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// provide puts a program into the PATH of all machines.
func (s *site) provide(name, program string) {
	s.must(exec.Command("install", "-D", program, s.path("bin/"+name)).Run())
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// read returns "" for a missing file.
func (s *site) read(name string) string {
	data, _ := os.ReadFile(s.path(name))
	return string(data)
}

func (s *site) write(name, content string) {
	s.must(os.WriteFile(s.path(name), []byte(content), 0o644))
}

// etc returns the path of a host's installed file.
func etc(host, name string) string { return "hosts/" + host + "/etc/holdfast/" + name }

// try runs a script on the operator's machine.
func (s *site) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(s.Context(), wait.Timeout)
	defer cancel()
	command := exec.CommandContext(ctx, "nsenter", "-t", fmt.Sprint(s.pid), "-n", "-m", fmt.Sprintf("--pid=/proc/%d/ns/pid_for_children", s.pid),
		"sh", "-ec", "cd /mnt; "+script)
	command.Env = []string{"PATH=/mnt/bin:" + os.Getenv("PATH")}
	command.WaitDelay = time.Minute
	said, err := command.CombinedOutput()
	return string(said), err
}

func (s *site) expect(script string, want ...string) (string, error) {
	said, err := s.try(script)
	for _, text := range want {
		if err == nil && !strings.Contains(said, text) {
			err = fmt.Errorf("want %q", text)
		}
	}
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, said)
	}
	return said, err
}

func (s *site) run(script string, want ...string) string {
	s.Helper()
	said, err := s.expect(script, want...)
	s.must(err)
	return said
}

func (s *site) await(script string, want ...string) {
	s.Helper()
	wait.For(s, func() error {
		_, err := s.expect(script, want...)
		return err
	})
}

// install returns the script that installs a folder on a host.
func install(folder, host string) string {
	return fmt.Sprintf("scp -r %s %s:; ssh %[2]s sh %s/install.sh", folder, host, filepath.Base(folder))
}

// steps returns the commands that init has printed, for one application host. It leaves out those that only look at the cluster.
func steps(report, appHost string) (commands []string) {
	for line := range strings.Lines(report) {
		command, isCommand := strings.CutPrefix(line, "    ")
		if isCommand && !strings.HasPrefix(command, "holdfast status") && !strings.HasPrefix(command, "holdfast drill") {
			commands = append(commands, strings.ReplaceAll(strings.TrimSpace(command), " HOST", " "+appHost))
		}
	}
	return commands
}

// follow runs init and the steps that it prints.
func (s *site) follow(flags, appHost string) string {
	s.Helper()
	report := s.run("holdfast init " + flags)
	s.Logf("holdfast init %s\n%s", flags, report)
	s.run(strings.Join(steps(report, appHost), "\n"))
	return report
}

// state lists a host's installed files so that any replacement shows.
func (s *site) state(host string) string {
	return s.run("find " + etc(host, "") + " -type f ! -path '*/.staging/*' -printf '%p %i %T@\n' | sort")
}

// wantRefusal also checks that nothing has changed on the host.
func (s *site) wantRefusal(folder, host, want string, accounts ...string) {
	s.Helper()
	before := s.state(host)
	said, err := s.try(install(folder, host) + " " + strings.Join(accounts, " "))
	if err == nil || !strings.Contains(said, want) || s.state(host) != before {
		s.Fatalf("%s on %s: want %q and no change, got %v:\n%s", folder, host, want, err, said)
	}
}

const (
	checkNode  = " holdfast check --config /etc/holdfast/holdfast.conf"
	checkAgent = " holdfast check --config /etc/holdfast/agent.env"
)

// startByHand starts a single node that init has not made, whose data is not in the usual place.
func (s *site) startByHand(host string) {
	s.run("ssh " + host + " install -d -o holdfast /var/lib/ssd")
	s.write(etc(host, "holdfast.conf"), "id "+host+"\ndir /var/lib/ssd/data\nsecret-file /etc/holdfast/cluster.secret\n")
	s.write(etc(host, "cluster.secret"), "the-secret-of-a-cluster-made-by-hand\n")
	s.run("ssh "+host+" 'systemctl start holdfast; redis-cli SET owner hand; systemctl stop holdfast'", "OK")
}
