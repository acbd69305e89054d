package resp

import (
	"bytes"
	"cmp"
	"fmt"

	"holdfast/fsm"
)

// partBytes is the size of the parts of a large transaction. Other clients' writes are replicated between them.
const partBytes = 2 << 20

var errPartLost = fsm.NewError("CLUSTERDOWN", "its commands could not be replicated in time")

// reserveLarge accounts for a transaction that has outgrown the limits of this server, which are those of one log entry. Such
// transactions have the same share here as the cluster can stage for them.
// If it can stage none, the error is exceeded.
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

// maxStaged returns how many bytes of a transaction the cluster can stage.
func (c *conn) maxStaged() int64 {
	c.server.role.learnRights(c, forReply) // if no node answers, the last bound holds
	return c.login.store.Status().MaxStaged
}

// writeStaged replicates the commands of a large transaction in parts, and then runs them: see fsm.Stage.
func (c *conn) writeStaged(t *transaction, request fsm.Request) (reply fsm.Reply, err error) {
	number := c.server.lastWatchID.Add(1)
	step := fsm.Request{Multi: true, User: cmp.Or(request.User, c.login.stagingUser()), Stage: fsm.Stage{Number: number}}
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
			reply = errorReply(errPartLost) // whatever became of it, no command has run
		}
		if reply.IsError() {
			return fsm.Aborted(reply), nil
		}
	}
	if !c.server.pause.waitForAll(c.ctx, t.rows, t.calls) { // one may have begun meanwhile
		return nil, errNoReply
	}
	step.Calls, step.Watch = nil, request.Watch
	return c.writeRequest(step)
}

// partLength returns how many of the first calls fit into a part of most bytes, at least one.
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

// discardStaged frees the parts of a transaction in the background. If that fails, they expire.
func (c *conn) discardStaged(number uint64) {
	discard := fsm.Request{Multi: true, Stage: fsm.Stage{Number: number}}
	store := c.login.store
	c.server.wg.Go(func() { store.Write(c.server.background, []fsm.Request{discard}, 1) })
}
