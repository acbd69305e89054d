package propose

import (
	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/cluster/storage"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/overlap"
)

// batch is an outbox.Batch at the leader.
type batch struct {
	outbox.Batch
	answer func(outbox.Answer, error) // is called exactly once
}

// maxBatches bounds the batches of other nodes and of agents that wait at the leader. Each has at most overlap.MaxWrites in flight.
const maxBatches = 256 * overlap.MaxWrites

// Submit takes a batch of another node or of an agent. answer is called once, and must not block.
func (p *Proposer) Submit(b outbox.Batch, answer func(outbox.Answer, error)) {
	p.mu.Lock()
	full := len(p.batches) >= maxBatches
	if !full && p.Leader.IsSelf() {
		p.batches = append(p.batches, batch{b, answer})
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
		var e wire.Encoder
		appendAnswer(&e, answer)
		respond(e.Buf, err)
	})
}

// ownBatch ignores the replies, because the outbox gets them when this node applies the entry.
func (p *Proposer) ownBatch(own outbox.Batch) batch {
	resendIfLost := func(_ outbox.Answer, err error) {
		if err != nil {
			p.Outbox.Resend(own.ID)
		}
	}
	return batch{own, resendIfLost}
}

// turnOf returns 0 for a batch that has to be before others in the next entry, and 1 for others.
func (p *Proposer) turnOf(b batch) int {
	if p.deferred[b.Section.Incarnation] {
		return 0
	}
	return 1
}

func (p *Proposer) noteTurn(b batch, fates fsm.Fates) {
	if fates.At(0) != fsm.FateDeferred || b.BeginsInChain() { // a broken chain is no sign of a full entry
		return
	}
	if p.deferred == nil {
		p.deferred = map[uint64]bool{}
	}
	p.deferred[b.Section.Incarnation] = true
}

// maxRequestsBytes is how long the requests in an entry may be together. The log would write an entry that is too long, but
// could not read it any more.
const maxRequestsBytes = storage.MaxEntryBytes - 1<<20

// takeRequests returns the requests for the next entry. It also returns whether an entry is wanted even without any. What was
// deferred comes without that of other nodes, if possible, because it may be their requests that take long.
func (p *Proposer) takeRequests() (own outbox.Batch, others []batch, reap bool) {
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

// takeSubmitted returns batches of other nodes: up to a weight of room, but at least one if the entry can hold it beside the
// present bytes.
func (p *Proposer) takeSubmitted(room, present int) (taken []batch, noRoom, reap bool) {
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
