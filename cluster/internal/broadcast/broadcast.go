// Package broadcast sends messages to all nodes outside the log. A question goes once to the nodes that are in reach. A
// publication, such as a pub/sub message, reaches every node, or that node learns that it has missed some. See
// docs/internals/keyspace.md#pubsub.
package broadcast

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
)

// Broadcaster sends questions and publications to all nodes.
//
// The log would deliver publications reliably, but each would cost an fsync and wait for a leader. They go over the links
// between the nodes instead, which can break, and the sender can die. Each node therefore numbers the publications that
// it sends, also those that an agent has numbered already, and these rules make up for what a link has lost:
//
//  1. A publication is acknowledged only when a majority of the voters has received it (sendRound). Otherwise it could
//     die with its node, and nobody would know that it has existed.
//  2. A node passes the publications of one source to its Listener in order, once and without a gap (stream). It retains
//     the latest ones of all sources, so that it can pass them on in place of a source that is dead or out of reach.
//  3. A node fetches what it lacks from any node that has it (fill). A later publication reveals a gap. Since none may
//     follow, the node also polls the others for their positions (follow). A majority knows of every acknowledged
//     publication, unless nodes have restarted (witnesses).
//  4. If no node can supply a publication, or tell whether there was one, the Listener is told before it gets any later
//     one (Listener.Missed).
//  5. When an agent continues to publish through another node, that node first catches up, and its next round names the
//     positions that must precede it (round.after). Otherwise the agent's messages could overtake each other, and the
//     Listener would take the earlier ones for duplicates.
//
// Questions have no numbers, so that a lost one disconnects no subscriber. Nodes of release 0.6.0 follow none of the
// rules: their messages go straight to the Listener, and their answers count towards the majority.
//
// TestSubscribersMissNothing in test/sim guards this.
type Broadcaster struct {
	Deps

	source       string // identifies this process as the source of its publications: see status.Position
	started      time.Time
	acknowledged atomic.Uint64 // the number of this node's last publication that a majority has

	questions, publications queue
	publishers              publishers
	streams                 streams
	polls                   polls
	past                    past
}

// Deps holds the dependencies of a Broadcaster.
type Deps struct {
	*base.Env
	Listener Listener
	Bus      *bus.Bus
	Peers    *bus.Peers
	Group    *consensus.Group
}

// Listener receives and answers the messages that any node, including this one, broadcasts.
type Listener interface {
	// Receive gets a message with two positions: at is that of its publisher, which may be an agent, and via is that of
	// the node that has broadcast it. They are equal for a node's own publication, and zero for a question.
	Receive(message []byte, at, via status.Position) []byte

	// Missed reports that Receive will never get the outstanding publications of a node up to a position. None of them
	// was published after the given time. The position is zero if the node is not known.
	Missed(upTo status.Position, published time.Time)
}

// New returns a Broadcaster, and registers its RPC handlers with the bus.
func New(deps Deps) *Broadcaster {
	b := &Broadcaster{Deps: deps, source: sourceOf(deps.Boot), started: time.Now()}
	b.questions.send = b.ask
	b.publications.send = b.sendRound
	b.polls.wanted = base.NewSignal()
	b.Peers.OnLinkUp(func(*bus.Link) { b.polls.wanted.Send() }) // a restarted node must be a witness before the next one stops
	b.Bus.Register(rpc.Broadcast, bus.Queued|bus.Large, b.handleBroadcast)
	b.Bus.Register(rpc.Broadcasts, bus.Queued|bus.Large, b.handleBroadcasts)
	b.Bus.Register(rpc.NumberedBroadcasts, bus.Queued|bus.Large, b.handleNumberedBroadcasts)
	b.Bus.Register(rpc.ForwardedBroadcasts, bus.Queued|bus.Large, b.handleForwardedBroadcasts)
	b.Bus.Register(rpc.Publications, bus.Queued|bus.Large, b.handlePublications)
	b.Bus.Register(rpc.PublicationPositions, bus.Inline, b.handlePositions)
	b.Bus.Register(rpc.FetchPublications, bus.Queued, b.handleFetch)
	return b
}

// sourceOf returns the source of the publications of the process with a boot id.
func sourceOf(boot uint64) string { return strconv.FormatUint(boot, 36) }

// Start begins to look for publications that this node lacks. isNew means that it has never been a member, and so has
// forgotten none.
func (b *Broadcaster) Start(isNew bool) {
	b.past.known.Store(isNew)
	go b.follow()
}

// Broadcast passes a question to the Listener of every node, including this one, and returns the answers that arrive in
// time. Each node receives the questions of one goroutine in order. A node that is unreachable never gets the question.
func (b *Broadcaster) Broadcast(ctx context.Context, question []byte) (answers [][]byte) {
	r := b.questions.add(status.Position{}, [][]byte{question})
	select {
	case <-r.done:
		return r.messages[0].answers
	case <-ctx.Done():
		return nil
	}
}
