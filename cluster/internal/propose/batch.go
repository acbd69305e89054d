package propose

import (
	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/outbox"
	"holdfast/cluster/storage"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// pendingBatch is a batch of requests at the leader that has not been answered yet, with the callback for its answer.
type pendingBatch struct {
	outbox.Batch
	answer func(outbox.Answer, error) // called exactly once, with the batch's results or an error
}

// maxBatches limits how many batches of other nodes and of agents may be queued at the leader. An agent has at most one
// in flight on each connection, so this covers three nodes with the default maxclients.
const maxBatches = 32_768

// Submit queues a batch of another node or of an agent for a later log entry. The callback answer is called once, and
// must not block. It gets base.ErrNotLeader at once if this node does not lead or the queue is full.
func (p *Proposer) Submit(b outbox.Batch, answer func(outbox.Answer, error)) {
	p.mu.Lock()
	full := len(p.batches) >= maxBatches
	if !full && p.Leader.IsSelf() {
		p.batches = append(p.batches, pendingBatch{b, answer})
		p.mu.Unlock()
		p.wake.Send()
		return
	}
	p.mu.Unlock()
	answer(outbox.Answer{}, base.ErrNotLeader)
}

func (p *Proposer) handlePropose(fields *wire.Decoder, respond func([]byte, error)) {
	b := readBatch(fields)
	if fields.Err != nil {
		respond(nil, fields.Err)
		return
	}
	p.Submit(b, func(answer outbox.Answer, err error) {
		e := bus.TakeEncoder()
		appendAnswer(e, answer)
		respond(e.Buf, err)
		bus.ReturnEncoder(e)
	})
}

// ownBatch wraps a batch from the leader's own outbox. Its callback only resends the batch after an error, because the
// outbox gets the replies directly when this node applies the entry.
func (p *Proposer) ownBatch(own outbox.Batch) pendingBatch {
	resendIfLost := func(_ outbox.Answer, err error) {
		if err != nil {
			p.Outbox.Resend(own.ID)
		}
	}
	return pendingBatch{own, resendIfLost}
}

// rankOf returns a batch's sort key within the next entry: 0 if its sender had a whole batch deferred and so goes
// first, and otherwise 1.
func (p *Proposer) rankOf(b pendingBatch) int {
	if p.deferred[b.Section.Incarnation] {
		return 0
	}
	return 1
}

// noteDeferred gives the sender of b priority in the next entry, if the state machine has deferred b from its first
// request on.
func (p *Proposer) noteDeferred(b pendingBatch, outcomes fsm.Fates) {
	if outcomes.At(0) != fsm.FateDeferred || b.BeginsInChain() {
		// The sender gets no priority in the next entry. A request in a chain may be deferred because of its
		// predecessor, which does not show that the log entry was full.
		return
	}
	if p.deferred == nil {
		p.deferred = map[uint64]bool{}
	}
	p.deferred[b.Section.Incarnation] = true
}

// maxRequestsBytes is the hard limit on the total size of the requests in one entry. The log would write a longer
// entry, but could not read it back.
const maxRequestsBytes = storage.MaxEntryBytes - 1<<20

// takeRequests returns the batches for the next entry: at most one from the leader's own outbox, and those that other
// nodes and agents have submitted. reap reports whether an entry is wanted even without requests. After a whole batch
// was deferred, the two kinds get separate entries if possible, and the deferred kind goes first. The leader's own
// batch is last in a shared entry, so the others can use up the entry's work limit before it, but not the reverse.
func (p *Proposer) takeRequests() (own outbox.Batch, others []pendingBatch, reap bool) {
	ownDeferred := p.deferred[p.Outbox.Incarnation()]
	onlyOthersDeferred := len(p.deferred) > 0 && !ownDeferred
	if !p.othersLeftOut && !onlyOthersDeferred {
		own = p.Outbox.Take(p.MaxEntryBytes, &p.memory)
	}
	if ownDeferred && own.ID != 0 {
		return own, nil, false
	}
	room := p.MaxEntryBytes - outbox.EntryWeight(len(own.Requests), own.ReplyBytes)
	others, p.othersLeftOut, reap = p.takeSubmitted(room, len(own.Requests))
	if own.ID == 0 && len(others) == 0 {
		own = p.Outbox.Take(p.MaxEntryBytes, &p.memory)
	}
	return own, others, reap
}

// takeSubmitted dequeues batches of other nodes and agents for the next entry. Its parameters are the
// outbox.EntryWeight that the entry can still take, and the bytes of requests that it already holds. It takes at least
// one batch, unless that would exceed maxRequestsBytes, in which case noRoom is true. It also reports in reap whether
// WantReap has asked for an entry, and clears that flag.
func (p *Proposer) takeSubmitted(room, present int) (taken []pendingBatch, noRoom, reap bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for ; n < len(p.batches); n++ {
		bytes := len(p.batches[n].Section.Requests)
		noRoom = present > 0 && present+bytes > maxRequestsBytes
		if noRoom {
			break
		}
		present += bytes
		room -= outbox.EntryWeight(bytes, p.batches[n].ReplyBytes)
		if room < 0 && n > 0 {
			break
		}
	}
	noRoom = noRoom && n == 0
	taken, reap = p.batches[:n:n], p.reap
	p.batches, p.reap = p.batches[n:], false
	return taken, noRoom, reap
}
