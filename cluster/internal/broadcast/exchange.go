package broadcast

import (
	"slices"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/fsm/wire"
)

const (
	// broadcastTimeout bounds the wait for the answers to a broadcast. If a node does not answer in that time, later
	// broadcasts do not wait for that node until it has answered one.
	broadcastTimeout = 200 * time.Millisecond

	// maxUnanswered and maxUnansweredBytes limit the RPCs in flight to a slow node, which take memory at both ends.
	// Further broadcasts are not sent to that node, which has to fetch the publications among them.
	maxUnanswered      = 1024
	maxUnansweredBytes = 16 << 20

	// maxSharedResponses limits the total size of the answers in one RPC's response. Answers beyond it are dropped,
	// like those of a node that is too slow.
	maxSharedResponses = 64 << 20
)

// backlog tracks how well the node at the other end of a link keeps up with broadcasts.
type backlog struct {
	unanswered atomic.Int32 // number of broadcast RPCs in flight to the node
	bytes      atomic.Int64 // total size of their messages
	slow       atomic.Bool  // whether the node has missed broadcastTimeout, and has answered no broadcast since
}

func backlogOf(l *bus.Link) *backlog { return bus.Slot[backlog](&l.Slots, nil) }

func (p *backlog) isFull() bool {
	return p.unanswered.Load() >= maxUnanswered || p.bytes.Load() >= maxUnansweredBytes
}

// sender sends the messages of one round to one node. The callback gets that node's answers, each as a byte string.
type sender func(l *bus.Link, then func(answers []byte, err error))

// exchange sends one round of messages to the other nodes, and collects their answers. Only one goroutine uses it.
type exchange struct {
	*Broadcaster
	messages []*message
	bytes    int64
	send     sender

	responses chan response // has room for all of inFlight, so that no callback blocks
	inFlight  []*bus.Link   // the links whose response has not been collected
	prompt    []*bus.Link   // those of inFlight whose nodes are not slow
	reached   []string      // ids of the nodes that have answered
}

type response struct {
	from    *bus.Link
	answers []byte
	err     error
}

// spareLinks is how many nodes an exchange can reach besides the members, such as those that are joining.
const spareLinks = 4

func (b *Broadcaster) newExchange(messages []*message, send sender) *exchange {
	x := &exchange{Broadcaster: b, messages: messages, send: send}
	x.responses = make(chan response, len(b.Group.Members())+spareLinks)
	for _, m := range messages {
		x.bytes += int64(len(m.body))
	}
	return x
}

// sendToOthers sends the messages to each node in reach that has not answered them, unless they are in flight to it.
func (x *exchange) sendToOthers() {
	for _, l := range x.Peers.AllLinks() {
		isDue := !slices.Contains(x.inFlight, l) && !slices.Contains(x.reached, l.Peer.NodeID)
		if isDue && !backlogOf(l).isFull() && len(x.inFlight) < cap(x.responses) {
			x.sendTo(l)
		}
	}
}

func (x *exchange) sendTo(l *bus.Link) {
	p, bytes, responses := backlogOf(l), x.bytes, x.responses // the callback must not keep the messages in memory
	x.inFlight = append(x.inFlight, l)
	if !p.slow.Load() {
		x.prompt = append(x.prompt, l)
	}
	p.unanswered.Add(1)
	p.bytes.Add(bytes)
	x.send(l, func(answers []byte, err error) {
		p.unanswered.Add(-1)
		p.bytes.Add(-bytes)
		p.slow.Store(false)
		responses <- response{l, answers, err}
	})
}

// answerLocally passes the messages to this node's Listener.
func (x *exchange) answerLocally() {
	nodes := 1 + len(x.inFlight)
	room := make([][]byte, len(x.messages)*nodes) // one allocation for the answers to all messages
	for _, m := range x.messages {
		m.answers = append(room[:0:nodes], x.Listener.Receive(m.body, m.at, m.via))
		room = room[nodes:]
	}
}

// awaitPrompt collects answers until only slow nodes are left. Those that miss broadcastTimeout become slow.
func (x *exchange) awaitPrompt() {
	if x.collectUntil(func() bool { return len(x.prompt) == 0 }) {
		return
	}
	for _, l := range x.prompt {
		p := backlogOf(l)
		p.slow.Store(p.unanswered.Load() > 0)
	}
}

// awaitMajority returns true once a majority of the voters has answered, and false if the node closes first. It sends the
// messages again over the links that come up meanwhile.
func (x *exchange) awaitMajority() bool {
	for !x.collectUntil(func() bool { return x.isMajority(x.reached) }) {
		if x.IsClosing() {
			return false
		}
		x.sendToOthers()
	}
	return true
}

// collectUntil collects answers until a condition holds, at most for broadcastTimeout, and reports whether it holds.
func (x *exchange) collectUntil(holds func() bool) bool {
	if holds() {
		return true
	}
	timer := time.NewTimer(x.Scaled(broadcastTimeout))
	defer timer.Stop()
	for {
		select {
		case r := <-x.responses:
			x.collect(r)
		case <-timer.C:
			return false
		case <-x.Ctx.Done():
			return false
		}
		if holds() {
			return true
		}
	}
}

func (x *exchange) collect(r response) {
	isSender := func(l *bus.Link) bool { return l == r.from }
	x.inFlight, x.prompt = slices.DeleteFunc(x.inFlight, isSender), slices.DeleteFunc(x.prompt, isSender)
	if r.err != nil || slices.Contains(x.reached, r.from.Peer.NodeID) {
		return
	}
	x.reached = append(x.reached, r.from.Peer.NodeID)
	d := wire.Decoder{Buf: r.answers}
	for _, m := range x.messages {
		if answer := d.Bytes(); len(answer) > 0 {
			m.answers = append(m.answers, answer)
		}
	}
}

// appendAnswer adds the answer to one message to the response of an RPC.
func appendAnswer(e *wire.Encoder, answer []byte) {
	if len(e.Buf) > 0 && len(e.Buf)+len(answer) > maxSharedResponses {
		answer = nil
	}
	e.Bytes(answer)
}
