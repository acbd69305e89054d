// Package outbox holds clients' requests until they are answered. It gives each an id, so that a request can be
// resubmitted to another leader or node and is still applied exactly once.
//
//	outbox.go    pending requests, and the batches in which they are sent
//	group.go     what one connection submits at a time: writes, and the reads between them
//	pool.go      memory that groups reuse
//	delay.go     how long a batch waits for more requests
//	overlap.go   how many batches may be in flight
//	blocking.go  blocked clients
//	errors.go    the errors for a request that got no reply
package outbox

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"holdfast/fsm"
)

// Outbox holds this node's requests from the time when a connection hands them in until they are
// answered. Each request has an id: (incarnation, number). The outbox sends it to the leader under
// this id, and again to every new leader, until it is answered. The keyspace runs each id only
// once.
type Outbox struct {
	timeout time.Duration
	room    *semaphore.Weighted // in bytes
	max     int64
	wake    func()    // called when there is something to take
	spare   sync.Pool // of *groupMemory

	mu          sync.Mutex
	incarnation uint64   // 0 until this node is registered in the log
	next        uint64   // number of the next request
	groups      []*group // by number, from the first unanswered one
	waiting     []*group // the groups to be sent, in the order in which they came
	minWaiting  int      // wake is called when at least so many groups wait
	lastBatch   uint64   // id of the last batch taken
	closed      bool

	watched      map[<-chan struct{}]bool // by the Done of a context: see watch
	appliedIndex uint64                   // the last entry that applied was called for
}

// New returns an empty outbox. Requests are given up after timeout. wake is called when there is something
// to take. The requests in the outbox have about maxBytes at most.
func New(timeout time.Duration, maxBytes int64, wake func()) *Outbox {
	return &Outbox{
		timeout: timeout, room: semaphore.NewWeighted(maxBytes), max: maxBytes, wake: wake,
		next: 1, minWaiting: 1, watched: map[<-chan struct{}]bool{},
	}
}

// Write returns one reply to each request, in order, or an error that says what happened to all of them.
// Replies to the last reads may be missing: see withoutState. replyBytes is the expected size of all
// replies. Write blocks while the outbox is full.
func (o *Outbox) Write(ctx context.Context, requests []fsm.Request, replyBytes int) ([]fsm.Reply, error) {
	size := requestsSize(requests)
	if err := CheckSize(size); err != nil {
		return nil, err
	}
	weight := min(int64(size), o.max)
	if err := o.room.Acquire(ctx, weight); err != nil {
		return nil, ErrNoLeader
	}
	defer o.room.Release(weight)

	since := time.Now() // a group that is deferred keeps its deadline, and its place among the others
	for {
		g := newGroup(requests, replyBytes, since)
		if err := o.send(ctx, g, requests, size); err != nil {
			return nil, err
		}
		if !g.deferred {
			return withoutState(requests, fsm.GroupReplies(requests, g.replies, g.readReplies)), nil
		}
	}
}

// send gives the writes of a group their numbers, and waits until the group has ended.
func (o *Outbox) send(ctx context.Context, g *group, requests []fsm.Request, size int) error {
	memory := o.takeMemory(size)
	defer o.keepMemory(memory)
	g.done = memory.done

	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		return ErrClosed
	}
	g.first = o.next
	o.next += uint64(len(g.replies))
	o.groups = append(o.groups, g)
	o.watch(ctx, g)
	o.mu.Unlock()

	writes, reads := fsm.EncodeGroup(memory.encoded, requests, g.first)

	o.mu.Lock()
	g.encoded, g.reads = writes, reads
	if !g.ended {
		o.enqueue(g)
	}
	wake := len(o.waiting) >= o.minWaiting
	o.mu.Unlock()
	if wake {
		o.wake()
	}
	return <-g.done
}

// enqueue makes a group wait until it is sent, before those that came later: it may be one that was deferred.
func (o *Outbox) enqueue(g *group) {
	at := len(o.waiting)
	for at > 0 && o.waiting[at-1].since.After(g.since) {
		at--
	}
	o.waiting = slices.Insert(o.waiting, at, g)
}

// requestsSize returns a little more than the encoded size of the requests.
func requestsSize(requests []fsm.Request) int {
	size := 0
	for _, request := range requests {
		size += 16
		for _, call := range request.Calls {
			size += 8
			for _, arg := range call.Args {
				size += len(arg) + 5
			}
		}
	}
	return size
}

// Register sets the incarnation for all requests that are sent from now on; 0 means that none can be sent.
// Under a new incarnation a request would count again. So those that may have run are given up.
func (o *Outbox) Register(incarnation uint64) {
	o.mu.Lock()
	for _, g := range o.groups {
		if g.sent > 0 && !g.ended {
			g.end(g.outcomeError())
		}
	}
	o.trim()
	o.incarnation = incarnation
	o.mu.Unlock()
	o.wake()
}

// Batch is a number of groups that are sent to the leader together.
type Batch struct {
	fsm.Section
	ID         uint64 // 0 if there was nothing to send
	Reads      []*fsm.GroupReads
	ReplyBytes int    // expected
	Again      bool   // some of the requests were in another batch before
	numbers    []span // of the requests, in their order
}

// Groups returns how many groups the batch has.
func (b *Batch) Groups() int { return len(b.numbers) }

// Answer is the leader's answer to a batch.
type Answer struct {
	Replies []fsm.Reply   // to the writes
	Fates   fsm.Fates     // of the writes
	Index   uint64        // of the entry; 0 if the leader has a version that does not run reads
	Reads   [][]fsm.Reply // for each group with reads: the replies to the first reads, usually to all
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

// Incarnation returns what Register has set.
func (o *Outbox) Incarnation() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.incarnation
}

// Registered reports whether requests can be sent.
func (o *Outbox) Registered() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.incarnation != 0
}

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
	if o.incarnation == 0 || len(o.waiting) == 0 {
		return Batch{}
	}
	taken, size, total := 0, 0, 0
	for _, g := range o.waiting {
		total += EntryWeight(len(g.encoded)+len(g.reads), g.replyBytes)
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
		b.Count += len(g.replies)
		b.numbers = append(b.numbers, span{g.first, len(g.replies)})
		b.ReplyBytes += g.replyBytes
		if g.reads != nil {
			b.Reads = append(b.Reads, &fsm.GroupReads{Incarnation: o.incarnation, First: g.first, Encoded: g.reads})
		}
		g.batch = o.lastBatch
		b.Again = b.Again || g.sent > 0
		g.sent++
	}
	if cap(b.Requests) <= 2*max { // do not keep the memory of one huge request
		*memory = b.Requests
	}
	o.waiting = slices.Delete(o.waiting, 0, taken)
	return b
}

// lowWater returns the number up to which no request waits for an answer any more.
func (o *Outbox) lowWater() uint64 {
	if len(o.groups) == 0 {
		return o.next - 1
	}
	return o.groups[0].first - 1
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

// Reads returns the reads of all groups that may be in the log.
func (o *Outbox) Reads() (reads []*fsm.GroupReads) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.groups {
		if g.readsOpen && g.sent > 0 && !g.ended {
			reads = append(reads, &fsm.GroupReads{Incarnation: o.incarnation, First: g.first, Encoded: g.reads})
		}
	}
	return reads
}

// Applied takes the replies to this node's requests from the entry at index. A restored snapshot has
// none.
func (o *Outbox) Applied(index uint64, results []fsm.Result, reads []*fsm.GroupReads) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.appliedIndex = index
	for _, r := range results {
		if r.Incarnation == o.incarnation && r.Reply != nil {
			o.answer(r.Seq, r.Reply, r.Fate.Or(r.Reply))
		}
	}
	for _, r := range reads {
		if g := o.find(r.First); g != nil && r.Applied {
			g.answerReads(r.Replies, index)
		}
	}
	o.finishReads()
}

// finishReads ends the groups whose reads nobody can run any more.
func (o *Outbox) finishReads() {
	for _, g := range o.groups {
		g.appliedHere(o.appliedIndex)
	}
	o.trim()
}

// find returns the group that a write belongs to, or nil if it was answered before.
func (o *Outbox) find(seq uint64) *group {
	i := sort.Search(len(o.groups), func(i int) bool { return o.groups[i].first > seq }) - 1
	if i < 0 {
		return nil
	}
	return o.groups[i]
}

func (o *Outbox) answer(seq uint64, reply fsm.Reply, fate fsm.Fate) {
	if g := o.find(seq); g != nil {
		g.answer(seq, reply, fate)
	}
}

// trim removes the ended groups at the front. That raises the low-water mark.
func (o *Outbox) trim() {
	n := 0
	for n < len(o.groups) && o.groups[n].ended {
		n++
	}
	o.groups = slices.Delete(o.groups, 0, n)
}

// watch makes sure that a group is given up when its context ends. A connection has one context for all its groups. To
// watch that once costs less than a select for each group.
func (o *Outbox) watch(ctx context.Context, g *group) {
	gone := ctx.Done()
	g.gone = gone
	if gone != nil && !o.watched[gone] {
		o.watched[gone] = true
		context.AfterFunc(ctx, func() { o.abandon(gone) })
	}
}

// abandon gives up the groups of a client that has gone.
func (o *Outbox) abandon(gone <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.watched, gone)
	for _, g := range o.groups {
		if g.gone == gone && !g.ended {
			g.end(g.outcomeError())
		}
	}
	o.trim()
}

// NotRun takes the news that a batch was refused. The reason ends its groups; without one they can be sent
// again. If id is 0, it ends the groups that wait. A group that was also in another batch does not end: it has
// to be sent again, to learn whether it ran.
func (o *Outbox) NotRun(id uint64, why error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.groups {
		if g.batch != id || g.ended || g.encoded == nil {
			continue
		}
		if id != 0 {
			g.sent--
		}
		if g.sent == 0 && why != nil {
			g.end(why)
		}
	}
	o.trim()
}

// GiveUp ends the groups of a batch that no node would take, or those that wait if id is 0. A group that was also in another
// batch ends as uncertain.
func (o *Outbox) GiveUp(id uint64, why error) {
	o.NotRun(id, why)
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.groups {
		if g.batch == id && g.sent > 0 && !g.ended {
			g.end(g.outcomeError())
		}
	}
	o.trim()
	o.collectWaiting()
}

// Refuse ends the groups that have waited since a time without being sent. Later ones get an attempt of their own.
func (o *Outbox) Refuse(since time.Time, why error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.groups {
		if !g.ended && g.encoded != nil && g.batch == 0 && g.sent == 0 && !g.since.After(since) {
			g.end(why)
		}
	}
	o.trim()
}

// Expire gives up every group that is older than the timeout. The next batch has a low-water mark
// above their numbers, so that they cannot run after that. It reports whether one of them had been
// sent.
func (o *Outbox) Expire(now time.Time) (sent bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.groups {
		if !g.ended && now.Sub(g.since) >= o.timeout {
			sent = sent || g.sent > 0
			g.end(g.outcomeError())
		}
	}
	o.trim()
	if len(o.waiting) > len(o.groups) { // while no batch is taken, ended groups would pile up
		o.collectWaiting()
	}
	return sent
}

// Close refuses further requests.
func (o *Outbox) Close() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
}

// Abort ends all groups that are left.
func (o *Outbox) Abort() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.groups {
		if !g.ended {
			g.end(g.outcomeError())
		}
	}
	o.trim()
}

// Pending counts the unanswered requests.
func (o *Outbox) Pending() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := 0
	for _, g := range o.groups {
		if !g.ended {
			n += len(g.replies)
		}
	}
	return n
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
	for i, reads := range answer.Reads {
		if g := o.find(b.Reads[i].First); g != nil {
			g.answerReads(reads, answer.Index)
		}
	}
	o.finishReads()
}
