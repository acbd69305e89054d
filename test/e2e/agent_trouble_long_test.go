//go:build long

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// Another cluster takes two of the three addresses. An agent of release 0.6.0 cannot say why it refuses that cluster.
func TestAgentOfAnotherClusterIsNamed(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ binary, trouble, reason string }{
		"current": {suite.Binary, "other_cluster", "it takes the nodes for those of another cluster"},
		"0.6.0":   {suite.Release(t, harness.Format8Release), "unexplained", "this node does not know why"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := suite.Start(t)
			agent, err := old.StartAgentOf(test.binary, 1)
			must(t, err)
			defer agent.Kill()
			suite.MustDo(t, agent, "SET", "k", "v")
			for _, n := range old.Nodes {
				must(t, n.Kill())
			}
			c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 2, Base: old.Base})
			must(t, err)
			suite.EndsWith(t, c)
			must(t, c.Start())
			for _, n := range c.Nodes {
				awaitAnswer(t, n, "status", 0, "The agent on "+hostName(t)+" cannot serve: "+test.reason, "Agents: none serves. Besides: 1 not-ready.")
				awaitAnswer(t, n, "status --json", 0, `"trouble": "`+test.trouble+`"`)
			}

			must(t, agent.Stop())
			must(t, agent.Start())
			awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy", "Agents: 1 of release ")
		})
	}
}

func TestAgentWithRefusedLoginIsNamed(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	suite.MustDo(t, c.Nodes[0], "ACL", "SETUSER", "shop", "on", ">secret", "~*", "+@all")
	suite.StartAgent(t, c, 1, "--user", "shop", "--password", "secret")
	suite.MustDo(t, c.Nodes[0], "ACL", "SETUSER", "shop", "off")
	for _, n := range c.Nodes {
		awaitNotReady(t, n, "login_refused", "the nodes refuse its user or password")
	}
	suite.MustDo(t, c.Nodes[0], "ACL", "SETUSER", "shop", "on")
	awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy", "Agents: 1 of release ")
}

// The agent denies the commands by itself, and the finding about refused commands names them.
func TestAgentWithoutPermissionIsNoticed(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	suite.MustDo(t, c.Nodes[0], "ACL", "SETUSER", "shop", "on", ">secret", "~*", "+@all")
	agent := suite.StartAgent(t, c, 1, "--user", "shop", "--password", "secret")
	suite.MustDo(t, c.Nodes[0], "ACL", "SETUSER", "shop", "-@all")
	for range 5 {
		if _, err := agent.Do("GET", "k"); err == nil {
			t.Fatal("the user may still read")
		}
	}
	awaitAnswer(t, c.Nodes[0], "status", 0, `The ACL user "shop" was refused GET`)
}

func TestPausedNodeIsNamed(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	suite.MustDo(t, c.Nodes[1], "CLIENT", "PAUSE", "600000", "WRITE")
	awaitAnswer(t, c.Nodes[0], "status", 1, "CLIENT PAUSE holds back the clients of "+c.Nodes[1].Name)
	suite.MustDo(t, c.Nodes[1], "CLIENT", "UNPAUSE")
	awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy")
}

// A silent agent is listed through every kind of restart until it is replaced, and one that was stopped is not.
func TestSilentAgentStaysListed(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string]int{"one node": 1, "three nodes": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := unstarted(t, nodes)
			must(t, c.Start())
			frozen := suite.StartAgent(t, c, 1)
			stopped := suite.StartAgent(t, c, 2)
			must(t, frozen.Pause())
			finding := "The agent on " + hostName(t) + " has stopped contacting the nodes"
			awaitAnswer(t, c.Nodes[0], "status", 0, finding)
			must(t, stopped.Stop())
			restart := func(end func(*harness.Node) error, restarted ...*harness.Node) {
				for _, n := range restarted {
					must(t, end(n))
				}
				for _, n := range c.Others(restarted...) {
					awaitAnswer(t, n, "status", 0, finding, "Besides: 1 silent. Unknown for lack of an answer: those at "+restarted[0].Name)
				}
				for _, n := range restarted {
					must(t, n.Start())
				}
				must(t, c.WaitReady(wait.Timeout))
				for _, n := range c.Nodes {
					awaitPage(t, "http://"+n.HTTP+"/api/v1/cluster", http.StatusOK, `"summary":"`+finding)
					awaitPage(t, "http://"+n.HTTP+"/api/v1/agents", http.StatusOK, `"counts":{"silent":1}`)
				}
			}
			for _, n := range c.Nodes {
				restart((*harness.Node).Stop, n)
			}
			for _, n := range c.Nodes {
				restart((*harness.Node).Kill, n)
			}
			restart((*harness.Node).Kill, c.Nodes...)

			must(t, frozen.Kill())
			must(t, frozen.Start())
			awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy", "Agents: 1 of release ")
			must(t, frozen.Stop())
			awaitPage(t, "http://"+c.Nodes[0].HTTP+"/api/v1/agents", http.StatusOK, `"total":0`)
		})
	}
}

// A node of release 0.6.0 ignores the agent's report, and keeps serving it.
func TestUnreadyAgentAtRelease060(t *testing.T) {
	t.Parallel()
	c, err := harness.New(harness.Config{Binary: suite.Release(t, harness.Format8Release), Dir: t.TempDir()})
	must(t, err)
	suite.EndsWith(t, c)
	must(t, c.Start())
	socket := filepath.Join(shortDir(t), "socket")
	agent, err := c.StartAgentOf(suite.Binary, 1, "--unix-socket", socket)
	must(t, err)
	defer agent.Kill()
	must(t, os.Remove(socket))
	suite.WaitLog(t, agent, "the agent is not ready")
	time.Sleep(5 * time.Second) // the agent begins to report
	for _, n := range c.Nodes {
		suite.MustDo(t, agent, "SET", "k", "v")
		must(t, n.Stop())
		n.SetBinary(suite.Binary)
		must(t, n.Start())
		must(t, c.WaitReady(wait.Timeout))
	}
	awaitNotReady(t, c.Nodes[0], "socket_gone", "the file of its Unix socket was deleted or replaced")
}
