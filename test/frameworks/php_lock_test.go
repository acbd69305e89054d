//go:build long

package frameworks

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// beyondLock is longer than the handler's lock lasts without renewal.
const beyondLock = 22 * time.Second

// startPage runs a page in the background, and returns a function that waits for its output.
func startPage(page phpPage, code string) (output func() string) {
	done := make(chan string, 1)
	go func() { done <- page("", code) }()
	return func() string { return <-done }
}

// startSlowPage returns when a page has counted in the session, which it keeps until finish is called.
func startSlowPage(t *testing.T, page phpPage) (finish func() string) {
	mark := filepath.Join(t.TempDir(), "running")
	output := startPage(page, fmt.Sprintf("%s; touch(%[2]q); while (@fopen(%[2]q, 'r')) { usleep(20000); }", count, mark))
	wait.For(t, func() error {
		_, err := os.Stat(mark)
		return err
	})
	return func() string {
		must(t, os.Remove(mark))
		return output()
	}
}

// keepsLock checks that a page waits for a slow one while a function runs, and that both save their change.
func keepsLock(t *testing.T, agent *harness.Node, while func()) {
	t.Helper()
	suite.MustDo(t, agent, "SET", knownKey, "n|i:1;", "EX", "1000")
	page := pageOf(t, agent.Addr, "php")
	finish := startSlowPage(t, page)
	waiting := startPage(page, count)
	while()
	if got := finish() + " " + waiting(); got != "2 3" {
		t.Errorf("the slow page and the waiting one show %q", got)
	}
}

// A slow page keeps its lock through every fault that users must not notice, as the ACL user that init creates.
func TestPHPLockOutlastsFaults(t *testing.T) {
	need.Success(t, "php", "--ri", "redis")
	d := deploy(t)
	served := func() { must(t, d.agent.WaitServing(wait.Timeout)) }
	keepsLock(t, d.agent, func() {
		for _, f := range d.faults() {
			if f.unnoticed {
				f.run(served)
			}
		}
		time.Sleep(beyondLock)
		suite.MustDo(t, d.operator, "SET", "probe", "1")
		for _, n := range d.Nodes {
			must(t, n.Pause())
		}
		time.Sleep(6 * time.Second) // which leaves time for an election
		for _, n := range d.Nodes {
			must(t, n.Resume())
		}
	})
}

// It keeps its lock too while the agent still sends all commands to Redis.
func TestPHPLockDuringMigration(t *testing.T) {
	need.Success(t, "php", "--ri", "redis")
	source := suite.StartRedis(t)
	agent := suite.StartAgent(t, suite.Start(t), 1, "--migrate-from", "redis://"+source.Addr)
	keepsLock(t, agent, func() { time.Sleep(beyondLock) })
	if got := suite.MustDo(t, source, "GET", knownKey); got != "n|i:3;" {
		t.Errorf("Redis has the session %v", got)
	}
}

// When the agent is killed, a running page still saves, unless its lock has expired and another page has changed the session.
func TestPHPLockWithoutAgent(t *testing.T) {
	need.Success(t, "php", "--ri", "redis")
	for build, program := range phpBuilds(t) {
		t.Run(build, func(t *testing.T) {
			t.Parallel()
			checkLockWithoutAgent(t, program)
		})
	}
}

func checkLockWithoutAgent(t *testing.T, program []string) {
	agent := suite.StartAgent(t, suite.Start(t), 1)
	replaceAgent := func() {
		must(t, agent.Kill())
		must(t, agent.Start())
		must(t, agent.WaitServing(wait.Timeout))
	}
	suite.MustDo(t, agent, "SET", knownKey, "n|i:1;", "EX", "1000")
	page := pageOf(t, agent.Addr, program...)
	page("", "session_start()") // loads the script
	finish := startSlowPage(t, page)
	replaceAgent()
	if got := finish(); got != "2" {
		t.Errorf("the page shows %q", got)
	}

	finish = startSlowPage(t, page)
	replaceAgent()
	if got := page("", count); got != "3" {
		t.Errorf("the next page shows %q", got)
	}
	if got := finish(); got != "3"+overtaken {
		t.Errorf("the page that has lost its lock shows %q", got)
	}
}
