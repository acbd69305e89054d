//go:build long

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"holdfast/cluster/health"
	"holdfast/cluster/status"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// These faults leave an agent connected to the nodes, but unable to serve. The patient's own agent keeps working.

func notReady(trouble status.Trouble) []diagnosis {
	return []diagnosis{{Cause: health.AgentNotReady, Reason: trouble.Reason()}}
}

// strandAgent has an agent adopt a cluster that then ends, while its other addresses lead to the patient.
func (p *patient) strandAgent() []diagnosis {
	other := unstarted(p.T, 1)
	must(p.T, other.Start())
	found := p.anyNode()
	// The other cluster has the majority of the addresses, because it is listed by name too.
	nodes := []string{other.Nodes[0].Addr, strings.Replace(other.Nodes[0].Addr, "127.0.0.1", "localhost", 1), found.Addr}
	address := suite.AgentHTTP(other) // a free port
	agent := harness.NewProcess("stranded", address, p.TempDir(), suite.Binary, "agent", "--listen", address, "--nodes", strings.Join(nodes, ","))
	must(p.T, agent.Start())
	p.Cleanup(func() { agent.Kill() })
	must(p.T, agent.WaitServing(diagnosisTimeout))
	suite.MustDo(p.T, agent, "SET", "k", "v")
	must(p.T, other.Nodes[0].Kill())
	return notReady(status.OtherCluster)
}

func (p *patient) lockAgentOut() []diagnosis {
	p.addUser("blog")
	suite.StartAgent(p.T, p.Cluster, 2, "--user", "blog", "--password", "secret")
	changes := [][]string{{"SETUSER", "blog", "off"}, {"SETUSER", "blog", "resetpass", ">other"}, {"DELUSER", "blog"}}
	suite.MustDo(p.T, p.anyNode(), append([]string{"ACL"}, changes[p.dice.IntN(len(changes))]...)...)
	return notReady(status.LoginRefused)
}

func (p *patient) removeAgentSocket() []diagnosis {
	socket := filepath.Join(shortDir(p.T), "socket")
	suite.StartAgent(p.T, p.Cluster, 2, "--unix-socket", socket)
	must(p.T, os.Remove(socket))
	if p.dice.IntN(2) == 0 {
		must(p.T, os.WriteFile(socket, nil, 0o600))
	}
	return notReady(status.SocketGone)
}

// takeAgentDescriptors lets an agent open no further file, as when its host has none left, and then connects to it.
func (p *patient) takeAgentDescriptors() []diagnosis {
	agent := suite.StartAgent(p.T, p.Cluster, 2)
	suite.MustDo(p.T, agent, "SET", "k", "v")
	must(p.T, exec.Command("prlimit", "--nofile=3", "--pid", strconv.Itoa(agent.PID())).Run())
	suite.DialNode(p.T, agent)
	return notReady(status.NoDescriptors)
}

func (p *patient) pauseAgent() []diagnosis {
	agent := suite.StartAgent(p.T, p.Cluster, 2)
	suite.MustDo(p.T, agent, "CLIENT", "PAUSE", "600000", []string{"WRITE", "ALL"}[p.dice.IntN(2)])
	return notReady(status.Paused)
}
