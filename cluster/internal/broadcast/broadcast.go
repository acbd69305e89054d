// Package broadcast sends messages to all nodes beside the log, for pub/sub and client-side caching. See
// docs/internals/keyspace.md#pubsub.
package broadcast

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Broadcaster sends one RPC at a time. Messages that arrive meanwhile share the next one: an
// RPC costs every node some system calls, however many messages it has.
type Broadcaster struct {
	Deps

	source string // of this process's messages: see status.Position

	mu      sync.Mutex
	last    uint64 // number of the last message of this node's own
	waiting []*broadcast
	sending bool // a goroutine runs sendBroadcasts; true whenever a message waits
}

// Deps is what a Broadcaster is given.
type Deps struct {
	*base.Env
	Listener Listener
	Bus      *bus.Bus
	Peers    *bus.Peers
}

// Listener answers the messages of all nodes.
type Listener interface {
	Receive(message []byte, at status.Position) []byte
}

// New returns a Broadcaster, and registers its messages with the bus.
func New(deps Deps) *Broadcaster {
	b := &Broadcaster{Deps: deps, source: strconv.FormatUint(deps.Boot, 36)}
	b.Bus.Register(rpc.Broadcast, bus.Queued|bus.Large, b.handleBroadcast)
	b.Bus.Register(rpc.Broadcasts, bus.Queued|bus.Large, b.handleBroadcasts)
	b.Bus.Register(rpc.NumberedBroadcasts, bus.Queued|bus.Large, b.handleNumberedBroadcasts)
	return b
}

const (
	// broadcastTimeout bounds the wait for the answers to a broadcast. If a node is too slow, later
	// broadcasts do not wait for it until it has answered one.
	broadcastTimeout = 200 * time.Millisecond

	// maxUnanswered bounds the RPCs with broadcasts that are on their way to such a node. Further
	// broadcasts are not sent to it.
	maxUnanswered = 1024
)

// broadcast is a message on its way to all nodes.
type broadcast struct {
	message []byte
	at      status.Position
	answers [][]byte
	done    chan struct{} // closed when answers is complete; nil if the sender waits for a later message
}

const (
	// maxSharedBytes is how long the messages in one RPC may be together. A longer message has an
	// RPC of its own.
	maxSharedBytes = 256 << 10

	// maxSharedResponses is how long the answers to them may be together. What is longer is left out, like
	// the answer of a node that is too slow.
	maxSharedResponses = 64 << 20
)

// backlog is how well the node at the other end of a link keeps up with broadcasts.
type backlog struct {
	unanswered atomic.Int32 // RPCs; at most maxUnanswered
	slow       atomic.Bool  // a broadcast has waited for it too long, and it has answered none since
}

func backlogOf(l *bus.Link) *backlog { return bus.Slot[backlog](&l.Slots, nil) }

// take returns the next messages. Without any, the goroutine that sends has to end.
func (b *Broadcaster) take() (next []*broadcast) {
	b.mu.Lock()
	defer b.mu.Unlock()
	count, size := 0, 0
	for ; count < len(b.waiting); count++ {
		size += len(b.waiting[count].message)
		if count > 0 && size > maxSharedBytes {
			break
		}
	}
	next, b.waiting = b.waiting[:count:count], b.waiting[count:]
	b.sending = count > 0
	return next
}

// Broadcast hands a message to the listeners of all nodes, including this one, and returns the
// answers that come in time. A node receives the messages of one goroutine in their order. A node
// that cannot be reached never gets the message.
func (b *Broadcaster) Broadcast(ctx context.Context, message []byte) (answers [][]byte) {
	return b.BroadcastEach(ctx, status.Position{}, [][]byte{message})[0]
}

// BroadcastEach is like Broadcast for several messages. An agent has numbered its messages itself, from first
// on. For all others, first is zero.
func (b *Broadcaster) BroadcastEach(ctx context.Context, first status.Position, messages [][]byte) (answers [][][]byte) {
	answers = make([][][]byte, len(messages))
	if len(messages) == 0 {
		return answers
	}
	all := make([]broadcast, len(messages))
	done := make(chan struct{})
	all[len(all)-1].done = done
	b.mu.Lock()
	if first.Source == "" {
		first = status.Position{Source: b.source, Number: b.last + 1}
		b.last += uint64(len(messages))
	}
	for i, message := range messages {
		all[i].message = message
		all[i].at = status.Position{Source: first.Source, Number: first.Number + uint64(i)}
		b.waiting = append(b.waiting, &all[i])
	}
	idle := !b.sending
	b.sending = true
	b.mu.Unlock()
	if idle {
		go b.sendBroadcasts()
	}
	select {
	case <-done:
		for i := range all {
			answers[i] = all[i].answers
		}
	case <-ctx.Done():
	}
	return answers
}

func (b *Broadcaster) sendBroadcasts() {
	for next := b.take(); len(next) > 0; next = b.take() {
		b.broadcastTogether(next)
		for _, m := range next {
			if m.done != nil {
				close(m.done)
			}
		}
	}
}

// broadcastTogether sends messages in one RPC to each node, and waits for the answers.
func (b *Broadcaster) broadcastTogether(all []*broadcast) {
	var e wire.Encoder
	for _, m := range all {
		e.String(m.at.Source)
		e.Uint(m.at.Number)
		e.Bytes(m.message)
	}
	links := b.Peers.AllLinks()
	expected := 0
	answered := make(chan [][]byte, len(links))
	for _, l := range links {
		p := backlogOf(l)
		if p.unanswered.Load() >= maxUnanswered {
			continue
		}
		waited := !p.slow.Load()
		p.unanswered.Add(1)
		sendMessages(l, all, e.Buf, func(answers [][]byte) {
			p.unanswered.Add(-1)
			p.slow.Store(false)
			if waited {
				answered <- answers
			}
		})
		if waited {
			expected++
		}
	}
	room := make([][]byte, len(all)*(1+expected)) // one allocation for the answers to all messages
	for _, m := range all {
		m.answers = append(room[:0:1+expected], b.Listener.Receive(m.message, m.at))
		room = room[1+expected:]
	}
	timer := time.NewTimer(b.Scaled(broadcastTimeout))
	defer timer.Stop()
	for range expected {
		select {
		case answers := <-answered:
			for i, answer := range answers {
				if len(answer) > 0 {
					all[i].answers = append(all[i].answers, answer)
				}
			}
		case <-timer.C:
			for _, l := range links {
				if p := backlogOf(l); p.unanswered.Load() > 0 {
					p.slow.Store(true)
				}
			}
			return
		case <-b.Ctx.Done():
			return
		}
	}
}

// sendMessages sends messages to one node. together has all of them, encoded for the present version. then gets
// an answer to each, or nil if there was none.
func sendMessages(l *bus.Link, all []*broadcast, together []byte, then func(answers [][]byte)) {
	if l.Peer.Supports() < fsm.VersionFullBus {
		sendSingly(l, all, then)
		return
	}
	answers := make([][]byte, len(all))
	l.Send(rpc.NumberedBroadcasts, together, func(answer []byte, _ error) {
		d := wire.Decoder{Buf: answer}
		for i := range answers {
			answers[i] = d.Bytes()
		}
		then(answers)
	})
}

func (b *Broadcaster) handleNumberedBroadcasts(fields *wire.Decoder) bus.RespondFunc {
	return b.answerEach(fields, func() status.Position { return status.Position{Source: fields.String(), Number: fields.Uint()} })
}

// answerEach answers messages. position reads what is before each of them.
func (b *Broadcaster) answerEach(fields *wire.Decoder, position func() status.Position) bus.RespondFunc {
	return func() ([]byte, error) {
		var e wire.Encoder
		for fields.Left() > 0 {
			at, message := position(), fields.Bytes()
			if fields.Err != nil {
				break
			}
			answer := b.Listener.Receive(message, at)
			if len(e.Buf) > 0 && len(e.Buf)+len(answer) > maxSharedResponses {
				answer = nil
			}
			e.Bytes(answer)
		}
		return e.Buf, fields.Err
	}
}
