package main

import (
	"errors"
	"fmt"
	"time"

	"holdfast/internal/drill"
	"holdfast/test/kit/harness"
)

// With --agents, clients use agents instead of nodes. No client is exempt then, whichever node breaks. And the
// node that breaks is always one that an agent uses.

const agentCount = 3

// startAgents starts agents. In a network that can be cut, they have a place of their own.
func (d *trial) startAgents() error {
	var host harness.Host
	if d.lan != nil {
		host = d.hosts()[len(d.Nodes)]
	}
	for i := range agentCount {
		agent, err := d.StartAgentOn(host, i+1)
		if err != nil {
			return err
		}
		d.agents = append(d.agents, agent)
	}
	return nil
}

func (d *trial) close() {
	for _, agent := range d.agents {
		agent.Kill()
	}
	d.holdfast.close()
}

// targets returns where clients connect to.
func (d *trial) targets() (addrs []string) {
	for _, agent := range d.agents {
		addrs = append(addrs, agent.Addr)
	}
	if addrs == nil {
		return d.Addrs()
	}
	return addrs
}

// victim returns the leader or a follower. If there are agents, one of them uses it: leadership moves if it has to.
func (d *trial) victim(leads bool) (*harness.Node, error) {
	leader, err := d.Leader()
	if err != nil || len(d.agents) == 0 {
		if others := d.Others(leader); err == nil && !leads {
			return others[d.rand.IntN(len(others))], nil
		}
		return leader, err
	}
	used, err := d.UsedBy(d.agents[d.rand.IntN(len(d.agents))])
	if err != nil {
		return nil, err
	}
	next := used
	if !leads {
		next = d.Others(used)[0]
	}
	settle := drill.Settle
	if d.brief {
		settle /= 10
	}
	for deadline := time.Now().Add(10 * time.Second); (leader == used) != leads; time.Sleep(settle) {
		if time.Now().After(deadline) {
			return nil, errors.New("leadership does not move")
		}
		if _, err := next.Do("CLUSTER", "FAILOVER"); err != nil {
			return nil, fmt.Errorf("make %v the leader: %w", next, err)
		}
		if leader, err = d.Leader(); err != nil {
			return nil, err
		}
	}
	return used, nil
}

// restartAll restarts one node after the other, as for a new version. It begins with the leader.
func restartAll(s store, leader *harness.Node) error {
	h := s.(holdfast)
	for _, n := range append([]*harness.Node{leader}, h.Others(leader)...) {
		if err := errors.Join(n.Stop(), n.Start()); err != nil {
			return err
		}
		if err := h.WaitReady(readyTimeout); err != nil {
			return err
		}
	}
	return nil
}
