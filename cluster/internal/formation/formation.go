// Package formation brings a new node into a cluster, or founds one, and lets members find each other after their
// addresses have changed.
package formation

import (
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
	"holdfast/cluster/internal/gate"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/version"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// Formation brings a new node into a cluster. It dials the addresses of --join:
//
//   - If a member of a cluster answers, this node asks to be admitted.
//   - If as many new nodes as expected see each other, the one with the lowest id founds a cluster
//     of only itself. The others are then admitted like any later node. So there is one way in.
//   - Nobody founds a cluster while a member of an existing one may be behind an address: see
//     discovery.doubts. Nor while the new nodes disagree about its first state: see agreement.go.
//
// Requests of clients are refused until the cluster is complete.
//
// A member whose disk was emptied counts as a new node, because it has lost its votes. That is why
// a new node starts its raft only after the leader has admitted it.
type Formation struct {
	Deps

	offered atomic.Pointer[fsm.Users] // FirstUsers of a node that has promised to follow this one

	unfollowed atomic.Pointer[string] // why the last founder was not followed: see mayFollow

	strangers atomic.Pointer[[]string]

	leaderless member.Streak // of attempts to be admitted

	mu       sync.Mutex
	promised string      // the node that this one has promised to follow
	until    time.Time   // when the promise ends
	state    string      // what Ready reports
	clear    bool        // the last discovery has shown no sign of an existing cluster, and no disagreement
	founders []bus.Hello // the nodes that have promised to follow this one
}

// Deps is what a Formation is given.
type Deps struct {
	*base.Env
	Dir      *datadir.Dir
	Address  *bus.Address
	Bus      *bus.Bus
	Peers    *bus.Peers
	Group    *consensus.Group
	Leader   *route.Leader
	Versions *version.Tracker
	Gate     *gate.Gate
	Machine  *fsm.Machine
	Scale    member.Scale // the zero value without an orchestrator

	// Settings, which cluster.Config describes.
	Join            []string
	BootstrapForce  bool
	BootstrapExpect int
	FirstUsers      *fsm.Users
	Seed            func(context.Context) (*fsm.Machine, error)
	SeedSettings    map[string]string
	SeedSettingsOf  func(*fsm.Machine) map[string]string
}

// New returns a Formation, and registers its messages with the bus.
func New(deps Deps) *Formation {
	f := &Formation{Deps: deps, state: "starting"}
	f.strangers.Store(new([]string))
	f.Bus.Register(rpc.Promise, bus.Inline, f.handlePromise)
	return f
}

// Start begins to look for the members that have no link. Raft must run.
func (f *Formation) Start() { go f.rediscover(f.Ctx) }

const (
	probeInterval    = 100 * time.Millisecond
	electionPatience = 4 * time.Second // after which a cluster without a leader is not merely electing one
	promiseFor       = 5 * time.Second
)

// run returns the id of the cluster that this node is now a member of, and whether this node has
// founded it.
func (f *Formation) run(ctx context.Context) (clusterID string, founder bool, err error) {
	targets, old := f.Join, f.Dir.Superseded
	if old != nil {
		targets = slices.Concat(targets, old.Members)
	}
	if len(targets) == 0 {
		return NewClusterID(), true, nil
	}
	var report stateReport
	for {
		found := f.discover(ctx, targets)
		if err := f.checkAdvertise(found); err != nil {
			found.close()
			return "", false, err
		}
		clusterID, founder, err = f.try(found)
		found.close()
		if err == nil || f.Gate.IsFinal(err) {
			return clusterID, founder, err
		}
		f.setState(err.Error())
		if report.wanted(err.Error(), time.Now()) {
			f.Log.Log(ctx, levelOf(err), err.Error())
		}
		if !ctxtime.Sleep(ctx, probeInterval) {
			return "", false, ctx.Err()
		}
	}
}

// try joins or founds a cluster with the nodes that were found. Its error says what it waits for.
func (f *Formation) try(found *discovery) (clusterID string, founder bool, err error) {
	old := f.Dir.Superseded
	members, doubts := found.members, found.doubts(f.BootstrapForce)
	if old != nil {
		members = slices.DeleteFunc(slices.Clone(members), func(l *bus.Link) bool {
			return l.Peer.ClusterID != old.ClusterID && !status.IsReplaced(old.ClusterID, l.Peer.ClusterID)
		})
	}
	sighting := member.Sighting{
		Self: f.NodeID, Expect: f.BootstrapExpect, Extra: f.Scale.IsExtra(f.NodeID), Superseded: old != nil,
		NewNodes: found.newIDs(), Rejoining: found.rejoining() != "", Members: len(members), Doubts: len(doubts),
	}
	disagreement := f.compareNewNodes(found)
	f.mu.Lock()
	f.clear = sighting.MayFollow() && disagreement == nil
	f.mu.Unlock()
	if found.err != nil {
		return "", false, found.err
	}
	switch sighting.Next() {
	case member.Join:
		clusterID, err = f.join(members)
		if errors.Is(err, outbox.ErrNoLeader) {
			err = f.awaitLeader(found, members[0].Peer.NodeID)
		} else if err != nil && !f.Gate.IsFinal(err) {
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
			strings.Join(doubts, ", "))
	case member.Found:
		if f.collectPromises(found) {
			return NewClusterID(), true, nil
		}
	}
	if disagreement != nil {
		return "", false, disagreement
	}
	if why := f.unfollowed.Load(); why != nil && len(found.newNodes)+1 >= f.BootstrapExpect {
		return "", false, found.waiting("%s", *why)
	}
	return "", false, found.waiting("waiting for new nodes to form a cluster: found %d of %d (%s)%s",
		len(found.newNodes)+1, f.BootstrapExpect, strings.Join(found.names(), ", "), found.expectations(f.BootstrapExpect))
}

// levelOf tells a state that only the operator can end from one that may pass.
func levelOf(state error) slog.Level {
	if errors.Is(state, errDisagreement) {
		return slog.LevelError
	}
	return slog.LevelInfo
}

// checkAdvertise refuses an address that is another node's, as in a copied settings file. The leader could not reach this one.
func (f *Formation) checkAdvertise(found *discovery) error {
	address := f.Address.Advertise
	if other, ok := found.answered[address]; ok && other.NodeID != f.NodeID {
		return fmt.Errorf("advertise %s leads to node %q: give this node's own address, or remove the setting", address, other.NodeID)
	}
	return nil
}

// awaitLeader returns the state of a node that has found a member without a leader. Every new cluster begins like that.
func (f *Formation) awaitLeader(found *discovery, peer string) error {
	asking := "asking to be admitted"
	if old := f.Dir.Superseded; old != nil {
		asking += " again (" + old.Reason + ")"
	} else if patience := f.Scaled(electionPatience); f.leaderless.Note(time.Now(), patience) < patience {
		return found.waiting("%s: waiting for the cluster of %s to elect a leader", asking, peer)
	}
	return found.waiting("%s: %s has data of a cluster, which has no leader. %s", asking, peer, lostDisksAdvice)
}

// stateReport decides when to log the state of a formation: at once when it is another one, and at
// most every ten seconds when only the problems after it have changed.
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

// String returns what the formation waits for.
func (f *Formation) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state
}

func (f *Formation) setState(s string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state = s
}

// NewClusterID returns a random id.
func NewClusterID() string { return fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64()) }
