package readindex

import (
	"context"
	"runtime"
	"sync"
	"time"

	"holdfast/internal/overlap"
)

// lanes lets the RPCs of several batchers overlap, so that on a long path a read does not wait for the RPC before its own.
type lanes struct {
	window func() int // how many lanes are in use
	lanes  [overlap.MaxReads]batcher
}

func newLanes(window func() int, start func(done func(Point, error))) *lanes {
	l := &lanes{window: window}
	for i := range l.lanes {
		l.lanes[i].start = start
	}
	return l
}

// confirm uses the lane that is free, or likely to be so first.
func (l *lanes) confirm(ctx context.Context) (Point, error) {
	best := &l.lanes[0]
	for i := 1; i < l.window(); i++ {
		if l.lanes[i].busySince().Before(best.busySince()) {
			best = &l.lanes[i]
		}
	}
	return best.confirm(ctx)
}

func (l *lanes) abort(sentBefore time.Time, err error) {
	for i := range l.lanes {
		l.lanes[i].abort(sentBefore, err)
	}
}

// batcher shares one RPC among all reads that arrived before it was sent. Invariant:
// at most one RPC is on its way, and the reads in waiting arrived after it was sent.
type batcher struct {
	// start sends an RPC. It calls done at least once, from any goroutine.
	start func(done func(Point, error))

	channels sync.Pool // of chan result

	mu      sync.Mutex
	waiting []chan result
	spare   []chan result      // reused for waiting
	done    func(Point, error) // answers the RPC on its way; nil without one
	asked   time.Time          // when it was sent
}

type result struct {
	point Point
	err   error
}

// confirm returns the answer to an RPC that is sent after the call.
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
		return Point{}, ctx.Err() // ch is not reused: its answer may still come
	}
}

// send sends an RPC for all reads that wait. The caller holds mu, and send unlocks it.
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
	b.done, b.asked = done, time.Now()
	b.mu.Unlock()
	b.start(done)
}

// sendNext sends the next RPC after a batch has been answered. An RPC costs this node and
// another a few system calls and wakeups, so under load many reads should share it. The clients
// that have just been answered therefore run first, and may send another read before the RPC leaves.
func (b *batcher) sendNext(batch []chan result) {
	runtime.Gosched()
	clear(batch)
	b.mu.Lock()
	b.spare = batch[:0]
	b.send()
}

// busySince returns when the RPC on its way was sent, or the zero time without one.
func (b *batcher) busySince() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.done == nil {
		return time.Time{}
	}
	return b.asked
}

// abort answers the RPC on its way with an error, if it was sent before sentBefore.
func (b *batcher) abort(sentBefore time.Time, err error) {
	b.mu.Lock()
	done := b.done
	if done == nil || b.asked.After(sentBefore) {
		b.mu.Unlock()
		return
	}
	b.mu.Unlock()
	done(Point{}, err)
}
