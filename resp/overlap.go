package resp

import (
	"context"
	"time"

	"holdfast/fsm"
	"holdfast/internal/errcode"
)

// A client that shares one connection among its requests would wait for half a batch before each command. So on a long way, quick
// batches leave without waiting for each other. That is only an attempt: whatever comes back without having run takes the ordinary
// way, one part at a time. See docs/internals/replication.md#chains.

// startBatch empties the batch. Its commands are answered at once, or else are on their way.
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

// launch sends a batch as a flight if that is right and pays. It waits for the flights that are in the way.
func (c *conn) launch(store overlapper, b *batch) bool {
	h := &c.habits
	h.noteBatch(b, fsm.Prefixes(c.server.settings.Load().touched))
	if !h.isShared() || h.prefersTouches() || !b.mayChain() {
		return false
	}
	// A write would have to wait for reads outside the log.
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

// mayOverlap reports whether nothing has to happen between one batch and the next. A flight has the whole commit timeout, so a batch
// that has used up part of that cannot be one.
func (c *conn) mayOverlap() bool {
	getsPushes := c.subs.sub != nil || c.subs.tracker != nil
	return !getsPushes && !c.readOnly && !c.server.pause.on.Load() && !c.isClosing() && c.waits.spent == 0
}

// finishFlights returns when all flights are answered.
func (c *conn) finishFlights() {
	for !c.flights.empty() {
		c.awaitFlight()
		c.out.flush() // what comes next may take long
	}
}

// awaitFlight answers at least the first flight. The wait counts against the time of the commands that have to wait for it.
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
			<-f.landed // its own time is over too
		}
		c.waits.end(forStep)
	}
	if !f.hasLanded() { // the client has gone
		c.closeAfterReply()
		c.kill() // a later reply would pass for that of a flight
		c.flights.drop()
	}
	c.answerLanded()
}

// answerLanded answers the first flights, as far as they have landed.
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

func (c *conn) answerFlight(f *flight) {
	err := f.err
	if errcode.Has(err, "UNCERTAIN") && !hasWrite(f.group) {
		err = errLate
	}
	if err == nil {
		c.waits.restart() // the nodes answer
	}
	if err != nil || len(f.replies) > 0 {
		c.answerBatch(&f.batch, len(f.rows), f.replies, err, time.Since(f.begun))
	}
}

// turnBack runs the rest of a flight and all behind it in the ordinary way.
func (c *conn) turnBack(f *flight) {
	c.habits.noteTurnedBack()
	for _, later := range c.flights.drop() {
		c.server.stats.routes.Add(later.route, len(later.rows), 0)
		f.join(&later.batch)
	}
	c.out.flush()
	c.runInParts(&f.batch)
}
