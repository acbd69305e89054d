package resp

import (
	"context"
	"errors"
	"fmt"
	"io"

	"holdfast/fsm"
)

// blocked is a connection that waits for an element, as with BLPOP, or for entries of a stream.
type blocked struct {
	end   context.CancelCauseFunc
	ended chan struct{} // closed when the client does not wait any more, and takes no element with it
}

var (
	errUnblocked = fsm.NewError("UNBLOCKED", "client unblocked via CLIENT UNBLOCK")
	errLate      = fsm.NewError("CLUSTERDOWN", "the nodes did not answer within --commit-timeout; the command did not run")
	errTimeIsUp  = errors.New("resp: CLIENT UNBLOCK TIMEOUT")
	errGone      = fmt.Errorf("resp: client disconnected: %w", io.EOF) // outbox.Awaiting looks for that
)

// wait runs a command that may have to wait. Others of the same client wait meanwhile.
func (c *conn) wait(r *row, args [][]byte) {
	c.profile.lastRow.Store(r)
	calls := []fsm.Call{{DB: c.db, Args: args}}
	defer c.subs.replied()
	if c.out.flush() != nil || !c.server.pause.wait(c.ctx, r.Writes(args)) {
		c.closeAfterReply()
		return
	}
	if !c.in.block(c.login.user.Name, waitingBytes(r, args)) {
		r.stats.count(errorReply(fsm.ErrTooManyWaiters), 0)
		c.answer(errorReply(fsm.ErrTooManyWaiters))
		return
	}
	defer c.in.unblock()
	c.updateInfo()
	if c.waits.isLate() { // at an agent, behind a command that has timed out
		c.reject(r, errLate)
		return
	}
	ctx, end := context.WithCancelCause(c.ctx)
	defer end(nil)
	b := &blocked{end, make(chan struct{})}
	defer close(b.ended)
	c.profile.blocked.Store(b)
	if c.ctx.Err() != nil { // killed, perhaps by somebody who did not see that it waits: see killClients
		c.closeAfterReply()
		return
	}
	stop := c.in.watchForEnd(end)
	reply, held, err := c.await(ctx, r, calls[0])
	defer c.server.inflight.Release(held)
	stop()
	c.waits.restart() // the commands behind it had to wait anyway
	c.profile.blocked.Store(nil)
	switch {
	case errors.Is(err, errTimeIsUp):
		reply = fsm.NilArray
	case errors.Is(err, errGone), errors.Is(err, errStopping), err == io.EOF, c.ctx.Err() != nil:
		c.closeAfterReply()
		return
	case err != nil:
		reply = errorReply(err)
	}
	c.awaitInvalidations(fsm.Request{Calls: calls})
	r.stats.count(reply, 0) // the time until then is not that of the command
	c.server.stats.commands.Add(1)
	c.answer(reply)
	if held > 0 {
		c.out.flush()
	}
	c.observe([]*row{r}, calls, 0)
}

// await returns when the command has something to return, or ctx ends. held is what the reply has taken from Server.inflight.
func (c *conn) await(ctx context.Context, r *row, call fsm.Call) (reply fsm.Reply, held int64, err error) {
	if !r.Writes(call.Args) {
		reply, held, err = c.awaitEntries(ctx, r, call.Args)
		if err != nil && ctx.Err() != nil { // what it did may have failed because of that, with another error
			err = context.Cause(ctx)
		}
		return reply, held, err
	}
	c.server.waiting.Add(1)
	defer c.server.waiting.Add(-1)
	use := c.server.grants.Begin(fsm.Request{Calls: []fsm.Call{call}})
	defer use.End()
	reply, err = c.awaitElement(ctx, call)
	return reply, 0, err
}

// awaitElement is Store.Await, except that it returns when the server is closed. After ctx has ended, the Store still has to learn
// whether the command took an element, and without a leader that can outlast the time for a stop.
func (c *conn) awaitElement(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	type result struct {
		reply fsm.Reply
		err   error
	}
	done := make(chan result, 1)
	store, number := c.login.store, c.server.lastWatchID.Add(1)
	go func() {
		reply, err := store.Await(ctx, number, call)
		done <- result{reply, err}
	}()
	select {
	case r := <-done:
		return r.reply, r.err
	case <-c.server.background.Done():
		return nil, errGone
	}
}
