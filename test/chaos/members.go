//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"holdfast/test/kit/harness"
)

// spares is how many nodes can join the cluster.
const spares = 1

// join adds a node to the cluster, if there is a host for it. Clients use the node once it is ready.
func join(a *arena, _ []*harness.Node, _ *rand.Rand) error {
	number := len(a.Nodes) + 1
	if a.network.Hosts[number-1] == a.outside {
		return nil
	}
	var buses []string
	for _, n := range a.Nodes {
		buses = append(buses, n.Bus)
	}
	n := a.Add(fmt.Sprintf("n%d", number), number)
	n.Flags = append(n.Flags, "--join", strings.Join(buses, ","), "--unsafe-clock", a.clockFile(n.Name))
	if err := n.Start(); err != nil {
		return err
	}
	if a.Ready() {
		a.startClients(n)
	}
	return nil
}

// leave removes a node from the cluster by CLUSTER FORGET. It comes back as a new one with an empty
// disk. Until it is ready another node serves its clients.
func leave(a *arena, victims []*harness.Node, dice *rand.Rand) error {
	victim := victims[0]
	a.setAway(victim)
	end := victim.Stop
	if dice.IntN(2) == 0 {
		end = victim.Kill
	}
	if err := end(); err != nil {
		return err
	}
	others := a.Others(victim)
	return errors.Join(forget(victim, others[dice.IntN(len(others))], len(others)), victim.Wipe())
}

// forget sends CLUSTER FORGET to a node until that node counts so many voters. It may refuse at
// first, because the victim seems to run.
func forget(victim, by *harness.Node, voters int) error {
	var said, err error
	var info map[string]string
	for deadline := time.Now().Add(recovery); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		_, said = by.Do("CLUSTER", "FORGET", victim.Name)
		if info, err = by.Info("raft"); err == nil && info["raft_voters"] == fmt.Sprint(voters) {
			return nil
		}
	}
	return fmt.Errorf("%v does not forget %v: %w", by, victim, errors.Join(said, err))
}

func (a *arena) setAway(n *harness.Node) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.away = n
}

// servedBy returns the node that serves the clients of a node.
func (a *arena) servedBy(n *harness.Node) *harness.Node {
	a.mu.Lock()
	away := a.away == n
	a.mu.Unlock()
	if away {
		return a.Others(n)[0]
	}
	return n
}
