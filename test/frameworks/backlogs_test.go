//go:build long

package frameworks

import (
	"net"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// Queue libraries work off a large backlog in one script or transaction, through an agent and with the default limits. The
// programs in test/internal/clients/backlogs check the result themselves. maxmemory is that of a node with 1 GB.
func TestBacklogs(t *testing.T) {
	need.Programs(t, "node")
	laravel := filepath.Join(suite.Installed(t, "laravel"), "bin", "php")
	bull := suite.Installed(t, "bull")
	// The limits count work, and are the same on every machine. How long three nodes take for that work is not.
	const timeout = "--commit-timeout=10m"
	c := suite.Start(t, timeout)
	agent := suite.StartAgent(t, c, 1, timeout)
	suite.MustDo(t, c.Nodes[0], "CONFIG", "SET", "maxmemory", "480mb")
	wait.For(t, func() error { // a new cluster first learns how much memory its nodes have
		_, err := agent.Do("EVAL", "return #('x'):rep(6e7)", "0")
		return err
	})
	host, port, _ := net.SplitHostPort(agent.Addr)
	for program, command := range map[string][]string{
		"laravel.php": {laravel, "-d", "memory_limit=-1"}, "bull.js": {"node"}, "bullmq.js": {"node"},
	} {
		t.Run(program, func(t *testing.T) {
			suite.MustDo(t, agent, "FLUSHALL")
			began := time.Now()
			before, _ := harness.CPU(c.Nodes[0].PID())
			args := append(command[1:], filepath.Join(suite.ClientsDir(), "backlogs", program), host, port, bull)
			if output, err := exec.CommandContext(t.Context(), command[0], args...).CombinedOutput(); err != nil {
				t.Fatalf("%v: %.3000s", err, output)
			}
			after, _ := harness.CPU(c.Nodes[0].PID())
			t.Logf("took %v, and %v of a node's processor time", time.Since(began).Round(time.Millisecond), after-before)
			suite.Agree(t, c)
		})
	}
}
