package resp

import (
	"cmp"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/resp/internal/proto"
)

// pushQueue is the output of a connection that can get push messages at any time. Both messages and replies go through
// it, and a separate goroutine writes them, so no publisher has to wait for a slow client. A client that reads too
// slowly is disconnected at the limits of Config, as in Redis (client-output-buffer-limit pubsub). It is safe for
// concurrent use.
type pushQueue struct {
	env  *environment
	sock *socket

	mu            sync.Mutex
	changed       *sync.Cond
	version       int
	pending       []byte    // encoded output that run has not taken yet; nil once closed is set
	writing       int       // number of bytes that run is writing
	written       int64     // total number of bytes that run has written
	lastReplyEnd  int64     // the value that written will have once the last queued reply is written
	slowUntil     time.Time // the client counts as a slow reader until this time, so awaitWritten does not wait for it
	overSoftSince time.Time // since when the queue has been above the soft limit; zero while it is not
	closed        bool

	// shared is set for the connection of an agent that speaks agent protocol 2, where the output limit applies to each
	// subscription separately. It is set once, under both mu and hub.mu.
	shared *sharedQueue

	holds    int    // number of calls of hold that endHold has not ended yet
	holdsAll bool   // an active call of hold delays all messages, and not only invalidations; false if none is active
	held     []byte // encoded messages that wait for the last endHold; empty without holds
}

// push queues a message. If the queue then exceeds its limits, push closes the connection.
func (q *pushQueue) push(m fsm.Reply) { q.add(m, false) }

// add queues a message like push. With afterReplies, any active hold keeps the message behind the replies to the
// commands that are running.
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

// longQueue is the length of a pushQueue, in bytes, above which the connection waits before it adds more replies.
const longQueue = 4 * outputChunk

func (q *pushQueue) isLong() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.pending) > longQueue
}

// awaitShort waits until at most longQueue bytes are pending, or the connection is closed.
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

// addReplies queues replies to the connection's own commands. The caller holds mu.
func (q *pushQueue) addReplies(replies []byte) {
	if q.closed || len(replies) == 0 {
		return
	}
	q.pending = append(q.pending, replies...)
	q.lastReplyEnd = q.written + int64(q.writing+len(q.pending))
	q.changed.Broadcast()
}

// run writes the queued output to the socket until the connection ends.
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

// hold delays messages until endHold, so that they follow the replies to the commands that are about to run. It delays
// every message if all is set, and otherwise only those that are added with afterReplies. Holds nest.
func (q *pushQueue) hold(all bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.holds++
	q.holdsAll = q.holdsAll || all
}

// endHold ends one hold, and reports whether it was the last. Only then does it queue replies, followed by the held
// messages.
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

// hasRoom reports whether the queue can take the given number of bytes and stay within three quarters of its hard
// limit.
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

// drainReplies waits until the last queued reply is written, or the connection is closed. It does not wait for later
// messages.
func (q *pushQueue) drainReplies() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.written < q.lastReplyEnd && !q.closed {
		q.changed.Wait()
	}
}

// isIdle reports whether awaitWritten would return at once, because the queue is empty or closed, or its client counts
// as a slow reader.
func (q *pushQueue) isIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed || len(q.pending)+q.writing == 0 || time.Now().Before(q.slowUntil)
}

// awaitWritten waits until the output that is queued at the time of the call has been written, or until deadline. A
// client that misses the deadline counts as a slow reader, and is not waited for during slowReaderPenalty.
func (q *pushQueue) awaitWritten(deadline time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	target := q.written + int64(q.writing+len(q.pending))
	timer := time.AfterFunc(time.Until(deadline), func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.written < target {
			q.slowUntil = time.Now().Add(slowReaderPenalty)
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
