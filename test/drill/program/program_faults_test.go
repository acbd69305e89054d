//go:build long

package program

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// withoutCuts hides unshare, as on macOS.
const withoutCuts = "PATH=/nonexistent"

// leftNothing checks that neither a node nor its directory has outlived the drill.
func (p program) leftNothing() {
	p.t.Helper()
	if dirs, _ := filepath.Glob(p.Dir + "/holdfast-*"); len(dirs) > 0 {
		p.t.Errorf("the drill has left %v", dirs)
	}
	wait.Until(p.t, "the nodes to end", func() bool {
		files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		return !slices.ContainsFunc(files, func(file string) bool {
			line, _ := os.ReadFile(file)
			return strings.Contains(string(line), p.Dir)
		})
	})
}

// The variables of a production host neither lead the drill to that cluster nor reach its own nodes.
func TestProgramOwnCluster(t *testing.T) {
	need.Success(t, "unshare", "-rn", "true")
	began := time.Now()
	page := filepath.Join(t.TempDir(), "drill.html")
	p := launch(t, []string{
		"HOLDFAST_NODES=" + redisServer(t).Addr, "HOLDFAST_CONFIG=/nonexistent", "HOLDFAST_REQUIREPASS=secret", "HOLDFAST_TLS=nonsense",
	}, "--report", page)
	p.ends(0, "three nodes of its own", "PASS", "leader handed over", "All members")
	if took := time.Since(began); took > 90*time.Second {
		need.TooSlow(t, "the verdict took %v", took)
	}
	for _, verb := range []string{"killed", "frozen", "cut off", "shut down"} {
		p.says("leader " + verb + ` \(n\d\): +clients paused for +[\d.]+ ms`)
		p.says("follower " + verb)
	}
	if text, err := os.ReadFile(page); !strings.Contains(string(text), `class="band cut leader"`) {
		t.Errorf("the report: %v:\n%s", err, text)
	}
	p.leftNothing()
}

func TestProgramCleansUpWhenInterrupted(t *testing.T) {
	drills := []program{launch(t, []string{withoutCuts}), launch(t, []string{withoutCuts})}
	for _, p := range drills {
		p.says("leader killed")
		p.interrupt().ends(0, "skipping the network partitions", "; interrupted")
		p.leftNothing()
	}
}

// A deposed leader has only a moment for a stale read, so a run may miss it.
func TestProgramFindsStaleReads(t *testing.T) {
	const runs = 3
	for _, path := range []string{"PATH=" + os.Getenv("PATH"), withoutCuts} {
		for run := 1; ; run++ {
			p := launch(t, []string{path, "HOLDFAST_FLAGS=--unsafe-local-reads"})
			if status, _ := p.Wait(wait.Timeout); status != 0 || run == runs {
				p.ends(1, `FAIL.*\d stale reads`)
				t.Logf("found in run %d", run)
				break
			}
		}
	}
}

func nodesOf(c *harness.Cluster) string { return "--nodes=" + strings.Join(c.Addrs(), ",") }

func TestProgramFindsStaleReadsOfDeployedCluster(t *testing.T) {
	c := suite.Start(t, "--unsafe-local-reads")
	p := launch(t, nil, nodesOf(c), "--for", "1h")
	p.hasWritten(c.Nodes[0])
	pauses := 0
	for ; pauses < 100 && !strings.Contains(p.Log(), "stale reads"); pauses++ {
		leader, err := c.Leader()
		must(t, err)
		must(t, leader.Pause())
		time.Sleep(time.Second)
		must(t, leader.Resume())
		time.Sleep(time.Second)
	}
	t.Logf("after %d pauses", pauses)
	p.interrupt().ends(1, `FAIL.*\d stale reads`)
}

// freezing returns the flags that freeze and resume a node, and the variables that these need.
func freezing(c *harness.Cluster) (env, args []string) {
	for _, n := range c.Nodes {
		env = append(env, fmt.Sprint(n.Name, "=", n.PID()))
	}
	return env, []string{"--for", "1s", "--break", "kill -STOP $(printenv $DRILL_NODE)", "--mend", "kill -CONT $(printenv $DRILL_NODE)"}
}

func TestProgramBreaksAndRepairs(t *testing.T) {
	c := suite.Start(t)
	// Keys under a policy that can tell them from sessions outlive its limits.
	ask(t, c.Nodes[0], "POLICY SET holdfast: USER @json.id LIFETIME 2s TOUCH 50%")
	env, args := freezing(c)
	args = append(args, nodesOf(c))
	launch(t, env, args...).ends(0, "went down", failoverLine, "is back", "PASS")
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		p := launch(t, env, args...)
		p.says("went down")
		must(t, p.Signal(signal))
		p.ends(0, "All members")
		must(t, c.WaitReady(wait.Timeout))
	}
	for _, test := range []struct{ breaks, repairs, want string }{
		{"true", "true", "--break has had no effect on n"},
		{"echo sorry; false", "true", `--break: exit status 1; its output is in`},
		{"false", "false", "may still be broken"},
	} {
		launch(t, nil, nodesOf(c), "--for", "1s", "--break", test.breaks, "--mend", test.repairs).ends(1, test.want)
	}
}

func TestProgramAsksMayStop(t *testing.T) {
	c := suite.Start(t)
	env, args := freezing(c)
	must(t, c.Nodes[2].Kill())
	p := launch(t, env, append(args, "--nodes", c.Nodes[0].Addr+","+c.Nodes[1].Addr)...)
	p.ends(1, "has injected no fault: n. must not stop")
	if strings.Contains(p.Log(), "became the leader") {
		t.Error(p.Log())
	}
}

func TestProgramHandsOverWithTLS(t *testing.T) {
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	must(t, err)
	cert, key, err := ca.Issue(filepath.Join(dir, "node"), "node", time.Hour)
	must(t, err)
	c := suite.Start(t, "--requirepass", "secret", "--tls-cert", cert, "--tls-key", key)
	args := []string{nodesOf(c), "--tls", "--tls-ca", ca.File, "--for", "1s", "--handover"}
	launch(t, nil, args...).ends(1, "NOAUTH.*HOLDFAST_PASSWORD")
	launch(t, []string{"HOLDFAST_PASSWORD=secret"}, args...).ends(0, failoverLine, "PASS")
}

func TestProgramNamesEviction(t *testing.T) {
	redis := redisServer(t, "--maxmemory-policy", "allkeys-random")
	p := launch(t, nil, "--nodes", redis.Addr, "--for", "1h")
	p.hasWritten(redis)
	ask(t, redis, "CONFIG SET maxmemory 1")
	p.says("a guarantee is broken")
	ask(t, redis, "CONFIG SET maxmemory 0")
	p.interrupt().ends(1, "has evicted keys")
}
