//go:build long

package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// carelessSite is a cluster of the last release with an agent, and the policies that its tool sets.
type carelessSite struct {
	*crawledSite
	tool string
}

func (s *carelessSite) restartAgent(binary string) {
	s.check(s.agent.Stop())
	agent, err := s.StartAgentOf(binary, 1)
	s.check(err)
	s.t.Cleanup(func() { agent.Kill() })
	s.agent, s.app = agent, suite.DialNode(s.t, agent)
}

// An operator skips one step of docs/operate/upgrade.md, and takes the others as far as they work. Afterwards the status
// names that step, even if the tool is the one that was not upgraded.
func TestCarelessUpgrade(t *testing.T) {
	t.Parallel()
	old := lastRelease.binary(t)
	upgradeNode := func(i int) func(*carelessSite) {
		return func(s *carelessSite) {
			s.check(s.Nodes[i].Stop())
			s.Nodes[i].SetBinary(suite.Binary)
			s.check(s.Start())
		}
	}
	steps := []struct {
		name, named string
		take        func(*carelessSite)
	}{
		{"tool", "older than the cluster", func(s *carelessSite) { s.tool = suite.Binary }},
		{"n1", "n1 (0.6.0)", upgradeNode(0)},
		{"n2", "n2 (0.6.0)", upgradeNode(1)},
		{"n3", "n3 (0.6.0)", upgradeNode(2)},
		{"agent", "runs another release than its node: 0.6.0. Install", func(s *carelessSite) { s.restartAgent(suite.Binary) }},
		{"finish", "holdfast upgrade finish", func(s *carelessSite) {
			command := exec.Command(s.tool, "upgrade", "finish", "--nodes", strings.Join(s.Addrs(), ","))
			out, err := command.CombinedOutput()
			s.t.Logf("finish: %v: %s", err, out)
		}},
		{"none", "Healthy", func(*carelessSite) {}},
	}
	for _, skipped := range steps {
		t.Run(skipped.name, func(t *testing.T) {
			s := &carelessSite{startCrawledSite(t, old), old}
			s.restartAgent(old)
			s.check(s.logIn(0))
			s.check(s.logIn(0))
			s.apply(old)
			for _, step := range steps {
				if step.name != skipped.name {
					step.take(s)
				}
			}
			s.check(s.visit(s.users))

			upgraded := s.Nodes[0]
			if skipped.name == "n1" {
				upgraded = s.Nodes[1]
			}
			wait.For(t, func() error {
				return lacks(runTool(t, s.tool, 0, "status", "--nodes", upgraded.Addr), []string{skipped.named})
			})
			left := runTool(t, suite.Binary, 0, "upgrade", "--nodes", strings.Join(s.Addrs(), ","))
			if isDone := strings.Contains(left, "Nothing is left to do."); isDone != (skipped.name == "none" || skipped.name == "tool") {
				t.Errorf("holdfast upgrade says:\n%s", left)
			}
			t.Log(left)
		})
	}
}
