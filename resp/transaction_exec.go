package resp

import (
	"bytes"
	"math"
	"slices"
	"time"

	"holdfast/fsm"
)

// execCommand handles EXEC. It sends all queued keyspace commands as one request, and afterwards runs the queued
// commands that the connection answers itself. The replies are in the order of the commands.
func execCommand(c *conn, _ [][]byte) (fsm.Reply, error) {
	defer c.largeInput.end()
	t := c.endTransaction()
	switch {
	case t == nil:
		return nil, errExecAlone
	case t.aborted:
		c.watch.end(c.login.store)
		return nil, errExecAbort
	case c.watch.isLost(c.login.store):
		c.watch.end(c.login.store)
		return fsm.NilArray, nil
	}
	if err := c.learnDatabases(t.selected()...); err != nil {
		c.watch.end(c.login.store)
		return nil, err
	}
	t.dropForbidden(&c.login, c.db, c.databases)
	calls, write := t.keyspaceCalls(c.db, c.databases, c.profile.info.noTouch)
	watch := c.watch.take() // the transaction's request also ends the watch in the keyspace
	options := c.subs.trackingOptions()
	c.subs.afterReply = c.track(t.rows, t.calls)
	start := time.Now()
	request := fsm.Request{Calls: calls, Multi: true, Watch: watch, Author: c.login.authorOf(t.rows...), Client: c.clientOf(t.rows...)}
	request.Counting = c.countingFor(t.rows...)
	if slices.ContainsFunc(t.rows, c.login.needsACLInKeyspace) {
		request.User = c.login.user.Name
		write = write || !c.hasUserReads()
	}
	monitored := false
	for i, row := range t.rows {
		if row.Group == "scripting" && c.showScript(row, t.calls[i].Args) {
			monitored = true
		}
	}
	for i := range calls {
		calls[i].User, calls[i].Monitored = request.User, monitored
	}
	if slices.ContainsFunc(t.rows, (*row).isAudited) {
		c.beginAudited()
		defer c.endAudited()
	}
	reply, err := c.callTransaction(t, request, write)
	c.throttle.noteReplies(reply)
	c.auditTransaction(t, calls, reply, err)
	switch {
	case err != nil, bytes.HasPrefix(reply, []byte("-EXECABORT")):
		c.watch.forget(c.login.store, watch) // end the watch separately, because the request may not have reached the keyspace
		return reply, err
	case reply.IsError() || string(reply) == string(fsm.NilArray):
		return reply, nil
	}
	c.countTransaction(t, calls, reply, time.Since(start))
	if len(calls) == len(t.rows) {
		return reply, nil
	}
	reply = c.runLocalQueued(t, reply)
	if c.subs.tracker != nil && c.subs.trackingOptions() != options && len(calls) > 0 {
		c.invalidateTransaction(t)
	}
	return reply, nil
}

// callTransaction runs the request with a transaction's keyspace commands, and returns the reply to EXEC for them.
// write says whether any of them needs the log.
func (c *conn) callTransaction(t *transaction, request fsm.Request, write bool) (fsm.Reply, error) {
	switch {
	case t.large > 0:
		// endTransaction has already released the transaction's memory from the user's quota. Count it against the
		// quota again, because the commands stay in memory until the transaction has run.
		c.server.largeQueued.takeUpTo(t.user, t.large, math.MaxInt64, math.MaxInt64)
		defer c.server.largeQueued.give(t.user, t.large)
	case len(request.Calls) == 0 && request.Watch == 0:
		return fsm.EmptyArray, nil
	}
	switch {
	case !write && len(request.Calls) > 0:
		return c.readWatched(t, request)
	case t.large > 0:
		return c.writeStaged(t, request)
	}
	return c.writeTransaction(request, t.slow, int(t.bytes))
}

// writeTransaction runs a transaction in one log entry. slow is the number of its slow commands, and bytes their size in memory.
func (c *conn) writeTransaction(request fsm.Request, slow, bytes int) (fsm.Reply, error) {
	permit, err := c.takePermit(1, slow, bytes, true)
	if err != nil {
		return nil, err
	}
	defer permit.release()
	done := c.throttle.noteSends(&request, slow)
	defer done()
	return c.writeRequest(request)
}

// readWatched runs a transaction that only reads, outside the log, where it would hold up the clients of all nodes. Only the
// check of its watched keys needs an entry. That check follows the read, so if it passes, the keys were unchanged at
// the time of the read too.
func (c *conn) readWatched(t *transaction, request fsm.Request) (fsm.Reply, error) {
	reply, err := c.readTransaction(t, request)
	if err != nil || request.Watch == 0 || reply.IsError() {
		return reply, err
	}
	request.Calls = nil
	check, err := c.writeTransaction(request, 0, 0)
	if err != nil || string(check) != string(fsm.EmptyArray) {
		return check, err
	}
	return reply, nil
}

// readTransaction runs the commands of a transaction as one read, which has to fit into one message.
func (c *conn) readTransaction(t *transaction, request fsm.Request) (fsm.Reply, error) {
	if t.encoded > c.server.settings.Load().queryBuffer {
		return fsm.Aborted(errorReply(errTooQueued)), nil
	}
	permit, err := c.takePermit(1, t.slow, int(t.bytes), false)
	if err != nil {
		return nil, err
	}
	defer permit.release()
	read := c.read
	if request.Watch != 0 {
		read = c.readLatest // a stale read could show the watched keys as they were before the WATCH
	}
	outcomes := fsm.AskFates(request.Calls)
	use := c.server.grants.Begin(request)
	replies, err := read(c.waits.begin(forReply), request.Calls, fsm.ReadScope{Transaction: true}.Limit())
	use.End()
	c.waits.end(forReply)
	if err == nil && len(replies) < len(request.Calls) {
		err = errNoReply // a node of an older version may send an agent too few replies
	}
	if err != nil {
		return nil, err
	}
	for i, reply := range replies {
		if outcomes[i].Or(reply) == fsm.FateOverLimit {
			return fsm.Aborted(reply), nil
		}
	}
	var b fsm.Builder
	b.Array(len(replies))
	for _, reply := range replies {
		b.Append(reply)
	}
	return b.Reply(), nil
}

// countTransaction adds a transaction's keyspace commands to the statistics, each with an equal share of the time.
func (c *conn) countTransaction(t *transaction, calls []fsm.Call, replies fsm.Reply, took time.Duration) {
	if len(calls) == 0 {
		return
	}
	took /= time.Duration(len(calls))
	replies, _ = nextHeader(replies)
	var rows []*row
	for _, row := range t.rows {
		if row.run != nil {
			continue
		}
		rows = append(rows, row)
		var one fsm.Reply
		one, replies = nextReply(replies)
		if one.IsError() {
			c.server.stats.countError(one, 1)
		}
		row.stats.count(one, took)
	}
	c.server.stats.commands.Add(int64(len(rows)))
	c.observe(rows, calls, took)
}

// runLocalQueued runs a transaction's queued commands that the connection answers itself, and merges their replies with
// the keyspace's replies, in the order of the commands. It limits the total size of its own replies, because all are in
// memory at once, and the reply to COMMAND DOCS is thousands of times as long as the command.
func (c *conn) runLocalQueued(t *transaction, replies fsm.Reply) fsm.Reply {
	c.executing = true
	defer func() { c.executing = false }()
	replies, _ = nextHeader(replies)
	var b fsm.Builder
	b.Array(len(t.rows))
	room := c.server.settings.Load().queryBuffer
	for i, row := range t.rows {
		if row.run == nil {
			var one fsm.Reply
			one, replies = nextReply(replies)
			b.Append(one)
			continue
		}
		if room < 0 && row.full != "select" {
			// Once the replies have reached their size limit, connection-level commands fail. SELECT is exempt, because
			// the keyspace commands that follow it have already run in the database that it selects.
			b.Append(errorReply(errLongReplies))
			continue
		}
		t.calls[i].DB = c.db
		reply, took := c.call(row, t.calls[i].Args)
		if len(reply) == 0 {
			reply = fsm.OK // CLIENT REPLY has no reply, but the array needs an element
		}
		c.observe(t.rows[i:i+1], t.calls[i:i+1], took)
		b.Append(reply)
		room -= int64(len(reply))
	}
	return b.Reply()
}
