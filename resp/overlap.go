package resp

import (
	"context"
	"time"

	"holdfast/fsm"
	"holdfast/internal/errcode"
)

// This file decides whether a command batch overlaps the connection's earlier ones, answers the in-flight batches, and
// falls back to running them one at a time. The comment on inflightQueue explains the design.

// startBatch takes the commands out of the connection's batch, and either sends them as an in-flight batch, or runs and
// answers them before it returns.
func (c *conn) startBatch() {
	b := &c.batch
	if b.empty() {
		return
	}
	defer b.reset()
	c.profile.lastRow.Store(b.rows[len(b.rows)-1])
	store, overlaps := c.login.store.(overlapper)
	if overlaps {
		c.traffic.plan, overlaps = store.OverlapPlan()
		overlaps = overlaps && c.traffic.plan.Distant
	}
	follows := !c.inflight.empty()
	if overlaps && c.trySendOverlapped(store, b) {
		c.traffic.noteOverlap(follows)
		return
	}
	c.drainInflight()
	c.runInParts(b)
	if overlaps {
		c.traffic.noteOverlap(follows || c.hasInput())
	}
}

// trySendOverlapped sends a command batch without waiting for its replies, if that is allowed and likely to be faster,
// and reports whether it did. It may first wait for earlier in-flight batches, if the new one does not fit behind them.
func (c *conn) trySendOverlapped(store overlapper, b *batch) bool {
	t := &c.traffic
	t.noteBatch(b, fsm.Prefixes(c.server.settings.Load().touched))
	if !t.isShared() || t.prefersTouches() || !b.mayChain() {
		return false
	}
	// Send even a batch of reads through the log if a write is likely to follow, because that write would have to wait
	// for all reads that are in flight outside the log.
	writeWouldWait := t.expectsWrite() && (c.inflight.chain != nil || t.isBusy())
	logged := hasWrite(b.group) || writeWouldWait
	for !c.inflight.accepts(b, logged) || c.throttle.exceeds(c.inflight.commands, 0, c.inflight.bytes) {
		c.awaitOldestInflight()
	}
	if !c.mayOverlap() {
		return false
	}
	permit, taken := c.throttle.tryPermit(c.throttle.cost(len(b.rows), 0, b.bytes), logged, false)
	if !taken {
		return false
	}
	use := c.server.grants.Begin(b.requests()...)
	sent := c.inflight.send(store, b, logged, use, permit)
	if !sent {
		use.End()
		permit.release()
	}
	return sent
}

// mayOverlap reports whether the connection's state allows in-flight batches. It does not if something has to happen
// between one batch and the next, as with push messages or CLIENT PAUSE, or under READONLY. An in-flight batch gets the
// whole commit timeout, so a batch that has already used part of its timeout cannot become one either.
func (c *conn) mayOverlap() bool {
	getsPushes := c.subs.sub != nil || c.subs.tracker != nil
	return !getsPushes && !c.readOnly && !c.server.pause.on.Load() && !c.isClosing() && c.waits.spent == 0
}

// drainInflight waits for all in-flight batches, and sends their replies.
func (c *conn) drainInflight() {
	for !c.inflight.empty() {
		c.awaitOldestInflight()
		c.out.flush() // send the replies now, because the next wait may be long
	}
}

// awaitOldestInflight waits for the oldest in-flight batch, and answers it and any completed batches behind it. The
// wait counts against the commit timeout of the commands that have yet to be sent. If the client disconnects meanwhile,
// all in-flight batches are dropped.
func (c *conn) awaitOldestInflight() {
	f := c.inflight.list[0]
	if !f.isComplete() {
		c.out.flush()
		ctx := c.waits.begin(forStep)
		select {
		case <-f.done:
		case <-ctx.Done():
		}
		if context.Cause(ctx) == context.DeadlineExceeded {
			// The oldest in-flight batch completes soon: it is older than the unsent commands that have just timed out,
			// so its own timeout has expired too.
			<-f.done
		}
		c.waits.end(forStep)
	}
	if !f.isComplete() { // the wait was cancelled because the client has disconnected
		c.closeAfterReply()
		c.kill() // close the socket, because a client that is still reading would take a later reply for the reply to a dropped batch
		c.inflight.drop()
	}
	c.answerCompleted()
}

// answerCompleted answers the in-flight batches in order, up to the first that has not completed. If one of them has
// run only in part, it falls back to running the rest synchronously.
func (c *conn) answerCompleted() {
	completed := c.inflight.countCompleted()
	if completed > 0 && c.server.tracking.on.Load() {
		var requests []fsm.Request
		for _, f := range c.inflight.list[:completed] {
			requests = append(requests, f.group...)
		}
		c.awaitInvalidations(requests...)
	}
	for range completed {
		f := c.inflight.take()
		c.answerInflight(f)
		c.server.stats.routes.Add(f.route, len(f.rows), f.replied)
		if f.replied < len(f.rows) {
			c.fallBack(f)
			return
		}
		c.traffic.completed++
	}
}

// answerInflight sends the replies of a completed in-flight batch, or its error for each of its commands. A batch
// without writes changes nothing, so UNCERTAIN becomes CLUSTERDOWN for it.
func (c *conn) answerInflight(f *inflightBatch) {
	err := f.err
	if errcode.Has(err, "UNCERTAIN") && !hasWrite(f.group) {
		err = errLate
	}
	if err == nil {
		c.waits.restart() // the nodes are answering, so the next command gets its whole commit timeout
	}
	if err != nil || len(f.replies) > 0 {
		c.answerBatch(&f.batch, len(f.rows), f.replies, err, time.Since(f.begun))
	}
}

// fallBack synchronously runs the unanswered commands of f, an in-flight batch that has run only in part, and those of
// all in-flight batches behind it.
func (c *conn) fallBack(f *inflightBatch) {
	c.traffic.noteFallback()
	for _, later := range c.inflight.drop() {
		c.server.stats.routes.Add(later.route, len(later.rows), 0)
		f.join(&later.batch)
	}
	c.out.flush()
	c.runInParts(&f.batch)
}
