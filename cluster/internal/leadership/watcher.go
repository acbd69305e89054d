// Package leadership follows raft's changes of leader, and causes one sooner than raft would. The elector replaces a
// leader that has crashed or fallen silent, Transfer hands leadership over, and the monitor does so when the
// leader limps or its disk is full. See docs/internals/replication.md#elections.
package leadership

import (
	"cmp"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/events"
	"holdfast/cluster/internal/fork"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/standing"
	"holdfast/cluster/internal/trial"
	"holdfast/cluster/status"
	"holdfast/cluster/tick"
)

// Watcher tells route.Leader who leads, and owns the parts that replace a leader.
type Watcher struct {
	Deps
	elector  *elector
	Transfer *Transfer
	monitor  *monitor
}

// Deps is what a Watcher is given.
type Deps struct {
	*base.Env
	Dir       *datadir.Dir
	Bus       *bus.Bus
	Peers     *bus.Peers
	Group     *consensus.Group
	Leader    *route.Leader
	Distance  *route.Distance
	Replica   *replica.Replica
	Forks     *fork.Guard
	Standings *standing.Tracker
	History   *events.History
	Trials    *trial.Runner
	Clocks    Clock
	Transport Transport
	Proposer  Proposer
	Writer    Writer
	Scale     member.Scale // the zero value without an orchestrator

	ProcessorUse func() float64 // see cluster.Config
}

// Clock knows whose clock is off, and how long an RPC takes.
type Clock interface {
	AfterRound(f func())
	IsRight(id string) bool
	RoundTrip(id string) time.Duration
	Skew(id string) (by time.Duration, off, ok bool)
}

// Transport is what elections need from raft's transport.
type Transport interface {
	Disconnect(boot uint64)
	Drained(boot uint64) <-chan struct{}
	Hurry(ids ...string)
	ForceElection() error
}

// Proposer refuses writes while too many disks are full, and knows the load.
type Proposer interface {
	RefuseWaiting()
	SetRefusal(why error)
	TakeProposedBytes() int64
}

// Writer is woken when the disk has recovered.
type Writer interface {
	Wake()
}

// New returns a Watcher, and registers its messages with the bus.
func New(deps Deps) *Watcher {
	w := &Watcher{Deps: deps}
	w.elector = &elector{Deps: &w.Deps, silence: silenceDetector{timeout: deps.ElectionTimeout}}
	w.Transfer = &Transfer{Deps: &w.Deps, transferring: base.NewMutex(), leaving: base.NewMutex()}
	w.monitor = &monitor{Deps: &w.Deps, transfer: w.Transfer}
	w.Peers.OnLinkDown(w.elector.linkDown)
	w.Clocks.AfterRound(w.Transfer.leaveToBetterClock)
	w.Bus.Register(rpc.FinalLog, bus.Waits, w.elector.handleFinalLog)
	w.Bus.Register(rpc.Silent, bus.Queued, w.elector.handleSilent)
	w.Bus.Register(rpc.Campaign, bus.Waits, w.elector.handleCampaign)
	w.Bus.Register(rpc.Resign, bus.Queued, w.elector.handleResign)
	w.Bus.Register(rpc.Lead, bus.Waits, w.Transfer.handleLead)
	w.Bus.Register(rpc.Yield, bus.Waits, w.monitor.handleYield)
	w.Bus.Register(rpc.LogAfterProbe, bus.Waits, w.monitor.handleLogAfterProbe)
	return w
}

// Start begins to watch the leader. Raft must run.
func (w *Watcher) Start() {
	r := w.Group.Raft()
	observations := make(chan raft.Observation, 64)
	r.RegisterObserver(raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	}))
	go w.watchLeader(r, observations)
	go w.elector.watchSilence(r)
	go w.elector.electAtStart(r)
	go w.monitor.watch(r)
}

// watchLeader follows the changes of leader for as long as the node runs.
func (w *Watcher) watchLeader(r consensus.Raft, observations <-chan raft.Observation) {
	for {
		select {
		case <-observations:
		case <-tick.Next(100 * time.Millisecond): // an observation may have been dropped
		case <-w.Ctx.Done():
			return
		}
		w.FollowLeader(r)
	}
}

// FollowLeader looks who leads. A quarantined node does not count as the leader, and hands over.
func (w *Watcher) FollowLeader(r consensus.Raft) {
	known := w.knownLeader(r)
	if known.Leader == w.NodeID && w.Replica.Quarantined() {
		known.Leader = ""
		w.Transfer.leaveQuarantined()
	}
	if !w.Leader.Set(known.Leader) {
		return
	}
	elected := w.History.Follow(known.Leader, known.Term, time.Now())
	w.History.Record(elected...)
	w.logLeader(known, elected)
}

// logLeader writes the one line of a failover. The loss of a leader gets a line only if no other follows soon.
func (w *Watcher) logLeader(known consensus.Leadership, elected []status.Event) {
	if known.Leader == "" {
		_, changed := w.Leader.Current()
		go func() {
			select {
			case <-time.After(w.DeliveryTimeout()):
				w.Log.Warn("no leader", "for", w.DeliveryTimeout(), "term", known.Term)
			case <-changed:
			case <-w.Ctx.Done():
			}
		}()
		return
	}
	attrs := []any{"leader", known.Leader, "term", known.Term}
	for _, e := range elected {
		if e.Previous != "" {
			attrs = append(attrs, "previous", e.Previous, "cause", cmp.Or(e.Detail, e.Cause), "waited", e.Waited.Round(time.Millisecond))
		}
	}
	w.Log.Info("leader", attrs...)
}

// knownLeader returns the leader according to raft. While raft waits for a stalled disk, it returns
// the leader that other nodes have reported.
func (w *Watcher) knownLeader(r consensus.Raft) consensus.Leadership {
	if other := w.monitor.otherLeader.Load(); other != nil && other.Term >= r.CurrentTerm() {
		return *other
	}
	_, leader := r.LeaderWithID()
	if w.Forks.Refuses(string(leader)) {
		leader = "" // raft remembers it until its heartbeats are overdue
	}
	return consensus.Leadership{Leader: string(leader), Term: r.CurrentTerm()}
}
