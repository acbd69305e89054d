// Package membership changes the cluster's members at the leader: it admits, promotes, replaces and removes nodes,
// raises the cluster version as far as all members allow, and declares a new cluster formed. Package member has the
// rules that need no running cluster.
package membership

import (
	"context"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/events"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/version"
	"holdfast/fsm"
)

// Manager makes the leader's membership changes, one at a time. At every node it also keeps the links to the members in
// step with the Raft configuration.
type Manager struct {
	Deps

	// admitting is held from the final checks of an admission, promotion, removal or change of the cluster version
	// until it is committed. It also guards admitted.
	admitting base.Mutex
	admitted  map[string]uint64 // node id -> boot id of the process that this node last admitted with that id

	trouble trouble
}

// Deps lists the dependencies of a Manager.
type Deps struct {
	*base.Env
	Dir        *datadir.Dir
	Bus        *bus.Bus
	Peers      *bus.Peers
	Group      *consensus.Group
	Leader     *route.Leader
	Replica    *replica.Replica
	Versions   *version.Tracker
	Timeline   *events.SharedTimeline
	Clocks     Clock
	Proposer   Proposer
	Writer     Writer
	Index      Quorum
	PeerFilter PeerFilter
	Bootstrap  Bootstrap
	Machine    *fsm.Machine
	Scale      member.Scale              // names the orchestrator's set of replicas; the zero value without an orchestrator
	Ready      func() error              // returns nil once this node serves clients and votes
	HandOver   func(time.Duration) error // transfers leadership to another node within the given time

	StatesDiffer func() bool // reports whether the last divergence check has ended in a dispute or a quarantine

	// BootstrapExpect and Replicas are the settings of the same names in cluster.Config.
	BootstrapExpect int
	Replicas        func(context.Context) (int, error)
}

// Clock returns the cluster's time, with which the leader stamps log entries.
type Clock interface {
	Now() fsm.Millis
}

// Proposer commits entries while this node leads.
type Proposer interface {
	Commit(entry []byte, count int) (index uint64, results []fsm.Result, err error)
	Depart(name string) error
	Notify()
	ProposeAndWait(encode func(at fsm.Millis) []byte) error
}

// Writer replicates a command that this node itself issues, and returns its reply.
type Writer interface {
	WriteCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error)
}

// Quorum confirms with a majority that this node still leads, and waits until it has applied all committed entries.
type Quorum interface {
	CatchUp(context.Context) error
	ConfirmLeadership() error
}

// PeerFilter checks whether a node that asks to join may be admitted. peerfilter.Filter implements it.
type PeerFilter interface {
	CheckHello(h bus.Hello) error
	OtherProcessAnswers(h bus.Hello) bool
}

// Bootstrap knows with which nodes and ACL users this node has bootstrapped its cluster. It also reports whether the
// nodes differ in their settings for restoring a backup, which keeps a new cluster from forming. bootstrap.Coordinator
// implements it.
type Bootstrap interface {
	Disagreement(joining ...bus.Hello) error
	BootstrapUsers() *fsm.Users
	Followers() []bus.Hello
}

// New returns a Manager, and registers its messages with the bus.
func New(deps Deps) *Manager {
	m := &Manager{Deps: deps, admitting: base.NewMutex(), admitted: map[string]uint64{}}
	m.Bus.Register(rpc.Join, bus.Waits, m.handleJoin)
	m.Bus.Register(rpc.Forget, bus.Waits, m.handleForget)
	m.Bus.Register(rpc.Leave, bus.Waits, m.handleLeave)
	m.Bus.Register(rpc.FinishUpgrade, bus.Waits, m.handleFinishUpgrade)
	m.Bus.Register(rpc.ConfirmVersion, bus.Waits, m.handleConfirmVersion)
	return m
}

// Start connects this node to the members, and begins to manage the membership whenever the node leads. Raft must be
// running.
func (m *Manager) Start() {
	m.followConfiguration()
	if m.Dir.WasMember() || m.Versions.Allowed() < fsm.LatestVersion { // any other node may be about to form a new cluster
		m.Versions.RecordUpgrade()
	}
	go m.reconcileMembers()
	go m.watchVersion()
	go m.followReplicas()
}
