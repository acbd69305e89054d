package readindex

import (
	"context"
	"runtime"
	"sync"
	"time"

	"holdfast/internal/overlap"
)

// batchers spreads reads over several batcher values so that their RPCs overlap. Between distant nodes, a read then
// need not wait for the previous RPC to return before its own is sent.
type batchers struct {
	window   func() int // returns how many RPCs may be in flight, which is the number of batchers in use
	batchers [overlap.MaxReads]batcher
}

func newBatchers(window func() int, start func(done func(Point, error))) *batchers {
	l := &batchers{window: window}
	for i := range l.batchers {
		l.batchers[i].start = start
	}
	return l
}

// confirm returns a read point from an RPC that is sent after the call. It uses an idle batcher, or else the one whose
// RPC has been in flight longest.
func (l *batchers) confirm(ctx context.Context) (Point, error) {
	best := &l.batchers[0]
	for i := 1; i < l.window(); i++ {
		if l.batchers[i].busySince().Before(best.busySince()) {
			best = &l.batchers[i]
		}
	}
	return best.confirm(ctx)
}

func (l *batchers) abort(sentBefore time.Time, err error) {
	for i := range l.batchers {
		l.batchers[i].abort(sentBefore, err)
	}
}

// batcher shares one read index RPC among all reads that arrived before it was sent. At most one RPC is in flight.
// Reads that arrive meanwhile wait for the next one, because an RPC sent before a read proves nothing about it.
type batcher struct {
	// start sends one RPC. It must call done at least once, from any goroutine; only the first call counts.
	start func(done func(Point, error))

	channels sync.Pool // reusable channels of type chan result

	mu      sync.Mutex
	waiting []chan result
	spare   []chan result      // empty slice that becomes the next batcher.waiting, to save an allocation
	done    func(Point, error) // completes the in-flight RPC; nil if there is none
	sentAt  time.Time          // when the in-flight RPC was sent
}

type result struct {
	point Point
	err   error
}

// confirm returns a read point from an RPC that is sent after the call, or the error of that RPC or of ctx.
func (b *batcher) confirm(ctx context.Context) (Point, error) {
	ch, _ := b.channels.Get().(chan result)
	if ch == nil {
		ch = make(chan result, 1)
	}
	b.mu.Lock()
	b.waiting = append(b.waiting, ch)
	if b.done == nil {
		b.send()
	} else {
		b.mu.Unlock()
	}
	select {
	case r := <-ch:
		b.channels.Put(ch)
		return r.point, r.err
	case <-ctx.Done():
		return Point{}, ctx.Err() // the channel is not pooled again, because its result may still arrive
	}
}

// send sends one RPC for all waiting reads, if there are any. The caller holds mu, and send unlocks it.
func (b *batcher) send() {
	batch := b.waiting
	if len(batch) == 0 {
		b.done = nil
		b.mu.Unlock()
		return
	}
	b.waiting, b.spare = b.spare, nil
	var once sync.Once
	done := func(point Point, err error) {
		once.Do(func() {
			for _, ch := range batch {
				ch <- result{point, err}
			}
			go b.sendNext(batch)
		})
	}
	b.done, b.sentAt = done, time.Now()
	b.mu.Unlock()
	b.start(done)
}

// sendNext sends the next RPC after the reads in batch have been answered. An RPC costs both nodes several system calls
// and wakeups, so under load many reads should share it. sendNext therefore yields first, which lets the clients that
// were just answered add another read.
func (b *batcher) sendNext(batch []chan result) {
	runtime.Gosched()
	clear(batch)
	b.mu.Lock()
	b.spare = batch[:0]
	b.send()
}

// busySince returns when the in-flight RPC was sent, or the zero time if there is none.
func (b *batcher) busySince() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.done == nil {
		return time.Time{}
	}
	return b.sentAt
}

// abort fails the reads of the in-flight RPC with err, unless that RPC was sent after sentBefore.
func (b *batcher) abort(sentBefore time.Time, err error) {
	b.mu.Lock()
	done := b.done
	if done == nil || b.sentAt.After(sentBefore) {
		b.mu.Unlock()
		return
	}
	b.mu.Unlock()
	done(Point{}, err)
}
