//go:build long

package program

import (
	"strconv"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

const notWhole = "FAIL. The cluster has not fully recovered: "

// The drill finds a missing member whether or not it has clients there, and also if it was missing from the start.
func TestProgramFailsWithMemberDown(t *testing.T) {
	for name, fault := range map[string]func(*harness.Node) error{"killed": (*harness.Node).Kill, "frozen": (*harness.Node).Pause} {
		t.Run(name, func(t *testing.T) {
			c := suite.Start(t)
			agent := suite.StartAgent(t, c, 1)
			var drills []program
			for _, nodes := range []string{nodesOf(c), "--nodes=" + c.Nodes[0].Addr, "--nodes=" + agent.Addr} {
				p := launch(t, nil, nodes, "--for", "1h")
				p.hasWritten(agent)
				drills = append(drills, p)
			}
			must(t, fault(c.Nodes[2]))
			for _, n := range c.Nodes[:2] {
				wait.Until(t, "the others to notice", func() bool {
					info, _ := n.Info("raft")
					return info["raft_failures_tolerated"] == "0"
				})
			}
			for _, p := range drills {
				p.interrupt()
			}
			launch(t, nil, "--nodes", agent.Addr, "--for", "1s").ends(1, "not fully up yet", notWhole)
			for _, p := range drills {
				p.ends(1, notWhole+"(n3 is down|a voter)")
			}
		})
	}
}

func TestProgramPassesWithoutRemovedMember(t *testing.T) {
	c := suite.Start(t)
	p := launch(t, nil, nodesOf(c), "--for", "1h")
	p.hasWritten(c.Nodes[0])
	must(t, c.Nodes[2].Kill())
	p.says("went down")
	ask(t, c.Nodes[0], "CLUSTER FORGET n3")
	p.interrupt().ends(0, "All members")
}

// Both commands return at once. The break takes effect when a drill that went by the clock would have repaired already.
func TestProgramWaitsForLateCommands(t *testing.T) {
	c := suite.Start(t)
	env, _ := freezing(c)
	args := []string{
		nodesOf(c), "--for", "1s",
		"--break", "(sleep 9; kill -STOP $(printenv $DRILL_NODE)) &", "--mend", "(sleep 2; kill -CONT $(printenv $DRILL_NODE)) &",
	}
	launch(t, env, args...).ends(0, failoverLine, "All members")
	p := launch(t, env, args...)
	p.says("no effect|went down")
	p.interrupt().ends(0, "All members")
	must(t, c.WaitReady(wait.Timeout))
}

func TestProgramFreezesRedis(t *testing.T) {
	redis := redisServer(t)
	pid := strconv.Itoa(redis.PID())
	p := launch(t, nil, "--nodes", redis.Addr, "--for", "1s", "--break", "kill -STOP "+pid, "--mend", "kill -CONT "+pid)
	p.ends(0, "cannot tell whether the replicas")
}
