package resp

import (
	"math"
	"slices"
	"time"

	"holdfast/fsm"
)

// transaction has the commands that a connection has queued since MULTI. EXEC sends them as
// one request, so every node applies either all of the commands or none.
type transaction struct {
	rows     []*row
	calls    []fsm.Call // one for each row; EXEC sets the database
	bytes    int64      // in memory
	encoded  int64      // in the log, at most
	user     string
	reserved int64  // bytes taken from Server.inflight, and from Server.kept for the user
	large    int64  // bytes taken from Server.largeQueued instead
	most     *int64 // the bound of Server.largeQueued, once it was needed
	aborted  bool   // a command could not be queued, so EXEC will fail
}

// queue keeps a copy of a command until EXEC.
func (c *conn) queue(row *row, args [][]byte) {
	t := c.multi
	c.lastRow.Store(row)
	if row.Flags&fsm.NoMulti != 0 || allowedWhileSubscribed[row.full] && row.Flags&fsm.PubSub != 0 || row.full == "monitor" {
		c.abort(errNoMulti)
		return
	}
	if row.MayWait(args) && row.Writes(args) && c.server.node != nil {
		if err := c.server.node.CheckBlocking(); err != nil {
			c.abort(err)
			return
		}
	}
	size, encoded := int64(fsm.QueuedBytes(args)), int64(8)
	for _, arg := range args {
		encoded += int64(len(arg)) + 4
	}
	if err := c.reserveTransaction(t.bytes+size, t.encoded+encoded); err != nil {
		c.abort(err)
		return
	}
	t.bytes += size
	t.encoded += encoded
	own := make([][]byte, len(args))
	for i, arg := range args {
		own[i] = append([]byte(nil), arg...)
	}
	t.rows = append(t.rows, row)
	t.calls = append(t.calls, fsm.Call{Args: own})
	c.answer(queued)
}

// abort answers with an error, and makes EXEC fail.
func (c *conn) abort(err error) {
	c.multi.aborted = true
	c.answer(errorReply(err))
}

// reserveTransaction accounts for a transaction that grows to so many bytes in memory, and in the log.
func (c *conn) reserveTransaction(bytes, encoded int64) error {
	limit := c.server.settings.Load().queryBuffer
	if encoded > limit || bytes > 4*limit {
		return c.reserveLarge(bytes, errTooQueued)
	}
	if c.multi.large == 0 {
		if reserved := c.reserveQueued(bytes); reserved {
			return nil
		}
	}
	return c.reserveLarge(bytes, errManyQueued)
}

// reserveQueued accounts for queued commands like reserve, but does not wait for memory.
func (c *conn) reserveQueued(bytes int64) bool {
	more := bytes - freeBuffer - c.multi.reserved
	if more <= 0 {
		return true
	}
	if !c.server.kept.take(c.multi.user, more, c.server.cfg.InflightBytes/2) {
		return false
	}
	if !c.server.inflight.TryAcquire(more) {
		c.server.kept.give(c.multi.user, more)
		return false
	}
	c.multi.reserved += more
	return true
}

func (c *conn) releaseQueued(t *transaction) {
	if t.reserved > 0 {
		c.server.inflight.Release(t.reserved)
		c.server.kept.give(t.user, t.reserved)
		t.reserved = 0
	}
}

// endTransaction ends the state after MULTI. It returns the queued commands, or nil if there
// was no MULTI.
func (c *conn) endTransaction() *transaction {
	t := c.multi
	c.multi = nil
	if t == nil {
		return nil
	}
	c.releaseQueued(t)
	if t.large > 0 {
		c.server.largeQueued.give(t.user, t.large)
	}
	return t
}

// dropForbidden replaces the commands that the user has been forbidden since MULTI. In their place
// there are rows that answer with the error of Redis, and do nothing else.
func (c *conn) dropForbidden(t *transaction) {
	for i, queued := range t.rows {
		denial := c.user.Check(&queued.Command, t.calls[i].Args)
		if denial == nil {
			continue
		}
		queued.stats.rejected.Add(1)
		c.server.aclLog.add(denial.Reason, "multi", denial.Object, c.user.Name, c.describe(time.Now()))
		err := fsm.NewError("NOPERM", "ACLs rules changed between the moment the transaction was accumulated and the EXEC call. "+
			"This command is no longer allowed for the following reason: "+forbiddenSince[denial.Reason])
		t.rows[i] = &row{
			Command: fsm.Command{Flags: fsm.SkipMonitor | fsm.SkipSlowlog},
			run:     func(*conn, [][]byte) (fsm.Reply, error) { return nil, err },
		}
	}
}

var forbiddenSince = map[string]string{
	"command": "no permission to execute the command or subcommand",
	"key":     "no permission to touch the specified keys",
	"channel": "no permission to access one of the channels used as arguments",
}

// callTransaction runs the commands for the keyspace, and returns an array of their replies.
func (c *conn) callTransaction(t *transaction, request fsm.Request, write bool) (fsm.Reply, error) {
	switch {
	case t.large > 0:
		// The commands stay in memory for as long as the parts take.
		c.server.largeQueued.takeUpTo(t.user, t.large, math.MaxInt64, math.MaxInt64)
		defer c.server.largeQueued.give(t.user, t.large)
		return c.writeStaged(t, request)
	case write || request.Watch != 0:
		return c.writeRequest(request)
	case len(request.Calls) == 0:
		return fsm.EmptyArray, nil
	}
	fates := fsm.AskFates(request.Calls)
	use := c.server.grants.Begin(request)
	replies, err := c.read(c.beginWait(forReply), request.Calls, fsm.ReadScope{Transaction: true}.Limit())
	use.End()
	c.endWait(forReply)
	if err == nil && len(replies) < len(request.Calls) {
		err = errNoReply // to an agent, from a node of an older version
	}
	if err != nil {
		return nil, err
	}
	for i, reply := range replies {
		if fates[i].Or(reply) == fsm.FateOverLimit {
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

// selected returns the databases that the transaction wants to select, in ascending order.
func (t *transaction) selected() (dbs []uint8) {
	for i, row := range t.rows {
		if row.full == "select" {
			dbs = append(dbs, askedDatabase(t.calls[i].Args[1]))
		}
	}
	slices.Sort(dbs)
	return dbs
}

// keyspaceCalls returns the commands for the keyspace, and whether any of them writes. Each
// has the database that the last SELECT before it has chosen.
func (c *conn) keyspaceCalls(t *transaction) (calls []fsm.Call, write bool) {
	db := c.db
	for i, row := range t.rows {
		switch {
		case row.run == nil:
			calls = append(calls, fsm.Call{DB: db, Args: t.calls[i].Args, NoTouch: c.info.noTouch})
			write = write || row.Writes(t.calls[i].Args)
		case row.full == "select":
			if n, err := selectArg(t.calls[i].Args[1], c.databases); err == nil {
				db = n
			}
		}
	}
	return calls, write
}

// countTransaction adds the commands for the keyspace to the statistics. Each counts with an
// equal share of the time.
func (c *conn) countTransaction(t *transaction, calls []fsm.Call, replies fsm.Reply, took time.Duration) {
	if len(calls) == 0 {
		return
	}
	took /= time.Duration(len(calls))
	_, replies, _ = nextHeader(replies)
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

// runLocalQueued runs the queued commands of this package, and puts their replies and those
// of the keyspace into the order of the commands. All replies are in memory at once, and that to COMMAND DOCS is
// thousands of times as long as the command, so their sum is limited.
func (c *conn) runLocalQueued(t *transaction, replies fsm.Reply) fsm.Reply {
	c.executing = true
	defer func() { c.executing = false }()
	_, replies, _ = nextHeader(replies)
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
		if room < 0 && row.full != "select" { // the keyspace has followed SELECT already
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
