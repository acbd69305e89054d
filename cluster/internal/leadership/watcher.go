// Package leadership tracks Raft's changes of leader, and causes a change sooner than Raft would. The elector replaces
// a leader that has crashed or fallen silent, Transfer hands leadership over on request, and the monitor hands it over
// when the leader is degraded or its disk is full. See docs/internals/replication.md#elections.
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
	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/probe"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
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

// Deps lists the dependencies of a Watcher and its parts.
type Deps struct {
	*base.Env
	Dir        *datadir.Dir
	Bus        *bus.Bus
	Peers      *bus.Peers
	Group      *consensus.Group
	Leader     *route.Leader
	Distance   *route.Distance
	Replica    *replica.Replica
	Forks      *forkguard.Guard
	PeerStatus *peerstatus.Tracker
	Timeline   *events.SharedTimeline
	Probes     *probe.Runner
	Clocks     Clock
	Transport  Transport
	Proposer   Proposer
	Writer     Writer
	Scale      member.Scale // names the orchestrator's set of replicas; the zero value without an orchestrator

	ProcessorUse func() float64 // returns the fraction of its CPUs that the process has used since the last call; may be nil
}

// Clock reports which nodes have skewed clocks, and the round-trip time to each node. clock.Clock implements it.
type Clock interface {
	AfterRound(f func())
	IsRight(id string) bool
	RoundTrip(id string) time.Duration
	Skew(id string) (by time.Duration, off, ok bool)
}

// Transport is what elections and leadership transfers need from Raft's transport.
type Transport interface {
	Disconnect(boot uint64)
	Drained(boot uint64) <-chan struct{}
	Hurry(ids ...string)
	ForceElection() error
}

// Proposer is what the monitor needs from the leader's proposer: refusing writes while no majority has disk space, and
// the number of proposed bytes as a measure of load.
type Proposer interface {
	RefuseWaiting()
	SetRefusal(why error)
	TakeProposedBytes() int64
}

// Writer is the part that submits this node's writes. The monitor wakes it when the disk has recovered.
type Writer interface {
	Wake()
}

// New returns a Watcher, and registers its messages with the bus.
func New(deps Deps) *Watcher {
	w := &Watcher{Deps: deps}
	w.elector = &elector{Deps: &w.Deps, silence: silenceDetector{timeout: deps.ElectionTimeout}}
	w.Transfer = &Transfer{Deps: &w.Deps, transferring: base.NewMutex(), quarantineHandover: base.NewMutex()}
	w.monitor = &monitor{Deps: &w.Deps, transfer: w.Transfer}
	w.Peers.OnLinkDown(w.elector.linkDown)
	w.Clocks.AfterRound(w.Transfer.handOverForClockSkew)
	w.Bus.Register(rpc.FinalLog, bus.Waits, w.elector.handleFinalLog)
	w.Bus.Register(rpc.Silent, bus.Queued, w.elector.handleSilent)
	w.Bus.Register(rpc.Campaign, bus.Waits, w.elector.handleCampaign)
	w.Bus.Register(rpc.Resign, bus.Queued, w.elector.handleResign)
	w.Bus.Register(rpc.Lead, bus.Waits, w.Transfer.handleLead)
	w.Bus.Register(rpc.Yield, bus.Waits, w.monitor.handleYield)
	w.Bus.Register(rpc.LogAfterProbe, bus.Waits, w.monitor.handleLogAfterProbe)
	return w
}

// Start launches the goroutines that track, monitor and replace the leader. Raft must be running.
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

// watchLeader calls FollowLeader whenever Raft's leader or state may have changed, until the node closes.
func (w *Watcher) watchLeader(r consensus.Raft, observations <-chan raft.Observation) {
	for {
		select {
		case <-observations:
		case <-tick.Next(100 * time.Millisecond): // also poll, because Raft may drop an observation
		case <-w.Ctx.Done():
			return
		}
		w.FollowLeader(r)
	}
}

// FollowLeader publishes the current leader to route.Leader, and records a change in the timeline of events. If this
// node leads while quarantined, it publishes no leader and starts a handover.
func (w *Watcher) FollowLeader(r consensus.Raft) {
	known := w.knownLeader(r)
	if known.Leader == w.NodeID && w.Replica.Quarantined() {
		known.Leader = ""
		w.Transfer.handOverForQuarantine()
	}
	if !w.Leader.Set(known.Leader) {
		return
	}
	elected := w.Timeline.Follow(known.Leader, known.Term, time.Now())
	w.Timeline.Record(elected...)
	w.logLeader(known, elected)
}

// logLeader logs a change of leader, with one line per failover. The loss of a leader is logged only if no new leader
// follows within the delivery timeout.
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

// knownLeader returns the leader and term according to Raft, with no leader if the fork guard refuses it. While Raft is
// blocked on a stalled disk, it returns the newer leader that other nodes have reported.
func (w *Watcher) knownLeader(r consensus.Raft) consensus.Leadership {
	if other := w.monitor.otherLeader.Load(); other != nil && other.Term >= r.CurrentTerm() {
		return *other
	}
	_, leader := r.LeaderWithID()
	if w.Forks.Refuses(string(leader)) {
		leader = "" // Raft keeps naming a leader that the fork guard refuses, until that leader's heartbeats are overdue.
	}
	return consensus.Leadership{Leader: string(leader), Term: r.CurrentTerm()}
}
