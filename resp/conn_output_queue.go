package resp

import (
	"cmp"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/resp/internal/proto"
)

// pushQueue is the output of a connection that can get messages at any time. Both messages and replies go through it, and a
// separate goroutine writes them, so nobody who sends a message has to wait for a slow client. The connection of a client that reads
// too slowly is closed at the limits of Config, as in Redis (client-output-buffer-limit pubsub). It is safe for concurrent use.
type pushQueue struct {
	env  *environment
	sock *socket

	mu            sync.Mutex
	changed       *sync.Cond
	version       int
	pending       []byte    // what run has not taken yet; nil once closed is set
	writing       int       // number of bytes that run is writing
	written       int64     // number of bytes that it has written
	lastReplyEnd  int64     // what written will be once the last reply is written
	slowUntil     time.Time // until then, awaitWritten does not wait
	overSoftSince time.Time // when the queue exceeded the soft limit; zero if it does not
	closed        bool

	// shared is set for an agent of protocol 2, whose subscriptions each have the output limit to themselves. It is set once, under
	// both mu and hub.mu.
	shared *sharedQueue

	holds    int    // calls of hold without an endHold
	holdsAll bool   // not only invalidations wait, but all messages; false without holds
	held     []byte // what waits for the last endHold; empty without holds
}

// push queues a message. If too much is waiting already, it closes the connection.
func (q *pushQueue) push(m fsm.Reply) { q.add(m, false) }

// add is push. With afterReplies, the message does not come before the replies to commands that run now.
func (q *pushQueue) add(m fsm.Reply, afterReplies bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}
	if q.holdsAll || afterReplies && q.holds > 0 {
		q.held, _ = proto.AppendReply(q.held, m, q.version)
	} else {
		q.pending, _ = proto.AppendReply(q.pending, m, q.version)
	}
	limit := q.env.settings.Load().output[pubsubClass]
	size := int64(len(q.pending) + len(q.held) + q.writing)
	switch {
	case limit.soft == 0 || size <= limit.soft:
		q.overSoftSince = time.Time{}
	case q.overSoftSince.IsZero():
		q.overSoftSince = time.Now()
	}
	overSoftTooLong := !q.overSoftSince.IsZero() && time.Since(q.overSoftSince) > time.Duration(limit.seconds)*time.Second
	if size > q.hardLimit() || overSoftTooLong {
		q.env.limitedLog.Warn("disconnecting slow subscriber", "client", q.sock.nc.RemoteAddr().String(), "bytes", size)
		q.closed, q.pending = true, nil
		q.env.stats.outputLimit.Add(1)
		go q.sock.kill()
	}
	q.changed.Broadcast()
}

// longQueue is the length in bytes above which the connection's own replies wait.
const longQueue = 4 * outputChunk

func (q *pushQueue) isLong() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.pending) > longQueue
}

// awaitShort waits until the queue is not long, or the connection is closed.
func (q *pushQueue) awaitShort() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.pending) > longQueue {
		q.changed.Wait()
	}
}

// send queues replies to the connection's own commands.
func (q *pushQueue) send(replies []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.addReplies(replies)
}

// addReplies is send with mu held.
func (q *pushQueue) addReplies(replies []byte) {
	if q.closed || len(replies) == 0 {
		return
	}
	q.pending = append(q.pending, replies...)
	q.lastReplyEnd = q.written + int64(q.writing+len(q.pending))
	q.changed.Broadcast()
}

// run writes the queue until the connection ends.
func (q *pushQueue) run() {
	var out []byte
	for {
		q.mu.Lock()
		q.written += int64(q.writing)
		q.writing = 0
		q.changed.Broadcast()
		for len(q.pending) == 0 && !q.closed {
			q.changed.Wait()
		}
		if q.closed {
			q.mu.Unlock()
			return
		}
		out, q.pending = q.pending, out[:0]
		if cap(q.pending) > 4*outputChunk {
			q.pending = nil
		}
		q.writing = len(out)
		if q.shared != nil {
			q.shared.reset()
		}
		q.mu.Unlock()
		if q.sock.write(out) != nil {
			q.close()
			return
		}
	}
}

// hold makes the messages that must follow replies wait until endHold, and with all every message.
func (q *pushQueue) hold(all bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.holds++
	q.holdsAll = q.holdsAll || all
}

// endHold reports whether it has ended the last hold. Only then does it queue the replies, and behind them what was held.
func (q *pushQueue) endHold(replies []byte) (last bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.holds--
	if q.holds > 0 {
		return false
	}
	q.addReplies(replies)
	if !q.closed {
		q.pending = append(q.pending, q.held...)
		q.changed.Broadcast()
	}
	q.holdsAll, q.held = false, nil
	return true
}

// hasRoom reports whether a message of this length leaves the queue well below its hard limit.
func (q *pushQueue) hasRoom(bytes int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return int64(len(q.pending)+q.writing+bytes) <= q.hardLimit()/4*3
}

func (q *pushQueue) hardLimit() int64 {
	set := q.env.settings.Load()
	return min(set.pubsubBytes, cmp.Or(set.output[pubsubClass].hard, set.pubsubBytes))
}

// drain waits until everything is written, or the connection is closed.
func (q *pushQueue) drain() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.pending)+q.writing > 0 && !q.closed {
		q.changed.Wait()
	}
}

// drainReplies is drain without the messages behind the last reply.
func (q *pushQueue) drainReplies() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.written < q.lastReplyEnd && !q.closed {
		q.changed.Wait()
	}
}

// isIdle reports whether nothing waits to be written, or would be waited for.
func (q *pushQueue) isIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed || len(q.pending)+q.writing == 0 || time.Now().Before(q.slowUntil)
}

// awaitWritten waits until what is in the queue now has been written. A subscriber that misses the deadline is slow.
func (q *pushQueue) awaitWritten(deadline time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	target := q.written + int64(q.writing+len(q.pending))
	timer := time.AfterFunc(time.Until(deadline), func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.written < target {
			q.slowUntil = time.Now().Add(readerPenalty)
			q.changed.Broadcast()
		}
	})
	defer timer.Stop()
	for q.written < target && !q.closed && !time.Now().Before(q.slowUntil) {
		q.changed.Wait()
	}
}

func (q *pushQueue) protocol() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.version
}

func (q *pushQueue) setVersion(version int) {
	q.mu.Lock()
	q.version = version
	q.mu.Unlock()
}

func (q *pushQueue) isClosed() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed
}

func (q *pushQueue) close() {
	q.mu.Lock()
	q.closed, q.pending = true, nil
	q.changed.Broadcast()
	q.mu.Unlock()
}
