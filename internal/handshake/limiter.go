// Package handshake bounds the processor time that a node spends on the TLS handshakes of its clients. It does not
// depend on crypto/tls, so a simulation can run it around a handshake of its own, in virtual time.
package handshake

import (
	"container/list"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Limiter keeps a storm of new connections from starving Raft and the established connections. It is safe for
// concurrent use.
//
// A handshake costs as much processor time as dozens of commands, and Go has no goroutine priorities: with thousands of
// runnable handshakes, a heartbeat waits behind all of them. Clients then time out and redial, so the overload sustains
// itself. A handshake therefore computes only while it holds one of a few slots.
//
//  1. A handshake takes a slot when input has arrived, and releases it before it reads or writes again. Otherwise a
//     silent or slow client would delay the others.
//  2. There is one slot fewer than processors, but at least one. A computation that takes long in wall time was held up
//     by a cgroup's quota or a busy host, so after a burst allowance its slot pauses for as long as it was held. A limit
//     on concurrency alone would let one slot use up a small quota. Other computations cause only a short pause, unless
//     they run on the only processor, because the agents of a dead node are waiting for them.
//  3. A connection whose peer has closed it is dropped before its first computation. After a stall, the listener's
//     backlog is full of such connections.
//  4. Handshakes that have begun go before new ones. Otherwise their clients would give up, and the work done for them
//     would be lost.
//  5. New handshakes are served newest first. In order of arrival, a long queue would make every client time out just
//     before its turn. One in oldestEvery is the oldest instead, so that a patient client does not starve, and so that
//     abandoned connections leave the queue.
//  6. At most QueueLimit new handshakes wait, each for at most maxWait. A full queue refuses the newcomer, because
//     evicting the oldest would remove just the patient clients.
//
// Accepting and closing a connection, which costs a tenth of a handshake, is not limited. The kernel's backlog is first
// in, first out, so a slower accept loop would find nothing but abandoned connections in it.
//
// See docs/internals/replication.md#tls-handshakes.
type Limiter struct {
	queueLimit atomic.Int64 // see QueueLimit

	hasSpare bool // the process has a processor that no slot uses

	mu       sync.Mutex
	free     []*slot   // the slots that are neither held nor pausing; empty while any handshake waits
	begun    list.List // the waiters that have held a slot before, oldest first
	fresh    list.List // the waiters that have not, oldest first
	admitted int       // number of handshakes that have begun to compute
	pauses   int       // number of pauses that slots have begun
	stats    Stats
}

const (
	// MaxWaiting is the default Limiter.QueueLimit. It has room for a survivor's share of the largest fleet of agents
	// after a node has died.
	MaxWaiting = 4096

	// maxWait is how long a new handshake may wait for a slot. It leaves time to log in within the default auth-timeout.
	maxWait = 8 * time.Second

	// burst is how much pause a rested slot may owe before it takes any.
	burst = 200 * time.Millisecond

	// hinderedTime is the wall time from which a computation counts as held up. It exceeds the cost of an RSA signature.
	hinderedTime = 5 * time.Millisecond

	shortPauseRatio = 8 // a computation that was not held up is this many times as long as its pause

	// maxCharge is the most time that one use of a slot counts for. A longer use means that the process was suspended,
	// which must not be followed by an equally long pause.
	maxCharge = 100 * time.Millisecond

	// oldestEvery is the number of new handshakes among which one is taken from the old end of the queue.
	oldestEvery = 4

	// noticeableWait is the wait for a slot from which a handshake counts in Stats.Delayed.
	noticeableWait = 100 * time.Millisecond
)

var (
	// ErrOverloaded is the error of a handshake that found the queue full, or has waited too long.
	ErrOverloaded = errors.New("too many TLS handshakes are waiting")

	// ErrAbandoned is the error of a handshake whose peer had closed the connection before it began.
	ErrAbandoned = errors.New("the client closed the connection before its TLS handshake began")
)

// Stats describes the work of a Limiter.
type Stats struct {
	Waiting int // number of new handshakes that are waiting for a slot

	// Delayed counts the handshakes that the limit has made wait noticeably, and Refused those that have ended with
	// ErrOverloaded.
	Delayed, Refused int64

	LastThrottled time.Time // when Delayed or Refused last rose; zero if neither has
}

// slot is the right to compute. Only its holder uses it.
type slot struct {
	heldSince time.Time
	restedAt  time.Time // when the slot will have been idle for the pauses that it owes, and has its whole burst again
}

// waiter is a handshake that waits for a slot.
type waiter struct {
	granted chan *slot // buffered, so that granting never blocks
}

// QueueLimit returns the most new handshakes that wait for a slot. Default MaxWaiting.
func (l *Limiter) QueueLimit() int { return int(l.queueLimit.Load()) }

// SetQueueLimit changes QueueLimit. The handshakes that wait already keep their places.
func (l *Limiter) SetQueueLimit(handshakes int) { l.queueLimit.Store(int64(handshakes)) }

// NewLimiter returns the Limiter of a process that runs on the given number of processors, as in GOMAXPROCS.
func NewLimiter(processors int) *Limiter {
	l := &Limiter{hasSpare: processors > 1}
	l.SetQueueLimit(MaxWaiting)
	for range max(processors-1, 1) {
		l.free = append(l.free, &slot{})
	}
	return l
}

// Do calls handshake with a wrapper of conn, and returns its error. handshake must be a server's side, which reads
// before it computes, and must use the wrapper from one goroutine. The wrapper's Read waits for a slot. It fails with
// ErrOverloaded or ErrAbandoned, or with net.ErrClosed if ctx ends meanwhile. Once Do has returned, the wrapper behaves
// like conn. Do does not close conn.
//
// A connection that is not a socket can report that its peer has closed it with a method PeerClosed() bool.
func (l *Limiter) Do(ctx context.Context, conn net.Conn, handshake func(net.Conn) error) error {
	c := &limitedConn{Conn: conn, ctx: ctx, limiter: l}
	defer c.finish()
	return handshake(c)
}

// Stats returns the current figures.
func (l *Limiter) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	stats := l.stats
	stats.Waiting = l.fresh.Len()
	return stats
}

// admit returns the slot for the first computation of the handshake on conn.
func (l *Limiter) admit(ctx context.Context, conn net.Conn) (*slot, error) {
	s, err := l.acquire(ctx, &l.fresh)
	if err != nil {
		return nil, err
	}
	if peerClosed(conn) {
		l.release(s)
		return nil, ErrAbandoned
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.admitted++
	return s, nil
}

// acquire returns a slot, for which it may have to wait in queue, one of the Limiter's two.
func (l *Limiter) acquire(ctx context.Context, queue *list.List) (s *slot, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch last := len(l.free) - 1; {
	case last >= 0:
		s, l.free = l.free[last], l.free[:last]
	case queue == &l.fresh && queue.Len() >= l.QueueLimit():
		err = ErrOverloaded
	default:
		s, err = l.wait(ctx, queue)
	}
	if err == ErrOverloaded {
		l.stats.Refused++
		l.stats.LastThrottled = time.Now()
	}
	if s != nil {
		s.heldSince = time.Now()
	}
	return s, err
}

// wait joins queue and waits for a slot. The caller holds l.mu, which wait unlocks meanwhile.
func (l *Limiter) wait(ctx context.Context, queue *list.List) (s *slot, err error) {
	w := waiter{granted: make(chan *slot, 1)}
	place := queue.PushBack(w)
	since, pauses := time.Now(), l.pauses
	l.mu.Unlock()
	select {
	case s = <-w.granted:
	case <-ctx.Done():
		err = net.ErrClosed
	case <-time.After(maxWait):
		err = ErrOverloaded
	}
	l.mu.Lock()
	if len(w.granted) > 0 { // a slot was granted just as the wait ended
		s, err = <-w.granted, nil
	}
	queue.Remove(place)
	// A long wait without any pause is a stall of the process, not an effect of the limit.
	if queue == &l.fresh && l.pauses > pauses && time.Since(since) >= noticeableWait {
		l.stats.Delayed++
		l.stats.LastThrottled = time.Now()
	}
	return s, err
}

// release charges a slot for the time that it was held, and passes it on, after a pause if its burst is used up.
func (l *Limiter) release(s *slot) {
	now := time.Now()
	held := min(now.Sub(s.heldSince), maxCharge)
	pause := held
	if l.hasSpare && held < hinderedTime {
		pause /= shortPauseRatio
	}
	owed := max(s.restedAt.Sub(now.Add(-held)), 0) + pause
	s.restedAt = now.Add(owed)
	if owed <= burst {
		l.grant(s)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pauses++
	time.AfterFunc(owed-burst, func() { l.grant(s) })
}

// grant gives a slot to the next waiter, or else makes it free.
func (l *Limiter) grant(s *slot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var next any
	switch {
	case l.begun.Len() > 0:
		next = l.begun.Remove(l.begun.Front())
	case l.fresh.Len() == 0:
		l.free = append(l.free, s)
		return
	case l.admitted%oldestEvery == 0:
		next = l.fresh.Remove(l.fresh.Front())
	default:
		next = l.fresh.Remove(l.fresh.Back())
	}
	next.(waiter).granted <- s
}
