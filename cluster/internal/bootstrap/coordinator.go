// Package bootstrap brings a new node into an existing cluster or bootstraps a new one, and lets members find each
// other after their addresses have changed.
package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/peerfilter"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/version"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// Coordinator brings a new node into a cluster, without ever creating a second cluster by accident. It dials the
// addresses of --join, and acts on what it finds:
//
//  1. If a member of a cluster answers, this node asks that cluster's leader for admission.
//  2. If the expected number of new nodes see each other, the node with the lowest id collects promises from the
//     others, and bootstraps a cluster of only itself. The others are then admitted like any later node, so there is
//     only one way into a cluster. A promise is given to one node at a time, so that two nodes cannot both bootstrap.
//  3. Nobody bootstraps while a member of an existing cluster may be behind a silent address (see
//     discovery.inconclusive), while the new nodes disagree about the initial state (see agreement.go), or while one of
//     them objects to that state (see objection.go).
//
// Client requests are refused until the cluster has its expected voters.
//
// A member whose disk was emptied counts as a new node, because it has lost its votes. A new node therefore starts its
// Raft only after the leader has admitted it. TestBootstrapInAnyOrder and TestNoClusterWhileAnAddressHangs guard these
// rules.
type Coordinator struct {
	Deps

	offered atomic.Pointer[fsm.Users] // initial ACL users sent by a node that has promised to follow this one

	unfollowed atomic.Pointer[string] // why this node last refused to follow a bootstrapping node, or nil: see mayFollow

	objection atomic.Pointer[error] // the last result of Deps.Objection

	strangers atomic.Pointer[[]string]

	leaderless member.Streak // measures for how long attempts to be admitted have found no leader

	mu         sync.Mutex
	promised   string      // id of the node that this one has promised to follow
	until      time.Time   // when this node's promise to follow a bootstrapping node expires
	state      string      // what the bootstrap is waiting for, as readiness checks report it
	mayPromise bool        // the last discovery showed no sign of an existing cluster, and no disagreement or objection
	followers  []bus.Hello // hellos of the nodes that have promised to follow this one
}

// Deps lists the dependencies of a Coordinator.
type Deps struct {
	*base.Env
	Dir        *datadir.Dir
	Address    *bus.Address
	Bus        *bus.Bus
	Peers      *bus.Peers
	Group      *consensus.Group
	Leader     *route.Leader
	Versions   *version.Tracker
	PeerFilter *peerfilter.Filter
	Machine    *fsm.Machine
	// names the set of replicas, such as a Kubernetes StatefulSet, that this node is in; zero without an orchestrator
	Scale member.Scale

	// Join and the following fields are the settings of the same names in cluster.Config.
	Join            []string
	BootstrapForce  bool
	BootstrapExpect int
	FirstUsers      *fsm.Users
	Seed            func(context.Context) (*fsm.Machine, error)
	SeedSettings    map[string]string
	SeedSettingsOf  func(*fsm.Machine) map[string]string
	Objection       func(context.Context) error
}

// New returns a Coordinator, and registers its messages with the bus.
func New(deps Deps) *Coordinator {
	c := &Coordinator{Deps: deps, state: "starting"}
	c.strangers.Store(new([]string))
	c.Bus.Register(rpc.Promise, bus.Inline, c.handlePromise)
	return c
}

// Start begins the background search for members to which this node has no link. Raft must be running.
func (c *Coordinator) Start() { go c.rediscover(c.Ctx) }

const (
	discoveryInterval = 100 * time.Millisecond
	maxElectionTime   = 4 * time.Second // longest time without a leader that still counts as an ordinary election
	promiseFor        = 5 * time.Second
)

// run repeats discoveries until this node has been admitted to a cluster or may bootstrap one. It returns the cluster's
// id, and whether this node is the one that bootstraps it. It fails on a refusal that retrying cannot overcome, on a
// wrong advertised address, or when ctx ends.
func (c *Coordinator) run(ctx context.Context) (clusterID string, bootstrapper bool, err error) {
	targets, old := c.Join, c.Dir.Superseded
	if old != nil {
		targets = slices.Concat(targets, old.Members)
	}
	var report stateReport
	for {
		found := c.discover(ctx, targets)
		if err := c.checkAdvertise(found); err != nil {
			found.close()
			return "", false, err
		}
		if len(targets) > 0 {
			clusterID, bootstrapper, err = c.try(found)
		} else {
			clusterID, bootstrapper, err = NewClusterID(), true, c.lastObjection()
		}
		found.close()
		if err == nil || c.PeerFilter.IsFinal(err) {
			return clusterID, bootstrapper, err
		}
		c.setState(err.Error())
		if report.wanted(err.Error(), time.Now()) {
			c.Log.Log(ctx, levelOf(err), err.Error())
		}
		if !ctxtime.Sleep(ctx, discoveryInterval) {
			return "", false, ctx.Err()
		}
	}
}

// try makes one attempt to join or bootstrap a cluster with the discovered nodes. Its error is a refusal that retrying
// cannot overcome, or says what the node is waiting for.
func (c *Coordinator) try(found *discovery) (clusterID string, bootstrapper bool, err error) {
	old := c.Dir.Superseded
	members, inconclusive := found.members, found.inconclusive(c.BootstrapForce)
	if old != nil {
		members = slices.DeleteFunc(slices.Clone(members), func(l *bus.Link) bool {
			return l.Peer.ClusterID != old.ClusterID && !status.IsReplaced(old.ClusterID, l.Peer.ClusterID)
		})
	}
	summary := member.Discovery{
		Self: c.NodeID, Expect: c.BootstrapExpect, Extra: c.Scale.IsExtra(c.NodeID), Superseded: old != nil,
		NewNodes: found.newIDs(), Rejoining: found.rejoining() != "", Members: len(members), Inconclusive: len(inconclusive),
	}
	disagreement := cmp.Or(c.compareNewNodes(found), c.lastObjection())
	c.mu.Lock()
	c.mayPromise = summary.MayFollow() && disagreement == nil
	c.mu.Unlock()
	if found.err != nil {
		return "", false, found.err
	}
	switch summary.Next() {
	case member.Join:
		clusterID, err = c.join(members)
		if errors.Is(err, outbox.ErrNoLeader) {
			err = c.awaitLeader(found, members[0].Peer.NodeID)
		} else if err != nil && !c.PeerFilter.IsFinal(err) {
			err = fmt.Errorf("asking to be admitted: %w", err)
		}
		return clusterID, false, err
	case member.AwaitMember:
		return "", false, found.waiting("waiting to be admitted again (%s): no member answers. %s", old.Reason, lostDisksAdvice)
	case member.AwaitRejoining:
		return "", false, found.waiting("not forming a cluster, since %s has data of one and waits to be admitted again. %s",
			found.rejoining(), lostDisksAdvice)
	case member.AwaitCluster:
		return "", false, found.waiting("waiting for a cluster to join: only the first %d replicas form one", member.MinReplicas)
	case member.AwaitAnswers:
		return "", false, found.waiting("not forming a cluster, since one may exist at %s: correct --join or the secret, or set --bootstrap-force",
			strings.Join(inconclusive, ", "))
	case member.Bootstrap:
		if c.collectPromises(found) {
			return NewClusterID(), true, nil
		}
	}
	if disagreement != nil {
		return "", false, disagreement
	}
	if why := c.unfollowed.Load(); why != nil && len(found.newNodes)+1 >= c.BootstrapExpect {
		return "", false, found.waiting("%s", *why)
	}
	return "", false, found.waiting("waiting for new nodes to form a cluster: found %d of %d (%s)%s",
		len(found.newNodes)+1, c.BootstrapExpect, strings.Join(found.names(), ", "), found.expectations(c.BootstrapExpect))
}

// levelOf returns the log level for a waiting state: error if only the operator can resolve it, and info if it may pass
// by itself.
func levelOf(state error) slog.Level {
	if errors.Is(state, errDisagreement) {
		return slog.LevelError
	}
	return slog.LevelInfo
}

// checkAdvertise returns an error if another node answers at the address that this node advertises, as after copying a
// settings file. The leader could not reach this node there.
func (c *Coordinator) checkAdvertise(found *discovery) error {
	address := c.Address.Advertise
	if other, ok := found.answered[address]; ok && other.NodeID != c.NodeID {
		return fmt.Errorf("advertise %s leads to node %q: give this node's own address, or remove the setting", address, other.NodeID)
	}
	return nil
}

// awaitLeader returns an error that says what this node is waiting for when it has found a member, peer, but no leader.
// Every new cluster begins without a leader, so for a new node the error adds advice about lost disks only after
// maxElectionTime.
func (c *Coordinator) awaitLeader(found *discovery, peer string) error {
	asking := "asking to be admitted"
	if old := c.Dir.Superseded; old != nil {
		asking += " again (" + old.Reason + ")"
	} else if timeout := c.Scaled(maxElectionTime); c.leaderless.Note(time.Now(), timeout) < timeout {
		return found.waiting("%s: waiting for the cluster of %s to elect a leader", asking, peer)
	}
	return found.waiting("%s: %s has data of a cluster, which has no leader. %s", asking, peer, lostDisksAdvice)
}

// stateReport decides when to log what the bootstrap is waiting for: at once when the reason changes, and at most every
// ten seconds when only the dial errors that are appended to the reason have changed.
type stateReport struct {
	last string
	at   time.Time
}

func (r *stateReport) wanted(state string, now time.Time) bool {
	before, _, _ := strings.Cut(r.last, ";")
	present, _, _ := strings.Cut(state, ";")
	justReported := present == before && now.Sub(r.at) < 10*time.Second
	if state == r.last || justReported {
		return false
	}
	r.last, r.at = state, now
	return true
}

// String returns what this node is waiting for in order to join or bootstrap a cluster.
func (c *Coordinator) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

func (c *Coordinator) setState(s string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state = s
}

// NewClusterID returns a random cluster id of 32 hexadecimal digits.
func NewClusterID() string { return fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64()) }
