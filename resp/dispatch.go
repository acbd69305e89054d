package resp

import (
	"strings"
	"time"

	"holdfast/fsm"
)

// dispatch handles one command, which took size bytes of input. It looks up the command's row and checks the arity and
// the user's permissions. Then it does one of four things:
//
//   - After MULTI, it queues the command.
//   - If the command may block, as BLPOP does, it runs the earlier commands, and then waits for this one.
//   - If it is another keyspace command, or publishes a message, dispatch adds it to the command batch.
//   - If it is another command of this package, dispatch runs it at once.
func (c *conn) dispatch(args [][]byte, size int) {
	row, err := c.commands().lookup(args)
	if err == errNoCluster && c.emulates() {
		err = errOneShard
	}
	if err != nil {
		row = nil // an unknown subcommand is not counted in any command's statistics
	} else if !row.Accepts(len(args)) {
		err = fsm.ErrArity(row.full)
	}
	if c.subs.caughtUp && (row == nil || !subscribingCommands[row.full]) {
		c.subs.caughtUp = false
	}
	if !c.login.refresh() {
		c.runBatch()
		c.closeAfterReply() // the connection's user has been deleted
		return
	}
	if err == nil && c.login.provisional && c.login.authenticated {
		c.runBatch()
		err = c.server.role.confirm(c, row)
	}
	if err == nil && !c.login.authenticated && row.Flags&fsm.NoAuth == 0 {
		err = c.login.orDenied(errNoAuth)
	}
	if err == nil {
		err = c.checkACL(row, args)
	}
	if err == nil {
		c.listing.note(&row.Command, args)
	}
	if err == nil && row.Group == "scripting" {
		c.usesScripts = true
	}
	switch {
	case row == nil && isHTTP(args[0]):
		// An attacker may have made a browser send an HTTP request to this port. Close the connection, because the
		// following lines could contain commands.
		c.runBatch()
		c.server.limitedLog.Warn("possible attack: an HTTP request", "client", c.nc.RemoteAddr().String())
		c.closeAfterReply()
	case err != nil:
		c.runBatchUnlessEarly(row, size)
		c.auditRefused(row, args, err)
		c.reject(row, err)
	case c.subs.sub != nil && c.out.version == 2 && !allowedWhileSubscribed[row.full] && c.subs.isSubscribed():
		c.runBatch()
		c.answer(errorReply(errWhileSubscribed(row.full)))
	case c.subs.monitoring && (row.Flags&(fsm.Write|fsm.ReadOnly) != 0 || row.full == "publish" || row.full == "spublish"):
		c.runBatch()
		c.reject(row, errMonitor)
	case c.multi != nil && !runsInMulti[row.full]:
		c.queue(row, args)
	case row.publishes:
		c.enqueue(row, args, size, false)
	case row.run != nil:
		c.runBatchUnlessEarly(row, size)
		c.runLocal(row, args)
	case row.MayWait(args):
		c.runBatch()
		c.wait(row, args)
	case row.Group == "scripting":
		c.runScript(row, args, size)
	default:
		c.enqueue(row, args, size, false)
	}
	if c.subs.tracker != nil {
		c.endCaching(row)
	}
}

// runScript adds a scripting command to the batch, or answers it with an error if its script does not compile.
func (c *conn) runScript(r *row, args [][]byte, size int) {
	monitored := c.showScript(r, args)
	err := c.login.store.CheckScript(args)
	if err == nil {
		c.enqueue(r, args, size, monitored)
		return
	}
	c.runBatchUnlessEarly(r, size)
	reply := errorReply(err)
	r.stats.count(reply, 0) // as in Redis, a compile error counts as a failed call, and not as a rejected one
	c.server.stats.commands.Add(1)
	c.answer(reply)
	c.observe([]*row{r}, []fsm.Call{{DB: c.db, Args: args}}, 0)
}

// runBatchUnlessEarly runs the pending batch before a command that does not join it and that took size bytes of input.
// row is nil if the command is unknown.
//
// The batch may keep growing instead if the command is only answered with an error, or is independent of the batch (see
// localCommand.early). Then only the command's reply has to wait: see conn.answer. That shortcut is not taken while any
// client runs MONITOR, or for a subscriber, whose reply must not overtake the messages that the batch causes: see
// holdMessages.
func (c *conn) runBatchUnlessEarly(row *row, size int) {
	early := row == nil || row.run == nil || row.publishes || row.early
	if b := &c.batch; !early || b.isFull(&c.server.cfg, size) || c.server.activity.monitors.any.Load() || c.subs.isSubscribed() {
		c.runBatch()
	} else if !b.empty() {
		b.bytes += size
	}
}

// reject answers a command with an error instead of running it, and makes an open transaction abort. row is nil if the
// command is unknown.
func (c *conn) reject(row *row, err error) {
	if row != nil {
		row.stats.rejected.Add(1)
	}
	if c.multi != nil {
		c.multi.aborted = true
	}
	c.answer(errorReply(err))
}

// isHTTP reports whether a command name is really the start of a line of an HTTP request. It recognizes the same lines
// as Redis does.
func isHTTP(name []byte) bool {
	return strings.EqualFold(string(name), "post") || strings.EqualFold(string(name), "host:")
}

var errNoAuth = fsm.NewError("NOAUTH", "Authentication required.")

// runLocal runs a command of this package: one about the connection or the node.
func (c *conn) runLocal(r *row, args [][]byte) {
	c.profile.lastRow.Store(r)
	if !c.waitForPauseOf(r, args) {
		c.closeAfterReply()
		return
	}
	if r.full == "exec" {
		release := c.subs.holdMessages()
		defer release()
	}
	reply, took := c.call(r, args)
	c.server.stats.commands.Add(1)
	if len(reply) > 0 { // some commands have no reply, such as CLIENT REPLY OFF
		c.answer(reply)
	}
	c.subs.replied()
	c.observe([]*row{r}, []fsm.Call{{DB: c.db, Args: args}}, took)
}

// call runs the handler of a row, and adds the call to the statistics.
func (c *conn) call(r *row, args [][]byte) (reply fsm.Reply, took time.Duration) {
	if r.isAudited() {
		c.beginAudited()
		defer c.endAudited()
	}
	start := time.Now()
	err := c.refuseProbe(r, args)
	if err == nil {
		reply, err = r.run(c, args)
	}
	if err != nil {
		reply = errorReply(err)
	}
	if c.executing { // count a command inside EXEC here, because runLocal and output.send see only EXEC and its array
		c.server.stats.commands.Add(1)
		if reply.IsError() {
			c.server.stats.countError(reply, 1)
		}
	}
	took = time.Since(start)
	r.stats.count(reply, took)
	c.auditAnswered(r, c.callOf(args), bestKnown(reply, c.auditing.committed))
	return reply, took
}
