package outbox

import (
	"context"
	"io"
	"slices"
	"time"

	"holdfast/fsm"
)

// watch arranges for group g to be given up when ctx ends. A connection uses one context for all its groups, so each
// context is watched only once, which is cheaper than a select per group. The caller holds mu.
func (o *Outbox) watch(ctx context.Context, g *group) {
	clientDone := ctx.Done()
	g.client, g.clientDone = ctx, clientDone
	if clientDone != nil && !o.watched[clientDone] {
		o.watched[clientDone] = true
		context.AfterFunc(ctx, func() { o.abandon(ctx) })
	}
}

// abandon gives up the groups that were submitted with ctx, after their client has disconnected or the deadline of ctx
// has passed.
func (o *Outbox) abandon(ctx context.Context) {
	o.mu.Lock()
	defer o.mu.Unlock()
	clientDone := ctx.Done()
	delete(o.watched, clientDone)
	for _, g := range o.groups {
		switch {
		case g.clientDone != clientDone || g.ended:
		case context.Cause(ctx) == io.EOF && g.sent > 0:
			// Keep a group that was already sent if its client has only closed its sending side, because that client
			// still expects the replies.
		case context.Cause(ctx) == context.DeadlineExceeded:
			o.timeOut(g)
		default:
			g.end(g.outcomeError())
		}
	}
	o.trim()
}

// timeOut gives up a group whose client may continue with further commands. Newer groups are then held back until this
// one cannot run any more: see sendable. The caller holds mu.
func (o *Outbox) timeOut(g *group) {
	o.timedOut = max(o.timedOut, g.last())
	g.end(g.outcomeError())
}

// whyNotAgain returns the error that ends a group whose first request was deferred with the given reply, or nil if the group
// is submitted again. The caller holds mu.
func (o *Outbox) whyNotAgain(g *group, deferral fsm.Reply) error {
	if uncounted := fsm.UncountedBy(deferral); uncounted != nil {
		return uncounted
	}
	if o.isLatePop(g) {
		return ErrNoRoom
	}
	return nil
}

// isLatePop reports whether a group that has just been put off must not be sent again: see rule 8 of Outbox. The caller
// holds mu.
func (o *Outbox) isLatePop(g *group) bool {
	return g.chain == nil && time.Since(g.since) > o.timeout/2 && slices.ContainsFunc(g.requests, fsm.Request.Pops)
}

// NotRun records that batch id was refused without being applied. Its groups end with the error why; if why is nil they
// stay pending, and Resend can queue them again. With id 0, NotRun applies to the groups that are waiting to be sent.
//
// A group that an earlier batch has carried does not end: it must be sent again to learn whether it ran.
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
			g.refuse(why)
		}
	}
	o.trim()
}

// GiveUp ends the groups of batch id, which no node would accept, with the error why. With id 0, it ends the groups
// that are waiting to be sent. A group that an earlier batch has carried ends with ErrUncertain instead.
func (o *Outbox) GiveUp(id uint64, why error) {
	o.NotRun(id, why)
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.groups {
		if g.batch == id && g.sent > 0 && !g.ended {
			o.timeOut(g)
		}
	}
	o.trim()
	o.collectWaiting()
}

// Refuse ends, with the error why, the unsent groups that were submitted at or before since. It is for a failed attempt
// that began at since, such as a registration; groups submitted later get an attempt of their own.
func (o *Outbox) Refuse(since time.Time, why error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.groups {
		if !g.ended && g.encoded != nil && g.batch == 0 && g.sent == 0 && !g.since.After(since) {
			g.refuse(why)
		}
	}
	o.trim()
}

// Expire gives up every group that is older than the outbox's timeout. Newer requests are sent only with a low-water
// mark that covers the expired ones, which therefore cannot run after them. Expire reports whether any of the expired
// groups had been sent.
func (o *Outbox) Expire(now time.Time) (sent bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.groups {
		if !g.ended && now.Sub(g.since) >= o.timeout {
			sent = sent || g.sent > 0
			o.timeOut(g)
		}
	}
	o.trim()
	if len(o.waiting) > len(o.groups) { // ended groups would pile up in the send queue while nobody calls Take
		o.collectWaiting()
	}
	return sent
}

// Close makes the outbox refuse new requests. Pending requests can still be sent and answered.
func (o *Outbox) Close() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
}

// Abort ends all pending groups: with ErrUncertain if they were sent, and otherwise with ErrNoLeader.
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
