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
		c.habits.plan, overlaps = store.OverlapPlan()
		overlaps = overlaps && c.habits.plan.Distant
	}
	follows := !c.flights.empty()
	if overlaps && c.launch(store, b) {
		c.habits.noteOverlap(follows)
		return
	}
	c.finishFlights()
	c.runInParts(b)
	if overlaps {
		c.habits.noteOverlap(follows || c.hasInput())
	}
}

// trySendOverlapped sends a command batch without waiting for its replies, if that is allowed and likely to be faster,
// and reports whether it did. It may first wait for earlier in-flight batches, if the new one does not fit behind them.
func (c *conn) launch(store overlapper, b *batch) bool {
	h := &c.habits
	h.noteBatch(b, fsm.Prefixes(c.server.settings.Load().touched))
	if !h.isShared() || h.prefersTouches() || !b.mayChain() {
		return false
	}
	// Send even a batch of reads through the log if a write is likely to follow, because that write would have to wait
	// for all reads that are in flight outside the log.
	writeWouldWait := h.expectsWrite() && (c.flights.chain != nil || h.isBusy())
	logged := hasWrite(b.group) || writeWouldWait
	for !c.flights.admits(b, logged) || c.throttle.exceeds(c.flights.commands, 0, c.flights.bytes) {
		c.awaitFlight()
	}
	if !c.mayOverlap() {
		return false
	}
	turn, taken := c.throttle.tryTurn(c.throttle.cost(len(b.rows), 0, b.bytes), logged, false)
	if !taken {
		return false
	}
	use := c.server.grants.Begin(b.requests()...)
	sent := c.flights.send(store, b, logged, use, turn)
	if !sent {
		use.End()
		turn.end()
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
func (c *conn) finishFlights() {
	for !c.flights.empty() {
		c.awaitFlight()
		c.out.flush() // send the replies now, because the next wait may be long
	}
}

// awaitOldestInflight waits for the oldest in-flight batch, and answers it and any completed batches behind it. The
// wait counts against the commit timeout of the commands that have yet to be sent. If the client disconnects meanwhile,
// all in-flight batches are dropped.
func (c *conn) awaitFlight() {
	f := c.flights.list[0]
	if !f.hasLanded() {
		c.out.flush()
		ctx := c.waits.begin(forStep)
		select {
		case <-f.landed:
		case <-ctx.Done():
		}
		if context.Cause(ctx) == context.DeadlineExceeded {
			<-f.landed // the batch is older than the waiting commands, so its own timeout has expired too
		}
		c.waits.end(forStep)
	}
	if !f.hasLanded() { // the wait was cancelled because the client has disconnected
		c.closeAfterReply()
		c.kill() // if the client still read, it would take a later reply for that of a dropped batch
		c.flights.drop()
	}
	c.answerLanded()
}

// answerCompleted answers the in-flight batches in order, up to the first that has not completed. If one of them has
// run only in part, it falls back to running the rest synchronously.
func (c *conn) answerLanded() {
	landed := c.flights.landed()
	if landed > 0 && c.server.tracking.on.Load() {
		var requests []fsm.Request
		for _, f := range c.flights.list[:landed] {
			requests = append(requests, f.group...)
		}
		c.awaitInvalidations(requests...)
	}
	for range landed {
		f := c.flights.take()
		c.answerFlight(f)
		c.server.stats.routes.Add(f.route, len(f.rows), f.replied)
		if f.replied < len(f.rows) {
			c.turnBack(f)
			return
		}
		c.habits.landed++
	}
}

// answerInflight sends the replies of a completed in-flight batch, or its error for each of its commands. A batch
// without writes changes nothing, so UNCERTAIN becomes CLUSTERDOWN for it.
func (c *conn) answerFlight(f *flight) {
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
func (c *conn) turnBack(f *flight) {
	c.habits.noteTurnedBack()
	for _, later := range c.flights.drop() {
		c.server.stats.routes.Add(later.route, len(later.rows), 0)
		f.join(&later.batch)
	}
	c.out.flush()
	c.runInParts(&f.batch)
}
