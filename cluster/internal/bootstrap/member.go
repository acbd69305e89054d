package bootstrap

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/peerfilter"
	"holdfast/internal/ctxtime"
)

// Preflight asks the nodes in --join whether this node is still a member, before its Raft takes part in elections. It
// returns a refusal that retrying cannot overcome, or nil. A refusal is ignored if another member accepts this node,
// unless it says that the cluster was replaced, the data directory superseded or this node removed. Those three always
// count, because the accepting member may be as outdated as this node.
func (c *Coordinator) Preflight(ctx context.Context) error {
	found := c.discover(ctx, c.Join)
	defer found.close()
	c.strangers.Store(new(found.strangers(false)))
	if len(found.members) == 0 || peerfilter.IsDecisive(found.err) {
		return found.err
	}
	return nil
}

const (
	rediscoverInterval = time.Second
	maxRediscoverWait  = 30 * time.Second
	noMajorityReminder = 10 // number of rediscoverIntervals between two warnings that there is no majority
)

// rediscover runs until ctx ends. It dials --join and the recorded addresses while something is amiss: a member has no
// link, the cluster is smaller than expected, another cluster answers, or this node may be in --join under a name that
// DNS did not have yet. A node that answers learns this node's address and dials back, so members find each other
// however their addresses were shuffled. While this node has a leader and a peer, the attempts back off exponentially.
func (c *Coordinator) rediscover(ctx context.Context) {
	known := 0 // number of members at the last discovery
	// unnamed is true while this node has not found its own DNS name, and the last discovery left an address unanswered
	// that may be this node's.
	unnamed := true
	leaderless := 0 // consecutive iterations in which no majority was reachable
	wait, waited := rediscoverInterval, time.Duration(0)
	for ctxtime.Sleep(ctx, rediscoverInterval) {
		why := c.WhyNoMajority()
		leaderless++
		if why == "" {
			leaderless = 0
		}
		if leaderless%noMajorityReminder == 3 {
			c.Log.Warn("cannot elect a leader", "reason", why)
		}
		members := c.Group.Members()
		targets := slices.Clone(c.Join)
		missing := false
		for _, server := range members {
			targets = append(targets, consensus.BusOf(server))
			if id := string(server.ID); id != c.NodeID && c.Peers.Link(id) == nil {
				missing = true
			}
		}
		alone := len(members) == 1 && c.BootstrapExpect > 1
		if leader, _ := c.Leader.Current(); leader == "" || alone || len(members) != known {
			// Reset the backoff between discoveries while this node has no leader or no peer. A change of members
			// resets it too, because a new member may share this node's DNS name.
			wait = rediscoverInterval
		}
		waited += rediscoverInterval
		amiss := missing || unnamed || len(members) != known || len(members) < c.BootstrapExpect || len(c.Strangers()) > 0
		if waited < wait || !amiss {
			continue
		}
		before := c.Address.Advertised()
		found := c.discover(ctx, targets)
		found.close()
		c.strangers.Store(new(found.strangers(alone)))
		if peerfilter.KindOf(found.err).IsFatal() {
			c.PeerFilter.HandleRefusal(found.err)
		}
		unnamed = !c.Address.HasName() && len(found.silent) > 0
		wait, waited = min(2*wait, maxRediscoverWait), 0
		known = len(members)
		if c.Address.Advertised() != before {
			known = 0 // forces another discovery, which announces the new address to the other nodes
		}
	}
}

// Strangers returns the addresses at which the last discovery found a node of another cluster instead of a peer.
func (c *Coordinator) Strangers() []string { return *c.strangers.Load() }

const lostDisksAdvice = `Start the other voters with their data directories, not with old copies of them. ` +
	`If a majority of these is lost for good, stop the nodes that have their data, and compare them with "holdfast recover"`

// WhyNoMajority explains why this member cannot elect a leader: which voters it cannot reach, and what the operator
// should do. It returns "" if there is a leader, or if enough voters are connected.
func (c *Coordinator) WhyNoMajority() string {
	others, need := c.Group.OtherVoters()
	if !c.Group.IsVoter() {
		need++
	}
	reached := len(c.Peers.Links(others))
	if leader, _ := c.Leader.Current(); leader != "" || len(others) == 0 || reached >= need {
		return ""
	}
	var missing []string
	for _, id := range others {
		if err := c.Peers.Failure(id); err != nil {
			missing = append(missing, fmt.Sprintf("%s: %v", id, err))
		}
	}
	return fmt.Sprintf("no majority: %d of the other voters answer, %d must (%s). %s", reached, need, strings.Join(missing, "; "), lostDisksAdvice)
}
