package resp

import (
	"context"
	"errors"
	"fmt"
	"io"

	"holdfast/fsm"
)

// blocked is the state of a client that is blocked in a command such as BLPOP or XREAD. Other goroutines call end to
// unblock the client.
type blocked struct {
	end   context.CancelCauseFunc
	ended chan struct{} // closed once the client has stopped waiting, so that it can take no further element
}

var (
	errUnblocked = fsm.NewError("UNBLOCKED", "client unblocked via CLIENT UNBLOCK")
	errLate      = fsm.NewError("CLUSTERDOWN", "the nodes did not answer within --commit-timeout; the command did not run")
	errTimeIsUp  = errors.New("resp: CLIENT UNBLOCK TIMEOUT")
	// errGone means that the client has disconnected. It wraps io.EOF, by which outbox.Awaiting recognizes that.
	errGone = fmt.Errorf("resp: client disconnected: %w", io.EOF)
)

// wait runs and answers a blocking command such as BLPOP. The client's later commands wait meanwhile.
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
	if c.waits.isLate() { // at an agent, the command may have used up its whole commit timeout while it was queued behind others
		c.reject(r, errLate)
		return
	}
	ctx, end := context.WithCancelCause(c.ctx)
	defer end(nil)
	b := &blocked{end, make(chan struct{})}
	defer close(b.ended)
	c.profile.blocked.Store(b)
	if c.ctx.Err() != nil { // the connection was killed, perhaps before killClients could see that it is blocked
		c.closeAfterReply()
		return
	}
	stop := c.in.watchForEnd(end)
	reply, held, err := c.await(ctx, r, calls[0])
	defer c.server.commandMemory.Release(held)
	stop()
	c.waits.restart() // later commands get a full commit timeout, since they had to wait for the blocking command anyway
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
	r.stats.count(reply, 0) // time spent blocked does not count as the command's latency
	c.server.stats.commands.Add(1)
	c.answer(reply)
	if held > 0 {
		c.out.flush()
	}
	c.observe([]*row{r}, calls, 0)
}

// await blocks until a blocking command has a reply, or ctx ends. held is how many bytes of Server.commandMemory the
// reply holds, which the caller must release.
func (c *conn) await(ctx context.Context, r *row, call fsm.Call) (reply fsm.Reply, held int64, err error) {
	if !r.Writes(call.Args) {
		reply, held, err = c.awaitStreamEntries(ctx, r, call.Args)
		if err != nil && ctx.Err() != nil {
			// a cancelled read may fail with an unrelated error, so report the cause of the cancellation instead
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

// awaitElement calls Store.Await, but returns at once when the server is closed. After ctx has ended, the Store still
// has to learn whether the command took an element, and without a leader that can take longer than a shutdown may.
func (c *conn) awaitElement(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	type result struct {
		reply fsm.Reply
		err   error
	}
	done := make(chan result, 1)
	store, number := c.login.store, c.server.lastHandleID.Add(1)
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
