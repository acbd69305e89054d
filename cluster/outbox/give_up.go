package outbox

import (
	"context"
	"io"
	"time"
)

// watch makes sure that a group is given up when its context ends. A connection has one context for all its groups. To
// watch that once costs less than a select for each group.
func (o *Outbox) watch(ctx context.Context, g *group) {
	gone := ctx.Done()
	g.gone = gone
	if gone != nil && !o.watched[gone] {
		o.watched[gone] = true
		context.AfterFunc(ctx, func() { o.abandon(ctx) })
	}
}

// abandon gives up the groups of a client that has gone, or whose time is over.
func (o *Outbox) abandon(ctx context.Context) {
	o.mu.Lock()
	defer o.mu.Unlock()
	gone := ctx.Done()
	delete(o.watched, gone)
	for _, g := range o.groups {
		switch {
		case g.gone != gone || g.ended:
		case context.Cause(ctx) == io.EOF && g.sent > 0: // its client has only closed its sending side, and is owed the replies
		case context.Cause(ctx) == context.DeadlineExceeded:
			o.timeOut(g)
		default:
			g.end(g.outcomeError())
		}
	}
	o.trim()
}

// timeOut gives up a group whose client goes on to its next commands.
func (o *Outbox) timeOut(g *group) {
	o.timedOut = max(o.timedOut, g.last())
	g.end(g.outcomeError())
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
			g.refuse(why)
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
			o.timeOut(g)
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
			g.refuse(why)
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
			o.timeOut(g)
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
