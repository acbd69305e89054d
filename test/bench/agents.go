package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"holdfast/test/kit/harness"
)

// useTLS adds a certificate to the nodes' flags, and makes the agents connect with TLS.
func (s *servers) useTLS(dir string, o *options) error {
	err := os.MkdirAll(dir, 0o700)
	if err != nil {
		return err
	}
	node, agent, err := harness.TLSFlags(dir)
	o.flags = slices.Concat(node, o.flags)
	s.agentTLS = agent
	return err
}

func (s *servers) newAgent(binary, dir, listen string, nodes ...string) *harness.Node {
	flags := append([]string{"agent", "--nodes", strings.Join(nodes, ","), "--listen", listen}, s.agentTLS...)
	return harness.NewProcess("agent", listen, dir, binary, flags...)
}

// agent returns the agent of a target, or nil if its clients use none. Each node has an agent of its own, which starts on first
// use and restarts if it has failed over to another node.
func (s *servers) agent(t target) (*harness.Node, error) {
	if t.current() != viaAgent && t.current() != leaderAgent {
		return nil, nil
	}
	lead, node, err := s.nodes(t)
	if err != nil {
		return nil, err
	}
	if t.current() == leaderAgent {
		node = lead
	}
	return s.agentAt(s.clusterOf(t), node)
}

// agentAt returns the agent that uses a node of a cluster.
func (s *servers) agentAt(cluster *harness.Cluster, node *harness.Node) (*harness.Node, error) {
	if agent := s.agents[node]; agent != nil {
		if used, _ := cluster.UsedBy(agent); used == node {
			return agent, nil
		}
		fmt.Fprintf(os.Stderr, "the agent has left %s: restarting it\n", node)
		agent.Kill()
	}
	dir, err := os.MkdirTemp(s.dir, "agent-")
	if err != nil {
		return nil, err
	}
	addr := fmt.Sprintf("127.0.0.1:%d", cluster.Base+9-slices.Index(cluster.Nodes, node)) // the ports that the harness leaves to agents
	agent := s.newAgent(s.binaries[cluster], dir, addr, node.Addr)
	agent.Env = []string{"HOLDFAST_NEAREST=no"} // a variable, since release 0.1.0 would refuse the flag
	s.agents[node] = agent
	if err := agent.Start(); err != nil {
		return nil, err
	}
	return agent, agent.WaitServing(time.Minute)
}
