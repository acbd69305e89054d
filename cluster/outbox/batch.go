package outbox

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"holdfast/fsm"
)

// Batch is the groups of requests that one node or agent sends to the leader in one message. The embedded Section holds
// the encoded requests, in the form in which they enter the log.
type Batch struct {
	fsm.Section
	ID           uint64            // identifies the batch within its outbox; 0 if Take had nothing to send
	Reads        []*fsm.GroupReads // Reads run between the batch's writes without entering the log. Only nodes of release 0.2.0 send them.
	ReplyBytes   int               // estimated total size of the replies
	Again        bool              // whether an earlier batch, which may have been applied, carried some of the requests
	QuickScripts bool              // whether Room counts scripts as quick: see fsm.BehindScripts
	numbers      []span            // sequence numbers of the requests: one span per group, in batch order
	senders      int
	resubmits    bool // whether the batch has a group that was deferred before
}

// Groups returns the number of groups in a batch from Take. A group is the requests that one connection submitted
// together.
func (b *Batch) Groups() int { return len(b.numbers) }

// Senders returns how many client connections wait for the batch. A connection with several groups in it (see Chain)
// counts at most once.
func (b *Batch) Senders() int { return b.senders }

// Numbers returns the sequence numbers of the batch's requests, in order. It is valid only for a batch from Take.
func (b *Batch) Numbers() []uint64 {
	numbers := make([]uint64, 0, b.Count)
	for _, s := range b.numbers {
		for i := range uint64(s.count) {
			numbers = append(numbers, s.first+i)
		}
	}
	return numbers
}

// Answer is the result of applying a batch, as the leader or an agent's node reports it.
type Answer struct {
	Replies []fsm.Reply   // replies in batch order; an agent's node may answer only the first requests
	Fates   fsm.Fates     // typed outcome of each request, parallel to Replies
	Index   uint64        // log index of the entry that holds the batch; 0 at an agent, or from a version 1 leader
	Reads   [][]fsm.Reply // for each element of Batch.Reads, the replies to a prefix of its reads, usually to all

	// Work has the fsm.Result.Load of the expensive requests, by their position in Replies. It is usually nil.
	Work map[int]int
}

// Fate returns the typed outcome of the i-th request. If the sender of the answer stated none, it is derived from the
// reply's text.
func (a *Answer) Fate(i int) fsm.Fate { return a.Fates.At(i).Or(a.Replies[i]) }

// EntryWeight returns how many bytes some requests count toward the size limit of a log entry. Their expected replies
// count with a sixteenth of their size, because every node holds all replies of an entry in memory.
func EntryWeight(requestBytes, replyBytes int) int { return requestBytes + replyBytes/16 }

// span is a range of consecutive request sequence numbers.
type span struct {
	first uint64
	count int
}

func (s span) last() uint64 { return s.first + uint64(s.count) - 1 }

// WakeAt returns how many groups are waiting to be sent. Until the next Take, Write calls the outbox's wake callback
// only when at least count groups are waiting.
func (o *Outbox) WakeAt(count int) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.minWaiting = max(1, count)
	return len(o.waiting)
}

// Take moves waiting groups into a new batch, and counts them as sent. It takes groups up to an EntryWeight of max, but
// at least one. The batch has ID 0 if nothing may be sent.
//
// The encoded requests are copied into the caller's reusable buffer *memory, which is replaced if it is too small. The
// batch's Requests are therefore valid only until the next Take with that buffer.
func (o *Outbox) Take(max int, memory *[]byte) (b Batch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.minWaiting = 1
	o.waiting = slices.DeleteFunc(o.waiting, func(g *group) bool { return g.ended })
	ready := o.sendable()
	if o.incarnation == 0 || len(ready) == 0 || o.resubmitting > 0 {
		return Batch{}
	}
	taken, size, total := 0, 0, 0
	for _, g := range ready {
		total += EntryWeight(len(g.encoded), g.replyBytes)
		if taken > 0 && total > max {
			break
		}
		size += len(g.encoded)
		taken++
	}
	o.lastBatch++
	b.ID = o.lastBatch
	b.QuickScripts = time.Since(o.deferredAt) > SlowScriptPeriod
	b.numbers = make([]span, 0, taken)
	b.Section = fsm.Section{Incarnation: o.incarnation, LowWater: o.lowWater(), Requests: slices.Grow((*memory)[:0], size)}
	o.receipts.noteLowWater(b.LowWater)
	for _, g := range o.waiting[:taken] {
		b.Requests = append(b.Requests, g.encoded...)
		b.Count += g.count
		b.numbers = append(b.numbers, g.span)
		b.ReplyBytes += g.replyBytes
		if g.chain == nil || g == g.chain.groups[len(g.chain.groups)-1] {
			b.senders++
		}
		g.batch = o.lastBatch
		b.Again = b.Again || g.sent > 0
		b.resubmits = b.resubmits || g.resubmitted
		g.sent++
		if g.onSend != nil {
			g.onSend(fsm.RequestID{Incarnation: o.incarnation, Seq: g.first}, g.count)
		}
	}
	if cap(b.Requests) <= 2*max { // do not retain a buffer that one huge request has inflated
		*memory = b.Requests
	}
	o.waiting = slices.Delete(o.waiting, 0, taken)
	return b
}

// sendable returns the leading waiting groups that may be sent now. After a request has timed out, newer requests are
// held back until the low-water mark has passed it; otherwise the timed-out request could still run after its client's
// next one. The delay lasts until the older requests are answered or given up, and so at most for the outbox's timeout.
// The caller holds mu.
func (o *Outbox) sendable() []*group {
	if o.lowWater() >= o.timedOut {
		return o.waiting
	}
	slices.SortFunc(o.waiting, func(a, b *group) int { return cmp.Compare(a.first, b.first) })
	older := sort.Search(len(o.waiting), func(i int) bool { return o.waiting[i].first > o.timedOut })
	return o.waiting[:older]
}

// Resend queues the unanswered groups of the batch with the given id for sending again, or those of all batches if id
// is 0. The requests keep their ids. Call it when the leader that received them may never answer.
func (o *Outbox) Resend(id uint64) {
	o.mu.Lock()
	for _, g := range o.groups {
		if id == 0 || g.batch == id {
			g.batch = 0
		}
	}
	o.collectWaiting()
	o.mu.Unlock()
	o.wake()
}

// collectWaiting rebuilds the send queue from all groups that are encoded, not ended and not in flight, oldest
// first. The caller holds mu.
func (o *Outbox) collectWaiting() {
	o.waiting = o.waiting[:0]
	for _, g := range o.groups {
		if g.batch == 0 && g.encoded != nil && !g.ended {
			o.waiting = append(o.waiting, g)
		}
	}
	slices.SortStableFunc(o.waiting, func(a, b *group) int { return a.since.Compare(b.since) })
}

// Answered distributes an Answer's replies to the groups of batch b. If there are fewer replies than requests, the
// remaining requests have not run, because a node may run only the beginning of an agent's batch. That holds even for a
// resent batch, which an earlier attempt may have run in full: a node answers a batch marked Again at least up to its
// first deferred request (see agents.Service.WriteForAgent).
func (o *Outbox) Answered(b Batch, answer Answer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	next := 0 // index of the next unused element of answer.Replies
	for _, s := range b.numbers {
		n := min(s.count, len(answer.Replies)-next)
		for i, reply := range answer.Replies[next:][:n] {
			if len(reply) > 0 {
				o.answer(s.first+uint64(i), reply, answer.Fate(next+i), answer.Work[next+i])
			}
		}
		next += n
		if n < s.count {
			if g := o.find(s.first); g != nil {
				g.shorten(n)
				if !g.ended && g.sent == 0 && o.isLatePop(g) {
					g.end(ErrNoRoom)
				}
			}
		}
	}
	if len(answer.Replies) < b.Count {
		o.collectWaiting()
	}
	o.trim()
}
