package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// StartAgent starts the i-th agent of the cluster, from 1 to 5, and returns when it serves. Close does not end
// it.
func (c *Cluster) StartAgent(i int, flags ...string) (*Node, error) {
	return c.StartAgentOf(c.config.Binary, i, flags...)
}

// StartAgentOf is like StartAgent with another binary.
func (c *Cluster) StartAgentOf(binary string, i int, flags ...string) (*Node, error) {
	return c.startAgent(binary, Host{}, i, c.Addrs(), flags)
}

// StartAgentAt starts an agent that first uses one node. It moves to the leader after some seconds, unless the flags
// have "--nearest no".
func (c *Cluster) StartAgentAt(first *Node, flags ...string) (*Node, error) {
	return c.startAgent(c.config.Binary, Host{}, 1, []string{first.Addr}, flags)
}

// StartAgentOn is like StartAgent on another host.
func (c *Cluster) StartAgentOn(host Host, i int, flags ...string) (*Node, error) {
	return c.startAgent(c.config.Binary, host, i, c.Addrs(), append([]string{"--protected-mode", "no"}, flags...))
}

// UsedBy returns the node that an agent uses.
func (c *Cluster) UsedBy(agent *Node) (*Node, error) {
	info, err := agent.Info("server")
	if err != nil {
		return nil, err
	}
	id, named := info["agent_node"]
	if !named { // release 0.1.0 only passes on what its node says
		info, err = agent.Info("raft")
		id = info["raft_node_id"]
	}
	if err != nil {
		return nil, err
	}
	for _, n := range c.Nodes {
		if n.Name == id {
			return n, nil
		}
	}
	return nil, fmt.Errorf("%v uses node %q, which is none of the cluster", agent, id)
}

func (c *Cluster) startAgent(binary string, host Host, i int, nodes, flags []string) (*Node, error) {
	if i < 1 || i > 5 {
		return nil, fmt.Errorf("agent %d would take a port of a node or of another cluster", i)
	}
	name := fmt.Sprintf("agent%d", i)
	address := host.address(c.Base + 10 - i) // the nodes have the ports from 1 on
	dir := filepath.Join(c.config.Dir, name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	flags = append([]string{"agent", "--nodes", strings.Join(nodes, ","), "--listen", address}, flags...)
	agent := NewProcess(name, address, dir, binary, flags...)
	agent.host = host
	if err := agent.Start(); err != nil {
		return nil, err
	}
	return agent, agent.WaitServing(time.Minute)
}
