package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const (
	localPassword   = `local-pass"wörd`
	operatorsSecret = "of-production"
)

// operatorsVariables must reach no process of a local cluster.
var operatorsVariables = []string{
	"HOLDFAST_CONFIG", "HOLDFAST_AGENT_CONFIG", "HOLDFAST_USER", "HOLDFAST_PASSWORD", "HOLDFAST_PASSWORD_FILE", "HOLDFAST_TLS_CA",
	"HOLDFAST_SECRET", "HOLDFAST_BACKUP_TO", "AWS_SECRET_ACCESS_KEY", "REDISCLI_AUTH", "VAULT_TOKEN",
}

// localShell runs "holdfast local" in a working directory of its own.
type localShell struct {
	*testing.T
	dir    string
	binary string
}

func newLocalShell(t *testing.T) *localShell {
	need.Success(t, "test", "-e", "/proc/self/cwd")
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	s := &localShell{t, dir, suite.Binary}
	t.Cleanup(func() {
		for _, pid := range s.processes() {
			syscall.Kill(pid, syscall.SIGKILL)
		}
		wait.Until(t, "the processes to end", func() bool { return len(s.processes()) == 0 })
	})
	return s
}

// localBase returns a base inside a range of the harness, whose own base is taken by the reservation.
func localBase(t *testing.T) int {
	reserved, err := harness.New(harness.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(reserved.Close)
	return reserved.Base + 1
}

func baseVariable(base int) string { return fmt.Sprint("HOLDFAST_BASE=", base) }

// processes finds what the shell has started by the working directory, so it does not depend on pid files.
func (s *localShell) processes() (pids []int) {
	links, _ := filepath.Glob("/proc/[0-9]*/cwd")
	for _, link := range links {
		if dir, _ := os.Readlink(link); dir == s.dir {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(link)))
			pids = append(pids, pid)
		}
	}
	return pids
}

// run runs a line of the shell, in which $0 is the binary. It types the password for whoever asks.
func (s *localShell) run(line string, env ...string) (string, error) {
	cmd := exec.Command("sh", "-c", line, s.binary)
	cmd.Dir = s.dir
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOLDFAST_PATIENCE=" + wait.Timeout.String()}, env...)
	cmd.Stdin = strings.NewReader(localPassword + "\n")
	out, err := cmd.CombinedOutput()
	s.Logf("%q %s: %v\n%s", env, line, err, out)
	s.checkSecrets("the output", out, localPassword, operatorsSecret)
	return string(out), err
}

func (s *localShell) checkSecrets(where string, data []byte, secrets ...string) {
	for _, secret := range secrets {
		if unescaped, _, _ := strings.Cut(secret, `"`); strings.Contains(string(data), unescaped) {
			s.Errorf("%s has the secret %s", where, secret)
		}
	}
}

func (s *localShell) must(verb, want string, env ...string) string {
	s.Helper()
	out, err := s.run(`"$0" local `+verb, env...)
	if err != nil || !strings.Contains(out, want) {
		s.Fatalf("%s: %v, want success with %q", verb, err, want)
	}
	return out
}

// refused also checks that the same processes run afterwards.
func (s *localShell) refused(verb, want string, env ...string) {
	s.Helper()
	before := s.processes()
	if out, err := s.run(`"$0" local `+verb, env...); err == nil || !strings.Contains(out, want) {
		s.Fatalf("%s: %v, want a failure with %q", verb, err, want)
	}
	if after := s.processes(); !slices.Equal(before, after) {
		s.Fatalf("a failed %s changed the processes from %v to %v", verb, before, after)
	}
}

func (s *localShell) wantProcesses(count int) {
	s.Helper()
	// A thread of a process that has closed its ports may still be listed.
	wait.Until(s, fmt.Sprint(count, " processes to run"), func() bool { return len(s.processes()) == count })
}

// The hints work as printed, in a shell without the variables that up had.
func TestLocalHints(t *testing.T) {
	t.Parallel()
	need.Programs(t, "redis-cli")
	for _, password := range need.Cases(1, localPassword, "") {
		base := localBase(t)
		s := newLocalShell(t)
		s.binary = filepath.Join(s.dir, "the binary")
		if err := os.Symlink(suite.Binary, s.binary); err != nil {
			t.Fatal(err)
		}
		out := s.must("up", "try next:\n", baseVariable(base), "HOLDFAST_DIR=Zoë's data", "HOLDFAST_REQUIREPASS="+password)
		_, list, _ := strings.Cut(out, "try next:\n")
		hints := strings.Split(strings.TrimSpace(list), "\n")
		wants := []string{`OK\n$`, `^$`, `1\n$`, `n1 +- +down`, "the cluster works", "drill", "stopped node 3"}
		if len(hints) != len(wants) {
			t.Fatalf("got %d hints, want %d", len(hints), len(wants))
		}
		for i, hint := range hints {
			wait.For(t, func() error {
				_, err := suite.Fetch(regexp.MustCompile(`http://\S+`).FindString(out)+"/healthz", 200)
				return err
			})
			if wants[i] == "drill" {
				wait.For(t, func() error {
					_, err := s.run(`"$0" status `+regexp.MustCompile(`--nodes \S+`).FindString(out), "HOLDFAST_PASSWORD="+password)
					return err
				})
				hint = strings.Replace(hint, " drill ", " drill --help ", 1) // it has its own cluster, and its own tests
			}
			if said, err := s.run(hint); err != nil || !regexp.MustCompile(wants[i]).MatchString(said) {
				t.Fatalf("%s: %v, want %s", hint, err, wants[i])
			}
		}
		s.wantProcesses(0)
	}
}

func TestLocalFindsItsProcesses(t *testing.T) {
	t.Parallel()
	base, other := baseVariable(localBase(t)), baseVariable(localBase(t))
	s := newLocalShell(t)
	password := "HOLDFAST_REQUIREPASS=" + localPassword
	var both sync.WaitGroup
	for range 2 {
		both.Go(func() { s.run(`"$0" local up`, base, password) })
	}
	both.Wait()
	s.must("agent", "an agent serves")
	s.refused("leader", "WRONGPASS", "HOLDFAST_REQUIREPASS=wrong")

	s.must("down", "nothing runs in "+s.dir+"/copy", "HOLDFAST_DIR=copy")
	if _, err := s.run("mkdir copy && cp data/*.pid data/local-settings copy && echo damaged > data/local-settings"); err != nil {
		t.Fatal(err)
	}
	s.must("down", "nothing runs", "HOLDFAST_DIR=copy")
	s.wantProcesses(4)

	s.refused("up", "delete it", base)
	s.run("rm data/local-settings")
	s.checkWithoutRecord(other, password)
}

// checkWithoutRecord uses and stops a cluster with an agent whose directory is as release 0.3.0 leaves it.
func (s *localShell) checkWithoutRecord(otherBase, password string) {
	s.refused("leader", "NOAUTH")
	s.must("kill 1", "")
	s.refused("up", "local down", otherBase)
	s.must("up", "the cluster works", password)
	s.must("down", "stopped the agent\nstopped node 1\nstopped node 2\nstopped node 3\n", otherBase)
	s.wantProcesses(0)
}

// A stand-in for the binary reports its variable, which up shows as the last words of a node.
func TestLocalPassesKeysOnlyForS3(t *testing.T) {
	t.Parallel()
	env := []string{baseVariable(localBase(t)), "HOLDFAST_BIN=./stand-in", "AWS_ACCESS_KEY_ID=id"}
	s := newLocalShell(t)
	s.run(`printf '#!/bin/sh\necho "key [$AWS_ACCESS_KEY_ID]"' > stand-in && chmod +x stand-in`)
	s.refused("up", "key []", env...)
	s.refused("up", "key [id]", append(env, "HOLDFAST_FLAGS=--backup-to s3://bucket")...)
}
