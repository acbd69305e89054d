// Package agents is a node's side of the agents (package cluster/agent): their registrations and tickets, and the
// writes that carry their ids. See docs/internals/replication.md#agents.
package agents

import (
	"context"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/write"
	"holdfast/fsm"
)

// Service serves the agents at this node. At the leader it also forgets those that have gone.
type Service struct {
	Deps

	agentUse     agentUse
	recentAgents recentAgents
	agentsIndex  base.HighWater // the latest entry whose replies an agent has got here
}

// Deps is what a Service is given.
type Deps struct {
	*base.Env
	Dir      *datadir.Dir
	Bus      *bus.Bus
	Leader   *route.Leader
	Replica  *replica.Replica
	Proposer Proposer
	Index    Index
	Reader   Settler
	Writer   *write.Writer
	Machine  *fsm.Machine
}

// Proposer commits entries while this node leads.
type Proposer interface {
	Depart(name string) error
	WatchBatches(f func(incarnation uint64))
}

// Index is the read index: see package readindex.
type Index interface {
	CatchUp(ctx context.Context) error
}

// Settler waits for the other nodes.
type Settler interface {
	Settle(ctx context.Context) error
}

// New returns a Service, and registers its messages with the bus.
func New(deps Deps) *Service {
	a := &Service{Deps: deps}
	a.Proposer.WatchBatches(a.agentUse.wrote)
	a.Leader.OnChange(a.agentUse.reset)
	a.Bus.Register(rpc.ForgetAgent, bus.Waits, a.handleForgetAgent)
	return a
}

// sweepInterval is how often the leader looks for an agent that has gone.
const sweepInterval = 100 * time.Millisecond

// Start begins to forget idle agents whenever this node leads.
func (a *Service) Start() { go a.Leader.WhileLeading(sweepInterval, a.forgetOne) }

// Answered returns the latest entry whose replies an agent has got here.
func (a *Service) Answered() uint64 { return a.agentsIndex.Load() }

// WritesHere reports whether an agent has lately written through this node.
func (a *Service) WritesHere(incarnation uint64) bool { return a.recentAgents.has(incarnation) }
