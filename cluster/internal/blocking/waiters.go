// Package blocking delivers the answers to clients that wait for an element, as with BLPOP.
//
// These clients are part of the state: see fsm.ServedWaiter. So the entry that adds the element also says who gets it.
// A node hears of that when it applies the entry. The leader applies it first, and tells the client's node at once.
package blocking

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/version"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Waiters knows who hears the answers to clients that wait.
type Waiters struct {
	Deps

	own outbox.Awaiting // the clients of this node

	mu        sync.Mutex
	listeners map[uint64]*listener // of agents, by incarnation
	heard     map[uint64]time.Time // at the leader: when somebody was last there for the clients of an incarnation
	asked     time.Time            // when it last asked the other nodes for that
}

// Deps is what a Waiters is given.
type Deps struct {
	*base.Env
	Dir      *datadir.Dir
	Bus      *bus.Bus
	Peers    *bus.Peers
	Group    *consensus.Group
	Leader   *route.Leader
	Versions *version.Tracker
	Writer   Writer
	Machine  *fsm.Machine
	Outbox   *outbox.Outbox
}

// Writer replicates this node's own commands.
type Writer interface {
	WriteCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error)
}

// New returns a Waiters, and registers its messages with the bus.
func New(deps Deps) *Waiters {
	w := &Waiters{Deps: deps}
	w.own.Write = w.Writer.WriteCommand
	w.Bus.Register(rpc.Served, bus.Inline, w.handleServed)
	w.Bus.Register(rpc.Listening, bus.Inline, w.handleListening)
	return w
}

// Start begins to look for absent clients whenever this node leads. Nothing else may delay that, such as a member that hangs.
func (w *Waiters) Start() { go w.Leader.WhileLeading(waiterInterval, w.checkWaiters) }

// Restored makes this node's clients ask again, because a snapshot may have skipped their answers.
func (w *Waiters) Restored() { w.own.Again() }

type listener struct {
	hear func(number uint64, reply fsm.Reply)
}

// AnswersFor calls hear with the answers to the clients of an agent's incarnation that have waited: first with those of the
// last seconds, and then with each new one, perhaps twice. Whoever asked for them here before gets no more. hear must not
// block.
func (w *Waiters) AnswersFor(incarnation uint64, hear func(number uint64, reply fsm.Reply)) (stop func()) {
	a := &listener{hear}
	w.mu.Lock()
	if w.listeners == nil {
		w.listeners = map[uint64]*listener{}
	}
	w.listeners[incarnation] = a
	w.mu.Unlock()
	w.Machine.EachServed(incarnation, hear)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.listeners[incarnation] == a {
			delete(w.listeners, incarnation)
			time.AfterFunc(comeback, func() { w.endOrphans(incarnation) })
		}
	}
}

// passOn tells those who wait for an answer here.
func (w *Waiters) passOn(s fsm.ServedWaiter) {
	if s.Origin == w.Outbox.Incarnation() {
		w.own.Hear(s.Number, s.Reply)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if a := w.listeners[s.Origin]; a != nil {
		a.hear(s.Number, s.Reply)
	}
}

// TellServed passes on what the last entry has given to clients that waited. At the leader it also tells their nodes, unless
// it is long.
func (w *Waiters) TellServed(served []fsm.ServedWaiter, leads bool) {
	for _, s := range served {
		w.passOn(s)
	}
	if !leads || len(served) == 0 {
		return
	}
	names := map[uint64]string{}
	for _, s := range served {
		if _, known := names[s.Origin]; !known {
			names[s.Origin] = w.Machine.RegisteredAs(s.Origin)
		}
	}
	const most = 256 << 10 // bytes in a message, if it has several answers
	for _, l := range w.Peers.AllLinks() {
		var e wire.Encoder
		for _, s := range served {
			if name := names[s.Origin]; l.Peer.NodeID != name && !strings.HasPrefix(name, base.AgentPrefix) { // an agent can be at any node
				continue
			}
			if len(s.Reply) > most { // the node finds it when it applies the entry
				continue
			}
			e.Uint(s.Origin)
			e.Uint(s.Number)
			e.Bytes(s.Reply)
			if len(e.Buf) > most {
				l.Send(rpc.Served, e.Buf, func([]byte, error) {})
				e.Buf = nil
			}
		}
		if len(e.Buf) > 0 {
			l.Send(rpc.Served, e.Buf, func([]byte, error) {})
		}
	}
}

func (w *Waiters) handleServed(fields *wire.Decoder) bus.RespondFunc {
	var served []fsm.ServedWaiter
	for fields.Left() > 0 && fields.Err == nil {
		served = append(served, fsm.ServedWaiter{Origin: fields.Uint(), Number: fields.Uint(), Reply: bytes.Clone(fields.Bytes())})
	}
	return func() ([]byte, error) {
		for _, s := range served {
			w.passOn(s)
		}
		return nil, nil
	}
}

// Await runs a command such as BLPOP: see outbox.Awaiting.
func (w *Waiters) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	if err := w.CheckBlocking(); err != nil {
		return nil, err
	}
	return w.own.Await(ctx, number, call)
}

// CheckBlocking returns an error if a member does not know commands such as BLPOP, because it has an older version. It
// would not take the elements that the others take.
func (w *Waiters) CheckBlocking() error {
	if w.Versions.Current() < fsm.VersionBlocking {
		return errOldNodes
	}
	return nil
}

var errOldNodes = outbox.NewError("ERR", "blocking commands require the same version on all nodes: upgrade the others first")
