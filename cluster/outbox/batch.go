package outbox

import (
	"slices"
	"sort"

	"holdfast/fsm"
)

// Batch is a number of groups that are sent to the leader together.
type Batch struct {
	fsm.Section
	ID         uint64            // 0 if there was nothing to send
	Reads      []*fsm.GroupReads // only in a batch from a follower of 0.2.0
	ReplyBytes int               // expected
	Again      bool              // some of the requests were in another batch before
	numbers    []span            // of the requests, in their order
	senders    int
}

// Groups returns how many groups the batch has.
func (b *Batch) Groups() int { return len(b.numbers) }

// Senders returns how many connections wait for the batch. A chain counts once, however many groups it has there.
func (b *Batch) Senders() int { return b.senders }

// Numbers returns those of the requests in a batch from Take, in their order.
func (b *Batch) Numbers() []uint64 {
	numbers := make([]uint64, 0, b.Count)
	for _, s := range b.numbers {
		for i := range uint64(s.count) {
			numbers = append(numbers, s.first+i)
		}
	}
	return numbers
}

// Answer is the leader's answer to a batch.
type Answer struct {
	Replies []fsm.Reply   // to the requests
	Fates   fsm.Fates     // of the requests
	Index   uint64        // of the entry; 0 from a leader of cluster version 1
	Reads   [][]fsm.Reply // for each of Batch.Reads: the replies to the first reads, usually to all
}

// Fate returns the fate of the write that has Replies[i].
func (a *Answer) Fate(i int) fsm.Fate { return a.Fates.At(i).Or(a.Replies[i]) }

// EntryWeight is the part of an entry's size that a number of requests takes. Long replies count as well,
// because every node has all replies of an entry in memory.
func EntryWeight(requestBytes, replyBytes int) int { return requestBytes + replyBytes/16 }

// span is a range of request numbers.
type span struct {
	first uint64
	count int
}

func (s span) last() uint64 { return s.first + uint64(s.count) - 1 }

// WakeAt returns how many groups wait. Until the next take, wake is called only when at least count
// of them wait.
func (o *Outbox) WakeAt(count int) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.minWaiting = max(1, count)
	return len(o.waiting)
}

// Take puts waiting groups into a batch: up to a weight of max, but at least one group. The requests are
// copied into memory, which is replaced if it is too small.
func (o *Outbox) Take(max int, memory *[]byte) (b Batch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.minWaiting = 1
	o.waiting = slices.DeleteFunc(o.waiting, func(g *group) bool { return g.ended })
	ready := o.ready()
	if o.incarnation == 0 || len(ready) == 0 {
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
	b.numbers = make([]span, 0, taken)
	b.Section = fsm.Section{Incarnation: o.incarnation, LowWater: o.lowWater(), Requests: slices.Grow((*memory)[:0], size)}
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
		g.sent++
		if g.onSend != nil {
			g.onSend(fsm.RequestID{Incarnation: o.incarnation, Seq: g.first}, g.count)
		}
	}
	if cap(b.Requests) <= 2*max { // do not keep the memory of one huge request
		*memory = b.Requests
	}
	o.waiting = slices.Delete(o.waiting, 0, taken)
	return b
}

// ready returns the first waiting groups, which may be sent. Nothing follows a request that has timed out until the low-water mark
// bars that, or it could run after its client's next one. The older requests that hold the mark down are about to end too.
func (o *Outbox) ready() []*group {
	if o.lowWater() >= o.timedOut {
		return o.waiting
	}
	o.collectWaiting()
	older := sort.Search(len(o.waiting), func(i int) bool { return o.waiting[i].first > o.timedOut })
	return o.waiting[:older]
}

// Resend makes the groups of a batch wait again, or those of all batches if id is 0. The leader
// that they were sent to may never answer.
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

// collectWaiting puts all groups that are not on their way into waiting, in their order.
func (o *Outbox) collectWaiting() {
	o.waiting = o.waiting[:0]
	for _, g := range o.groups {
		if g.batch == 0 && g.encoded != nil && !g.ended {
			o.waiting = append(o.waiting, g)
		}
	}
}

// Answered takes the answer to a batch. If there are fewer replies than requests, the others have not run: a
// node may shorten an agent's batch.
func (o *Outbox) Answered(b Batch, answer Answer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	next := 0 // in answer.Replies
	for _, s := range b.numbers {
		n := min(s.count, len(answer.Replies)-next)
		for i, reply := range answer.Replies[next:][:n] {
			if len(reply) > 0 {
				o.answer(s.first+uint64(i), reply, answer.Fate(next+i))
			}
		}
		next += n
		if n < s.count {
			if g := o.find(s.first); g != nil {
				g.shorten(n)
			}
		}
	}
	if len(answer.Replies) < b.Count {
		o.collectWaiting()
	}
	o.trim()
}
