package propose

import (
	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/outbox"
	"holdfast/cluster/storage"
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
	full := len(p.batches)+len(p.held) >= maxBatches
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

// maxRequestsBytes is the hard limit on the total size of the requests in one entry. The log would write a longer
// entry, but could not read it back.
const maxRequestsBytes = storage.MaxEntryBytes - 1<<20

// takeRequests returns the batches for the next entry: at most one from the leader's own outbox, and those that other
// nodes and agents have submitted. reap reports whether an entry is wanted even without requests.
func (p *Proposer) takeRequests() (own outbox.Batch, others []pendingBatch, reap bool) {
	if !p.othersLeftOut {
		own = p.Outbox.Take(p.MaxEntryBytes, &p.memory)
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
