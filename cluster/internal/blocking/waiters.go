// Package blocking delivers replies to clients that are blocked in commands such as BLPOP.
//
// Blocked clients are part of the replicated state (see fsm.ServedWaiter), so applying the entry that adds an element
// also decides who gets it. Every node learns the result when it applies that entry. The leader usually applies it
// first, and sends the reply to the client's node at once.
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

// Waiters routes the replies for blocked clients to this node's connections and to its agents. At the leader it also
// cancels blocked clients whose node or agent is gone.
type Waiters struct {
	Deps

	own outbox.Awaiting // this node's own blocked clients

	mu        sync.Mutex
	listeners map[uint64]*listener // reply callbacks of the connected agents, by incarnation
	lastSeen  map[uint64]time.Time // when the leader last saw each node or agent that has blocked clients, by incarnation
	lastPoll  time.Time            // when the leader last sent the Listening RPC to the other nodes
}

// Deps holds the dependencies of a Waiters.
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

// Writer replicates the commands that this node issues itself: see write.Writer.
type Writer interface {
	WriteCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error)
}

// New returns a Waiters, and registers its RPC handlers with the bus.
func New(deps Deps) *Waiters {
	w := &Waiters{Deps: deps}
	w.own.Write = w.Writer.WriteCommand
	w.own.Received = w.confirmAnswer
	w.Bus.Register(rpc.Served, bus.Inline, w.handleServed)
	w.Bus.Register(rpc.Listening, bus.Inline, w.handleListening)
	return w
}

// Start starts the goroutine that cancels blocked clients whose node or agent is gone, whenever this node leads. It is
// a separate goroutine so that nothing else, such as a hung member, can delay the cancellation.
func (w *Waiters) Start() { go w.Leader.WhileLeading(waiterInterval, w.checkWaiters) }

// Restored makes this node's blocked clients ask for their replies again, because a restored snapshot may have skipped
// the entries that served them.
func (w *Waiters) Restored() { w.own.Again() }

type listener struct {
	onReply func(number uint64, reply fsm.Reply)
}

// AnswersFor subscribes onReply to the replies for the blocked clients of the agent with this incarnation, until stop
// is called. It first replays the replies that are unconfirmed, and then delivers each new one, possibly twice. It
// replaces an earlier subscription for the same agent at this node. onReply must not block.
func (w *Waiters) AnswersFor(incarnation uint64, onReply func(number uint64, reply fsm.Reply)) (stop func()) {
	a := &listener{onReply}
	w.mu.Lock()
	if w.listeners == nil {
		w.listeners = map[uint64]*listener{}
	}
	w.listeners[incarnation] = a
	w.mu.Unlock()
	w.Machine.EachServed(incarnation, onReply)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.listeners[incarnation] == a {
			delete(w.listeners, incarnation)
			time.AfterFunc(reconnectGrace, func() { w.endOrphans(incarnation) })
		}
	}
}

// deliver passes a reply to its blocked client, if that belongs to this node or to an agent that listens here.
func (w *Waiters) deliver(s fsm.ServedWaiter) {
	if s.Origin == w.Outbox.Incarnation() {
		w.own.Hear(s.Number, s.Reply)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if a := w.listeners[s.Origin]; a != nil {
		a.onReply(s.Number, s.Reply)
	}
}

// TellServed delivers the replies that the last applied entry has produced for blocked clients. If leads is set, it
// also sends them to the clients' nodes, except for long replies.
func (w *Waiters) TellServed(served []fsm.ServedWaiter, leads bool) {
	for _, s := range served {
		w.deliver(s)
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
	const maxMessageBytes = 256 << 10 // largest reply that is sent, and the size at which a message is flushed
	for _, l := range w.Peers.AllLinks() {
		var e wire.Encoder
		for _, s := range served {
			if name := names[s.Origin]; l.Peer.NodeID != name && !strings.HasPrefix(name, fsm.AgentPrefix) {
				// Send a node only the replies for its own clients and for agents. Replies for agents go to every node,
				// because an agent can be connected to any.
				continue
			}
			if len(s.Reply) > maxMessageBytes { // too long to send; the node gets the reply when it applies the entry
				continue
			}
			e.Uint(s.Origin)
			e.Uint(s.Number)
			e.Bytes(s.Reply)
			if len(e.Buf) > maxMessageBytes {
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
			w.deliver(s)
		}
		return nil, nil
	}
}

// Await runs a blocking command such as BLPOP for a client of this node, and waits for its reply: see
// outbox.Awaiting.Await.
func (w *Waiters) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	if err := w.CheckBlocking(); err != nil {
		return nil, err
	}
	return w.own.Await(ctx, number, call)
}

// confirmAnswer frees the answer that the cluster retains for a blocked client of this node, if its version can.
func (w *Waiters) confirmAnswer(number uint64, answer fsm.Reply) {
	if w.Versions.Current() >= fsm.VersionReceipts {
		w.Outbox.Received(number, answer)
	}
}

// CheckBlocking returns an error if the cluster version is too old for blocking commands such as BLPOP. A member of an
// older release would not remove the elements that the other nodes give to blocked clients.
func (w *Waiters) CheckBlocking() error {
	if w.Versions.Current() < fsm.VersionBlocking {
		return errOldNodes
	}
	return nil
}

var errOldNodes = outbox.NewError("ERR", "blocking commands require the same version on all nodes: upgrade the others first")
