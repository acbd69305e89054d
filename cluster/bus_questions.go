package cluster

import (
	"context"
	"iter"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm/wire"
)

// question is one kind of question between nodes. read takes the fields of a question and returns
// the function that answers it. That function is not called if a field is malformed.
type question struct {
	read   func(n *Node, fields *wire.Decoder) answerFunc
	waits  bool // for a disk, a timer or other nodes: the answer needs a goroutine
	queued bool // it is a broadcast, and waits behind the earlier ones of its link: see inbox
}

type answerFunc func() (answer []byte, err error)

// questions has a row for every kind except askPropose. The answer to a question is in the same
// file as the code that asks it.
var questions = [...]question{
	askRead:          {read: (*Node).answerRead, waits: true},
	askReadIndex:     {read: (*Node).answerReadIndex, waits: true},
	askTerm:          {read: (*Node).answerTerm},
	askLogState:      {read: (*Node).answerLogState},
	askFinalLog:      {read: (*Node).answerFinalLog, waits: true},
	askSilent:        {read: (*Node).answerSilent},
	askRegistered:    {read: (*Node).answerRegistered},
	askRegister:      {read: (*Node).answerRegister, waits: true},
	askJoin:          {read: (*Node).answerJoin, waits: true},
	askPromise:       {read: (*Node).answerPromise},
	askCampaign:      {read: (*Node).answerCampaign, waits: true},
	askLead:          {read: (*Node).answerLead, waits: true},
	askForget:        {read: (*Node).answerForget, waits: true},
	askDisk:          {read: (*Node).answerDisk},
	askLogAfterProbe: {read: (*Node).answerLogAfterProbe, waits: true},
	askBroadcast:     {read: (*Node).answerBroadcast, queued: true},
	askDigest:        {read: (*Node).answerDigest, waits: true},
	askVerdict:       {read: (*Node).answerVerdict, waits: true},
	askClock:         {read: (*Node).answerClock},
	askUsers:         {read: (*Node).answerUsers, waits: true},
	askBroadcasts:    {read: (*Node).answerBroadcasts, queued: true},
	askForgetAgent:   {read: (*Node).answerForgetAgent, waits: true},

	askNumberedBroadcasts: {read: (*Node).answerNumberedBroadcasts, queued: true},
	askServed:             {read: (*Node).answerServed},
	askListening:          {read: (*Node).answerListening},
}

// handle answers another node's question. It is called by the goroutine that reads the link, so it
// must not block.
func (n *Node) handle(from *inboundLink, kind byte, id uint64, payload []byte) {
	fields := wire.Decoder{Buf: payload}
	if kind == askPropose { // the proposer answers it, without a goroutine for each question
		batch := readForwarded(&fields)
		if fields.Err != nil {
			from.answer(id, nil, fields.Err)
			return
		}
		batch.answer = func(answer outbox.Answer, err error) {
			var e wire.Encoder
			appendProposed(&e, answer)
			from.answer(id, e.Buf, err)
		}
		n.proposer.forward(batch)
		return
	}
	if int(kind) >= len(questions) || questions[kind].read == nil {
		from.answer(id, nil, wire.ErrMalformed)
		return
	}
	answer := questions[kind].read(n, &fields)
	switch {
	case fields.Err != nil:
		from.answer(id, nil, fields.Err)
	case questions[kind].waits:
		go func() {
			payload, err := answer()
			from.answer(id, payload, err)
		}()
	case questions[kind].queued:
		err := from.inbox.add(len(payload), func() {
			if !n.isClosing() {
				payload, err := answer()
				from.answer(id, payload, err)
			}
		})
		if err != nil {
			n.bus.log.Warn("messages are dropped", "from", from.peer.NodeID, "error", err)
			from.answer(id, nil, err)
		}
	default:
		payload, err := answer()
		from.answer(id, payload, err)
	}
}

// askLeader asks the leader. If this node leads, it answers itself.
func (n *Node) askLeader(kind byte, payload []byte, timeout time.Duration) ([]byte, error) {
	leader, _ := n.leader.current()
	if leader == n.identity.NodeID {
		return questions[kind].read(n, &wire.Decoder{Buf: payload})()
	}
	l := n.peers.link(leader)
	if l == nil {
		return nil, errLinkDown
	}
	return l.call(kind, payload, timeout)
}

// askAll asks several nodes the same question at the same time. It yields the answers in the order
// in which they come. It leaves out nodes that answer with an error, or that do not answer before
// ctx ends.
func askAll(ctx context.Context, links []*link, kind byte, payload []byte) iter.Seq2[*link, []byte] {
	return func(yield func(*link, []byte) bool) {
		type answer struct {
			from    *link
			payload []byte
			err     error
		}
		answers := make(chan answer, len(links))
		for _, l := range links {
			l.ask(kind, payload, func(payload []byte, err error) { answers <- answer{l, payload, err} })
		}
		for range links {
			select {
			case a := <-answers:
				if a.err == nil && !yield(a.from, a.payload) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}
