package resp

import (
	"strings"
	"time"

	"holdfast/fsm"
)

// dispatch handles one command, which took size bytes of input. It looks up the command's row
// and checks the arity and the user's permissions. Then it does one of three things:
//   - After MULTI, it queues the command.
//   - If the command belongs to the keyspace or publishes a message, it adds the command to the batch.
//   - If it is another command of this package, it runs the command at once.
func (c *conn) dispatch(args [][]byte, size int) {
	row, err := c.commands().lookup(args)
	if err == errNoCluster && c.emulates() {
		err = errOneShard
	}
	if err != nil {
		row = nil // an unknown subcommand counts for no command
	} else if !row.Accepts(len(args)) {
		err = fsm.ErrArity(row.full)
	}
	if !c.login.refresh() {
		c.runBatch()
		c.closeAfterReply() // the user has been deleted
		return
	}
	if err == nil && c.login.provisional && c.login.authenticated {
		c.runBatch()
		err = c.server.role.confirm(c, row)
	}
	if err == nil && !c.login.authenticated && row.Flags&fsm.NoAuth == 0 {
		err = errNoAuth
	}
	if err == nil {
		err = c.checkACL(row, args)
	}
	if err == nil && row.Group == "scripting" {
		c.usesScripts = true
	}
	switch {
	case row == nil && isHTTP(args[0]):
		// Somebody may have made a browser send a request to this port. The lines that
		// follow could contain commands.
		c.runBatch()
		c.server.limitedLog.Warn("possible attack: an HTTP request", "client", c.nc.RemoteAddr().String())
		c.closeAfterReply()
	case err != nil:
		c.runBatchUnlessEarly(row, size)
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
		c.enqueue(row, args, size, true)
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

// runScript adds a command about scripts to the batch, unless its script cannot be compiled.
func (c *conn) runScript(r *row, args [][]byte, size int) {
	inLog := c.showScript(r, args)
	err := c.login.store.CheckScript(args)
	if err == nil {
		c.enqueue(r, args, size, inLog)
		return
	}
	c.runBatchUnlessEarly(r, size)
	reply := errorReply(err)
	r.stats.count(reply, 0) // for Redis, the command has run
	c.server.stats.commands.Add(1)
	c.answer(reply)
	c.observe([]*row{r}, []fsm.Call{{DB: c.db, Args: args}}, 0)
}

// runBatchUnlessEarly runs the batch before another command, which took size bytes of input. There is no
// need to if that command is answered with an error, or has nothing to do with those in the
// batch. Then only its reply has to wait: see answer. row is nil if there is no such command. A
// subscriber's reply must not overtake the messages that the batch causes: see holdMessages.
func (c *conn) runBatchUnlessEarly(row *row, size int) {
	early := row == nil || row.run == nil || row.publishes || row.early
	if b := &c.batch; !early || b.isFull(&c.server.cfg, size) || c.server.activity.monitors.any.Load() || c.subs.isSubscribed() {
		c.runBatch()
	} else if !b.empty() {
		b.bytes += size
	}
}

// reject answers a command with an error instead of running it. row is nil if there is no
// such command.
func (c *conn) reject(row *row, err error) {
	if row != nil {
		row.stats.rejected.Add(1)
	}
	if c.multi != nil {
		c.multi.aborted = true
	}
	c.answer(errorReply(err))
}

// isHTTP recognizes the same lines of an HTTP request as Redis does.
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
	if len(reply) > 0 { // some commands have none, such as CLIENT REPLY OFF
		c.answer(reply)
	}
	c.subs.replied()
	c.observe([]*row{r}, []fsm.Call{{DB: c.db, Args: args}}, took)
}

// call runs the handler of a row, and adds the call to the statistics.
func (c *conn) call(r *row, args [][]byte) (reply fsm.Reply, took time.Duration) {
	start := time.Now()
	err := c.refuseProbe(r, args)
	if err == nil {
		reply, err = r.run(c, args)
	}
	if err != nil {
		reply = errorReply(err)
	}
	if c.executing { // runLocal and send see only EXEC and its array
		c.server.stats.commands.Add(1)
		if reply.IsError() {
			c.server.stats.countError(reply, 1)
		}
	}
	took = time.Since(start)
	r.stats.count(reply, took)
	return reply, took
}
