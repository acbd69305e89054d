// Package membership changes the members at the leader: it admits, promotes, replaces and removes nodes, raises the
// cluster version that they allow, and declares a new cluster formed. Package member has the rules that need no
// cluster.
package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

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
	"holdfast/cluster/status"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// Manager makes one change of the members at a time.
type Manager struct {
	Deps

	admitting base.Mutex        // held from the checks of a change until it is committed; it also guards admitted
	admitted  map[string]uint64 // node id -> boot of the process that was admitted under it
}

// Deps is what a Manager is given.
type Deps struct {
	*base.Env
	Dir       *datadir.Dir
	Bus       *bus.Bus
	Peers     *bus.Peers
	Group     *consensus.Group
	Leader    *route.Leader
	Replica   *replica.Replica
	Versions  *version.Tracker
	History   *events.History
	Clocks    Clock
	Proposer  Proposer
	Index     Quorum
	Gate      Gate
	Formation Formation
	Machine   *fsm.Machine
	Scale     member.Scale              // the zero value without an orchestrator
	Ready     func() error              // returns nil once this node serves clients and votes
	HandOver  func(time.Duration) error // gives leadership away within a time

	// Settings, which cluster.Config describes.
	BootstrapExpect int
	Replicas        func(context.Context) (int, error)
}

// Clock tells the cluster's time.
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

// Quorum confirms that this node still leads, and has applied what is committed.
type Quorum interface {
	CatchUp(context.Context) error
	ConfirmLeadership() error
}

// Gate checks a node that asks to join.
type Gate interface {
	CheckHello(h bus.Hello) error
	OtherProcessAnswers(h bus.Hello) bool
}

// Formation knows with whom and with which users this node has founded its cluster, and whether that may be completed.
type Formation interface {
	Disagreement(joining ...bus.Hello) error
	FoundingUsers() *fsm.Users
	Followers() []bus.Hello
}

// New returns a Manager, and registers its messages with the bus.
func New(deps Deps) *Manager {
	m := &Manager{Deps: deps, admitting: base.NewMutex(), admitted: map[string]uint64{}}
	m.Bus.Register(rpc.Join, bus.Waits, m.handleJoin)
	m.Bus.Register(rpc.Forget, bus.Waits, m.handleForget)
	m.Bus.Register(rpc.Leave, bus.Waits, m.handleLeave)
	return m
}

// Start links this node to the members, and begins to manage them whenever it leads. Raft must run.
func (m *Manager) Start() {
	m.followConfiguration()
	go m.reconcileMembers()
	go m.watchVersion()
	go m.followReplicas()
}

// awaitChange waits for a change of members, which enters the timeline if it has a reason.
//
// If the leader cannot write the change to its own log, raft on this node still uses the new members, even after it has lost
// leadership. No other node knows of them, so a second change could create two majorities. Therefore this node ends.
func (m *Manager) awaitChange(change raft.IndexFuture, kind, id, why string) error {
	err := change.Error()
	switch {
	case errors.Is(err, storage.ErrNotStored):
		m.Fail(fmt.Errorf("membership change not written: %w", err))
	case err == nil && why != "":
		m.History.Record(status.Event{At: time.Now(), Kind: kind, Node: id, Index: change.Index(), Detail: why})
	}
	return err
}

// awaitOwnChange is awaitChange for a change that nobody has asked for, so that only the log can tell its outcome.
func (m *Manager) awaitOwnChange(change raft.IndexFuture, kind, id, why string) (done bool) {
	if err := m.awaitChange(change, kind, id, why); err != nil {
		m.Log.Warn("membership change failed", "change", kind, "member", id, "error", err)
		return false
	}
	m.Log.Info(changeMessages[kind], "member", id)
	return true
}

// updateRecord is the change that gives Raft's configuration a voter's current address and data directory.
const updateRecord = "update"

// changeMessages are the log's words for the changes that the leader makes by itself.
var changeMessages = map[string]string{
	updateRecord:   "member's address and data directory recorded",
	status.Promote: "member promoted to voter",
	status.Demote:  "member demoted to non-voter",
}
