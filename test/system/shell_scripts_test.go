//go:build long

package system

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// localCluster runs scripts/cluster in a directory and on ports of its own.
type localCluster struct {
	t      *testing.T
	dir    string
	base   int
	inside []string // a command that runs the script given behind it, or nothing
	env    []string // more variables for the script

	freeBase func() // lets go of the port of the agent
}

func clusterScript() string { return filepath.Join(harness.Root(), "scripts", "cluster") }

// newLocalCluster gets its ports from a cluster of the harness, which it never starts.
func newLocalCluster(t *testing.T) *localCluster {
	t.Helper()
	reserved, err := harness.New(harness.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	s := &localCluster{t: t, dir: t.TempDir(), base: reserved.Base}
	s.freeBase = reserved.Close
	t.Cleanup(func() {
		s.run("down")
		reserved.Close()
	})
	return s
}

// run returns what the script prints, and its exit status.
func (s *localCluster) run(args ...string) (string, int) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	line := slices.Concat(s.inside, []string{clusterScript()}, args)
	command := exec.CommandContext(ctx, line[0], line[1:]...)
	command.Env = append(os.Environ(), fmt.Sprint("HOLDFAST_BASE=", s.base), "HOLDFAST_DIR="+s.dir, "HOLDFAST_BIN="+suite.Binary)
	command.Env = append(command.Env, s.env...)
	out, err := command.CombinedOutput()
	if err != nil && command.ProcessState == nil {
		s.t.Fatal(err)
	}
	return strings.TrimSpace(string(out)), command.ProcessState.ExitCode()
}

// must runs a command that has to succeed.
func (s *localCluster) must(args ...string) string {
	s.t.Helper()
	out, status := s.run(args...)
	if status != 0 {
		s.t.Fatalf("scripts/cluster %s: status %d: %s", strings.Join(args, " "), status, out)
	}
	return out
}

// up starts the cluster, and checks what the script says.
func (s *localCluster) up(sentences ...string) {
	s.t.Helper()
	out := s.must("up")
	for _, sentence := range sentences {
		if !strings.Contains(out, sentence) {
			s.t.Errorf("up does not say %q:\n%s", sentence, out)
		}
	}
}

// refused runs a command that has to fail with this message.
func (s *localCluster) refused(sentence string, args ...string) {
	s.t.Helper()
	if out, status := s.run(args...); status == 0 || !strings.Contains(out, sentence) {
		s.t.Errorf("scripts/cluster %s: status %d: %q, want %q", strings.Join(args, " "), status, out, sentence)
	}
}

// settled waits until the commands leader and status name the same node, and two others follow. An election can come between
// them. It returns that node and the lines of the status.
func (s *localCluster) settled() (leader string, status []string) {
	s.t.Helper()
	wait.For(s.t, func() error {
		leader = s.must("leader")
		text := s.must("status")
		status = strings.Split(text, "\n")
		leads := regexp.MustCompile(`(?m)^n` + leader + ` +\d+ +leader `).MatchString(text)
		if len(status) != 4 || !leads || strings.Count(text, "follower") != 2 {
			return fmt.Errorf("node %s leads, but the status is %q", leader, status)
		}
		return nil
	})
	return leader, status
}

func (s *localCluster) pid(i string) int {
	s.t.Helper()
	pid, err := strconv.Atoi(s.must("pid", i))
	if err != nil {
		s.t.Fatal(err)
	}
	return pid
}

func (s *localCluster) agentPID() int {
	s.t.Helper()
	text, _ := os.ReadFile(filepath.Join(s.dir, "agent.pid"))
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		s.t.Fatal(err)
	}
	return pid
}

// at sends a Redis command to node i and returns the reply.
func (s *localCluster) at(i string, args ...string) any {
	s.t.Helper()
	number, _ := strconv.Atoi(i)
	c, err := harness.Dial(fmt.Sprintf("127.0.0.1:%d", s.base+number))
	if err != nil {
		s.t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(20 * time.Second))
	return suite.Do(s.t, c, args...)
}

// others returns the nodes except i.
func others(i string) []string {
	switch i {
	case "1":
		return []string{"2", "3"}
	case "2":
		return []string{"1", "3"}
	}
	return []string{"1", "2"}
}

// state returns the state of a process as ps shows it, or "" if there is none. A process that has
// ended is a zombie ("Z") until its parent asks for its exit status.
func state(pid int) string {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return ""
	}
	_, after, _ := strings.Cut(string(stat), ") ")
	return after[:1]
}

func alive(pid int) bool { return state(pid) != "" && state(pid) != "Z" }

// likeMac returns a command that runs another one without what macOS and FreeBSD lack: /proc,
// setsid, timeout and all programs but those listed here. What it cannot show is that their
// versions of these programs take the same options. In particular ps is that of Linux: it
// runs in a mount namespace where /proc is not covered, and with C.UTF-8 for en_US.UTF-8, which Linux may lack.
func likeMac(t *testing.T) []string {
	t.Helper()
	need.Success(t, "unshare", "-rm", "true")
	bin, empty := t.TempDir(), t.TempDir()
	for _, name := range []string{"bash", "cat", "dirname", "mkdir", "sed", "sleep", "tail"} {
		path, err := exec.LookPath(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(path, filepath.Join(bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	ps := fmt.Sprintf("#!/bin/sh\nLC_ALL=C${LC_ALL#en_US} PATH='%s' exec unshare -m sh -c 'umount /proc && exec ps \"$@\"' ps \"$@\"\n", os.Getenv("PATH"))
	if err := os.WriteFile(filepath.Join(bin, "ps"), []byte(ps), 0o700); err != nil {
		t.Fatal(err)
	}
	return []string{"unshare", "-rm", "sh", "-c", `mount --bind "$1" /proc && PATH=$0 && shift && exec "$@"`, bin, empty}
}

func TestScriptsCluster(t *testing.T) {
	t.Parallel()
	s := newLocalCluster(t)
	s.inside = likeMac(t)
	s.dir = filepath.Join(s.dir, "café") // which ps escapes in an ASCII locale
	s.refused("no node runs", "wait")
	s.up("the cluster works", "redis-cli is missing", fmt.Sprint("redis-cli -p ", s.base+1), "scripts/cluster kill 1")
	s.up("the cluster works") // nothing to start
	if keys := s.at("1", "DBSIZE"); keys != int64(0) {
		t.Errorf("up has left %v keys", keys)
	}
	s.refused("runs already", "start", "1")
	s.refused("want a node", "kill", "4")

	leader, status := s.settled()
	for i, line := range status[1:] {
		if words := strings.Fields(line); words[0] != fmt.Sprint("n", i+1) || words[1] != fmt.Sprint(s.pid(fmt.Sprint(i+1))) {
			t.Errorf("status of node %d: %q", i+1, line)
		}
	}

	s.at(leader, "SET", "session", "v", "EX", "100")
	killed := s.pid(leader)
	s.must("kill", leader)
	if alive(killed) {
		t.Errorf("kill left process %d", killed)
	}
	s.refused("does not run", "pid", leader)
	s.refused("does not run", "kill", leader)
	if status := s.must("status"); !strings.Contains(status, "down") {
		t.Errorf("status after kill: %q", status)
	}
	next := s.must("leader")
	if next == leader {
		t.Errorf("node %s leads after it was killed", leader)
	}
	for _, i := range others(leader) {
		if got := s.at(i, "GET", "session"); got != "v" {
			t.Errorf("GET at node %s: %v", i, got)
		}
	}
	s.must("start", leader)
	s.must("wait")
	if got := s.at(leader, "GET", "session"); got != "v" {
		t.Errorf("GET at node %s after its return: %v", leader, got)
	}

	s.must("pause", next)
	if got := state(s.pid(next)); got != "T" {
		t.Errorf("pause left a process in state %q", got)
	}
	if status := s.must("status"); !strings.Contains(status, "no answer") {
		t.Errorf("status after pause: %q", status)
	}
	if third := s.must("leader"); third == next {
		t.Errorf("node %s leads while it is paused", next)
	}
	s.must("resume", next)
	s.must("wait")

	stopped := s.pid(next)
	s.must("stop", next)
	if alive(stopped) {
		t.Errorf("stop left process %d", stopped)
	}
	s.must("pause", others(next)[0]) // down ends paused nodes too
	pids := []int{s.pid(others(next)[0]), s.pid(others(next)[1])}
	s.must("down")
	for _, pid := range pids {
		if alive(pid) {
			t.Errorf("down left process %d", pid)
		}
	}
	s.must("down") // nothing to do
}

// An agent serves on the port below those of the nodes, also if they need a password. The end of a node does not
// disturb it.
func TestScriptsClusterAgent(t *testing.T) {
	t.Parallel()
	s := newLocalCluster(t)
	s.env = []string{"HOLDFAST_REQUIREPASS=secret"}
	s.must("up")
	s.freeBase()
	if out := s.must("agent"); !strings.Contains(out, fmt.Sprint("redis-cli -p ", s.base)) {
		t.Errorf("agent: %q", out)
	}
	s.refused("runs already", "agent")
	s.at("0", "SET", "session", "v")
	for _, i := range []string{"1", "2", "3"} {
		s.must("kill", i)
		if got := s.at("0", "GET", "session"); got != "v" {
			t.Errorf("GET after the end of node %s: %v", i, got)
		}
		s.must("up")
	}
	agent := s.agentPID()
	s.must("down")
	if alive(agent) { // another test may have a server on its port by now
		t.Error("down left the agent")
	}
}

// The nodes may be of a release that lacks "holdfast local", and the directory may be spelled in any way.
func TestScriptsClusterOfEarlierRelease(t *testing.T) {
	t.Parallel()
	release := suite.Release(t, harness.Format4Release)
	need.Success(t, "make", "-C", harness.Root(), "-s", "build") // which would count towards the script's deadline
	s := newLocalCluster(t)
	s.env = []string{"HOLDFAST_BIN=" + release, "HOLDFAST_DIR=" + s.dir + "/./"}
	s.up("the cluster works")
	s.env = nil
	if line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", s.pid("1"))); !strings.HasPrefix(string(line), release) {
		t.Errorf("node 1 runs %q, %v", line, err)
	}
	s.must("pause", "1")
	s.must("stop", "1")
	if out, status := s.run("nonsense"); status != 2 {
		t.Errorf("an unknown command: status %d: %s", status, out)
	}
}

// The nodes outlive Ctrl-C and the end of the terminal that they were started from.
func TestScriptsClusterOutlivesTerminal(t *testing.T) {
	t.Parallel()
	need.Success(t, "script", "-qec", "true", "/dev/null")
	s := newLocalCluster(t)
	s.inside = []string{"sh", "-c", `script -qec "$0 $1 && kill -INT 0" /dev/null`}
	if out, _ := s.run("up"); !strings.Contains(out, "three nodes serve") {
		t.Fatalf("up on a terminal: %q", out)
	}
	s.inside = nil
	time.Sleep(200 * time.Millisecond) // a node that got a signal would stop now
	if status := s.must("status"); strings.Contains(status, "down") {
		t.Errorf("status after the end of the terminal: %q", status)
	}
}

// A password in the environment is that of the nodes, and the directory remembers it.
func TestScriptsClusterWithPassword(t *testing.T) {
	t.Parallel()
	s := newLocalCluster(t)
	s.env = []string{"HOLDFAST_REQUIREPASS=" + strings.Repeat(`lông: "%s\n`, 20), "LC_ALL=C.UTF-8"}
	s.up("the cluster works")
	leader, _ := s.settled()
	s.env = nil
	s.up("the cluster works")
	s.must("kill", leader)
}

// macOS has bash 3.2, and this machine a later one. So this looks for what came later.
func TestScriptsClusterKeepsToOldBash(t *testing.T) {
	text, err := os.ReadFile(clusterScript())
	if err != nil {
		t.Fatal(err)
	}
	newer := regexp.MustCompile(`\b(mapfile|readarray|coproc|globstar|lastpipe|BASHPID|EPOCH\w+|SRANDOM)\b` + // names
		`|\b(declare|local|typeset) -\w*[Agln]|\bwait -\w*[npf]|\bread [^|;]*-(t *\d*\.|[iN])|\[\[ -[vR] |%\([^)]*\)T` + // options
		`|&>>|\|&|;;?&|\{\w+\}[<>]|\{\d+\.\.\d+\.\.` + // operators
		`|\$\{\w+(\[[^]]*\])?([,^]|@[A-Za-z]|:[^}]*: *-)|\w+\[-\d`) // expansions
	for i, line := range strings.Split(string(text), "\n") {
		if found := newer.FindString(line); found != "" {
			t.Errorf("line %d: bash 3.2 has no %q", i+1, found)
		}
	}
}

// The script leaves a process alone that has got the pid of an ended node.
func TestScriptsClusterLeavesOthersAlone(t *testing.T) {
	t.Parallel()
	need.Success(t, "test", "-e", "/proc/self/stat")
	s := newLocalCluster(t)
	stranger := exec.Command("sleep", "600")
	if err := stranger.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		stranger.Process.Kill()
		stranger.Wait()
	}()
	pid := stranger.Process.Pid
	for _, stale := range []string{fmt.Sprint(pid, " 1"), fmt.Sprint(pid), "-1", "nonsense", ""} {
		if err := os.WriteFile(filepath.Join(s.dir, "n1.pid"), []byte(stale+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, command := range []string{"stop", "kill", "pause", "resume", "pid"} {
			s.refused("does not run", command, "1")
		}
		if status := s.must("status"); !strings.Contains(status, "down") {
			t.Errorf("status with pid file %q: %q", stale, status)
		}
		s.must("down")
	}
	if got := state(pid); got != "S" {
		t.Errorf("the stranger is in state %q, want S", got)
	}
	s.must("up") // a stale pid file does not prevent it
	if s.pid("1") == pid {
		t.Error("node 1 is the stranger")
	}
}

func drillScript() string { return filepath.Join(harness.Root(), "scripts", "drill") }

// buildDrill lets the script compile its program, which takes minutes with an empty build cache
// and so must not count towards the deadline of a drill.
var buildDrill = sync.OnceValues(func() ([]byte, error) {
	command := exec.Command(drillScript(), "--help")
	command.Env = append(os.Environ(), "HOLDFAST_BIN="+suite.Binary)
	return command.CombinedOutput()
})

// drill runs scripts/drill with few sessions, and returns what it prints, and its exit status.
func drill(t *testing.T, flags string, args ...string) (string, int) {
	t.Helper()
	if out, err := buildDrill(); err != nil {
		t.Fatalf("build the drill: %v\n%s", err, out)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, drillScript(), append([]string{"--sessions", "1000"}, args...)...)
	command.Env = append(os.Environ(), "HOLDFAST_BIN="+suite.Binary, "HOLDFAST_FLAGS="+flags, "TMPDIR="+t.TempDir())
	out, err := command.CombinedOutput()
	if err != nil && command.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), command.ProcessState.ExitCode()
}

// The drill passes if the cluster keeps its guarantees. It fails if nodes give up commands before a
// silent leader is replaced.
func TestScriptsDrill(t *testing.T) {
	t.Parallel()
	need.Success(t, "unshare", "-rn", "true")
	page := filepath.Join(t.TempDir(), "drill.html")
	out, status := drill(t, "", "--rounds", "1", "--clients", "4", "--kinds", "kill-leader,stop-follower,cut-leader", "--report", page)
	if status != 0 {
		t.Errorf("status %d", status)
	}
	for _, row := range []string{"kill-leader +1", "stop-follower +1", "cut-leader +1", "restart +2", "rejoin +1",
		"the final state is equal on all nodes",
		"drill: about 10 s, at most 81 s", "PASS. No errors at surviving nodes"} {
		if !regexp.MustCompile(`(?m)^\s*` + row + `\b`).MatchString(out) {
			t.Errorf("no row %q in:\n%s", row, out)
		}
	}
	if text, err := os.ReadFile(page); err != nil || !strings.Contains(string(text), "PASSED") || strings.Count(string(text), `class="band cut leader"`) != 4 {
		t.Errorf("the report: %v:\n%s", err, text) // each panel of the run and of the close-up has the cut
	}
	// On a busy machine, storing sessions would exceed this timeout before the drill begins.
	out, status = drill(t, "--commit-timeout 100ms", "--sessions", "0", "--rounds", "1", "--clients", "4", "--kinds", "pause-leader", "--report", page)
	if status != 1 || !strings.Contains(out, "errors at surviving nodes") || !strings.Contains(out, "the outcome was not known in time") || !strings.Contains(out, "FAIL. A guarantee was broken") {
		t.Errorf("a drill of nodes with a short timeout: status %d:\n%s", status, out)
	}
	if text, err := os.ReadFile(page); err != nil || !strings.Contains(string(text), "FAILED") {
		t.Errorf("the report of nodes with a short timeout: %v:\n%s", err, text)
	}
	if out, status = drill(t, "", "--kinds", "nonsense"); status != 2 {
		t.Errorf("a drill without sense: status %d:\n%s", status, out)
	}
	if out, status = drill(t, "", "--rounds", "100", "--kinds", "nothing", "--limit", "1500ms"); status != 0 || !strings.Contains(out, "ended by its limit of time") {
		t.Errorf("a drill with a limit: status %d:\n%s", status, out)
	}
}

// The drill compares three stores under the same fault, and prints figures for each.
func TestScriptsDrillPeers(t *testing.T) {
	t.Parallel()
	need.Programs(t, "redis-server", "etcd")
	page := filepath.Join(t.TempDir(), "peers.html")
	out, status := drill(t, "", "--peers", "--rounds", "1", "--clients", "2", "--kinds", "kill-leader", "--report", page)
	if status != 0 || !strings.Contains(out, "PASS. Holdfast kept every guarantee") {
		t.Errorf("status %d:\n%s", status, out)
	}
	for _, crowd := range []string{"Holdfast, clients of surviving nodes", "Holdfast, clients of the broken node", "Redis with Sentinel, all clients",
		"etcd, clients of surviving members", "etcd, clients of the broken member"} {
		if !regexp.MustCompile(`(?m)^` + crowd + ` +1( +[1-9]\d*\.\d){3}( +\d+){4}$`).MatchString(out) {
			t.Errorf("no figures of %s in:\n%s", crowd, out)
		}
	}
	// The sentinels do nothing in the first second after the fault.
	if found := regexp.MustCompile(`(?m)^Redis with Sentinel, all clients +1 +(\d+)`).FindStringSubmatch(out); found == nil || len(found[1]) < 4 {
		t.Errorf("the primary of Redis was not broken:\n%s", out)
	}
	if text, err := os.ReadFile(page); err != nil || strings.Count(string(text), "<td>etcd, clients of surviving members</td>") != 1 {
		t.Errorf("the report: %v:\n%s", err, text)
	}
}
