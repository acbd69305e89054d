package program

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

func TestMain(m *testing.M) { suite.Main(m) }

const failoverLine = `n\d became the leader.*: clients paused for \d`

// program is a running "holdfast drill".
type program struct {
	*harness.Node
	t *testing.T
}

func launch(t *testing.T, env []string, args ...string) program {
	t.Helper()
	dir := t.TempDir()
	p := program{harness.NewProcess("the drill", "", dir, suite.Binary, append([]string{"drill"}, args...)...), t}
	p.Env = append([]string{"TMPDIR=" + dir}, env...)
	must(t, p.Start())
	t.Cleanup(func() { p.Kill() })
	return p
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func ask(t *testing.T, n *harness.Node, command string) any {
	t.Helper()
	reply, err := n.Do(strings.Fields(command)...)
	must(t, err)
	return reply
}

// says waits for output that matches.
func (p program) says(pattern string) {
	p.t.Helper()
	wait.For(p.t, func() error {
		runs, out := p.Running(), p.Log()
		if regexp.MustCompile(pattern).MatchString(out) {
			return nil
		}
		err := fmt.Errorf("no %q in:\n%s", pattern, out)
		if !runs {
			return wait.GiveUp(err)
		}
		return err
	})
}

func (p program) ends(want int, patterns ...string) {
	p.t.Helper()
	if status, err := p.Wait(wait.Timeout); status != want || err != nil {
		p.t.Fatalf("status %d, %v, want %d:\n%s", status, err, want, p.Log())
	}
	for _, pattern := range patterns {
		p.says(pattern)
	}
}

func (p program) interrupt() program {
	must(p.t, p.Signal(syscall.SIGINT))
	return p
}

// hasWritten waits until the drill has left a key behind at a server.
func (p program) hasWritten(n *harness.Node) {
	p.t.Helper()
	const announcement = `keys under (\S+)\n`
	p.says(announcement)
	prefix := regexp.MustCompile(announcement).FindStringSubmatch(p.Log())[1]
	wait.Until(p.t, "the drill's keys", func() bool { return ask(p.t, n, "EXISTS "+prefix+"left:0:20") == int64(1) })
}

func redisServer(t *testing.T, flags ...string) *harness.Node {
	t.Helper()
	need.Programs(t, "redis-server")
	n, err := harness.StartRedis(t.TempDir(), flags...)
	must(t, err)
	t.Cleanup(func() { n.Kill() })
	return n
}

func TestProgramFindsLossAtRedis(t *testing.T) {
	t.Parallel()
	redis := redisServer(t)
	page := filepath.Join(t.TempDir(), "drill.html")
	p := launch(t, nil, "--nodes", redis.Addr, "--for", "1h", "--report", page)
	p.hasWritten(redis)
	must(t, errors.Join(redis.Kill(), redis.Start()))
	p.says("another process took over")
	p.interrupt().ends(1, `FAIL.*acknowledged writes lost`)
	if text, err := os.ReadFile(page); !strings.Contains(string(text), "FAILED") {
		t.Errorf("the report: %v:\n%s", err, text)
	}
}

// Two drills at once, as a user who is confined to a prefix, make only keys that expire, and remove them.
func TestProgramBesideOtherUsers(t *testing.T) {
	t.Parallel()
	redis := redisServer(t)
	ask(t, redis, "SET app:theirs 1")
	ask(t, redis, "ACL SETUSER app on >secret ~app:* +get +set +incr +expire +ttl +del")
	password := []string{"HOLDFAST_PASSWORD=secret"}
	launch(t, password, "--nodes", redis.Addr, "--user", "app").ends(1, "NOPERM.*--prefix")
	confined := launch(t, password, "--nodes", redis.Addr, "--for", "1h", "--prefix", "app:", "--user", "app")
	other := launch(t, nil, "--nodes", redis.Addr, "--for", "1h", "--prefix", "app:")
	confined.hasWritten(redis)
	other.hasWritten(redis)
	for _, key := range ask(t, redis, "KEYS *").([]any) {
		if ttl := ask(t, redis, fmt.Sprint("TTL ", key)).(int64); ttl <= 3600 && key != "app:theirs" {
			t.Errorf("%s has a TTL of %d s, want one that outlasts the drill", key, ttl)
		}
	}
	confined.interrupt().ends(0, "PASS", "cannot tell whether there was a failover", "cannot tell whether other members are up")
	other.interrupt().ends(0, "PASS", "saw no failover")
	if keys := fmt.Sprint(ask(t, redis, "KEYS *")); keys != "[app:theirs]" {
		t.Errorf("the keys afterwards: %s", keys)
	}
}

func TestProgramThroughAgent(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	ask(t, c.Nodes[0], "ACL SETUSER app on >secret ~* &* +@all -@dangerous +info")
	agent, err := c.StartAgent(1, "--user", "app", "--password", "secret")
	must(t, err)
	defer agent.Kill()
	launch(t, nil, "--nodes", agent.Addr, "--handover").ends(1, "an agent cannot answer may-stop")
	ask(t, c.Nodes[0], "POLICY SET sess: LIFETIME 1h")
	launch(t, nil, "--nodes", agent.Addr, "--prefix", "sess:").ends(1, "LIFETIME.*another --prefix")

	p := launch(t, nil, "--nodes", agent.Addr, "--for", "1h")
	p.hasWritten(agent)
	leader, err := c.Leader()
	must(t, err)
	must(t, leader.Kill())
	p.says(failoverLine)
	must(t, leader.Start())
	must(t, c.WaitReady(wait.Timeout))
	p.interrupt().ends(0, "PASS. No errors at the agent", "All members")
}

func TestProgramRefuses(t *testing.T) {
	t.Parallel()
	one, other := redisServer(t).Addr, redisServer(t).Addr
	for line, want := range map[string]string{
		"--handover":                       "name one with --nodes",
		"--break true --mend true":         "name one with --nodes",
		"--report /dev/null/x":             "--report",
		"--nodes=":                         "nodes",
		"--nodes " + one + " --for 2d":     "want 1s to 24h",
		"--nodes " + one + " --break true": "both --break and --mend",
		"--nodes " + one + " --handover":   "needs a Holdfast cluster",
		"--nodes " + one + "," + other:     "must belong to one cluster",
	} {
		launch(t, []string{"HOLDFAST_NODES=" + one}, strings.Fields(line)...).ends(1, want)
	}
}
