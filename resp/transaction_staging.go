package resp

import (
	"bytes"
	"cmp"
	"fmt"

	"holdfast/fsm"
)

// partBytes is the size of the parts in which a transaction that exceeds one log entry is staged. Other clients' writes
// are replicated between the parts.
const partBytes = 2 << 20

var errPartLost = fsm.NewError("CLUSTERDOWN", "its commands could not be replicated in time")

// reserveLarge accounts for a transaction that has outgrown this server's ordinary limits, which are those of one log
// entry, and so has to be staged: replicated in parts before it runs. bytes is its size in memory. Such transactions
// may take as much memory here as the cluster can stage for them. exceeded is the error to return if the cluster can
// stage nothing.
func (t *transaction) reserveLarge(bytes int64, exceeded error, maxStaged func() int64) error {
	if t.most == nil {
		t.most = new(maxStaged())
	}
	switch most := *t.most; {
	case most == 0 || bytes > most && exceeded == errManyQueued:
		return exceeded
	case bytes > most:
		return fsm.NewError("ERR", fmt.Sprintf("the transaction's queued commands exceed client-query-buffer-limit and %d bytes of memory (%s)",
			most, fsm.MaxMemorySetting))
	case !t.env.largeQueued.takeUpTo(t.user, bytes-t.large, most, fsm.StagedPool(most)):
		return errManyQueued
	}
	t.releaseQueued()
	t.large = bytes
	return nil
}

// maxStaged returns the size, in bytes, of the largest transaction that the cluster can stage in parts.
func (c *conn) maxStaged() int64 {
	c.server.role.learnRights(c, forReply) // updates an agent's MaxStaged; if no node answers, the last known value holds
	return c.login.store.Status().MaxStaged
}

// writeStaged replicates the commands of a large transaction in parts, and then runs them: see fsm.Stage.
func (c *conn) writeStaged(t *transaction, request fsm.Request) (reply fsm.Reply, err error) {
	number := c.server.lastHandleID.Add(1)
	step := fsm.Request{Multi: true, User: cmp.Or(request.User, c.login.stagingUser()), Stage: fsm.Stage{Number: number}}
	step.Author, step.Client = request.Author, request.Client
	defer func() {
		if err != nil || reply.IsError() || string(reply) == string(fsm.NilArray) {
			c.discardStaged(number)
		}
	}()
	most := c.server.role.partBytes()
	for calls := request.Calls; len(calls) > 0; step.Stage.Parts++ {
		n := partLength(calls, most)
		step.Calls, calls = calls[:n], calls[n:]
		reply, err := c.writeRequest(step)
		if err != nil {
			reply = errorReply(err)
		}
		if bytes.HasPrefix(reply, []byte("-UNCERTAIN")) {
			// Even if this part was staged, no command of the transaction has run, so the client gets a definite error
			// instead of UNCERTAIN.
			reply = errorReply(errPartLost)
		}
		if reply.IsError() {
			return fsm.Aborted(reply), nil
		}
	}
	if !c.server.pause.waitForAll(c.ctx, t.rows, t.calls) { // a CLIENT PAUSE may have begun while the parts were replicated
		return nil, errNoReply
	}
	step.Calls, step.Watch, step.Counting = nil, request.Watch, request.Counting
	return c.writeRequest(step)
}

// partLength returns how many of a transaction's leading calls fit into one staged part, but at least one. The
// parameter most is the part's size limit in bytes.
func partLength(calls []fsm.Call, most int) int {
	size := 0
	for i, call := range calls {
		size += fsm.QueuedBytes(call.Args)
		if i > 0 && size > most {
			return i
		}
	}
	return len(calls)
}

// discardStaged frees a transaction's staged parts in the background. If that fails, they expire.
func (c *conn) discardStaged(number uint64) {
	discard := fsm.Request{Multi: true, Stage: fsm.Stage{Number: number}}
	store := c.login.store
	c.server.wg.Go(func() { store.Write(c.server.background, []fsm.Request{discard}, 1) })
}
