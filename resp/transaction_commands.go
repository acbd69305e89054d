package resp

import (
	"strconv"

	"holdfast/fsm"
)

const transactionFlags = anytimeFlags | fsm.NoScript | fsm.AllowBusy

var transactionCommands = []localCommand{
	{Command: fsm.Command{Name: "DISCARD", Arity: 1, Flags: transactionFlags, Group: "transactions", Since: "2.0.0",
		Summary: "Discards the commands queued since MULTI, and ends WATCH.",
		Cost:    "O(N) for N queued commands"}, run: discardCommand, retry: atAgent},
	{Command: fsm.Command{Name: "EXEC", Arity: 1, Flags: fsm.Loading | fsm.Stale | fsm.NoScript | fsm.SkipSlowlog,
		Group: "transactions", Since: "1.2.0",
		Summary: "Runs the commands queued since MULTI atomically, unless a watched key has changed.",
		Cost:    "The sum over the queued commands"}, run: execCommand, retry: atAgent},
	{Command: fsm.Command{Name: "MULTI", Arity: 1, Flags: transactionFlags, Group: "transactions", Since: "1.2.0",
		Summary: "Queues the commands that follow, up to EXEC.", Cost: "O(1)"}, run: multiCommand, retry: atAgent},
	{Command: fsm.Command{Name: "UNWATCH", Arity: 1, Flags: transactionFlags, Group: "transactions", Since: "2.2.0",
		Summary: "Ends WATCH, so that no earlier change aborts the next EXEC.", Cost: "O(1)"}, run: unwatchCommand, retry: atAgent},
	{Command: fsm.Command{Name: "WATCH", Arity: -2, Flags: transactionFlags, Keys: fsm.KeySpec{First: 1, Last: -1, Step: 1}, KeyFlags: "RO",
		Group: "transactions", Since: "2.2.0",
		Summary: "Watches keys, so that the next EXEC aborts if one of them changes.", Syntax: "key [key ...]",
		Cost: "O(N) for N keys"}, run: watchCommand, retry: atAgent},
}

// runsInMulti lists the commands that run at once after MULTI. All others are queued.
var runsInMulti = map[string]bool{"multi": true, "exec": true, "discard": true, "watch": true, "quit": true, "reset": true}

var (
	errNestedMulti = fsm.NewError("ERR", "MULTI calls can not be nested")
	errWatchMulti  = fsm.NewError("ERR", "WATCH inside MULTI is not allowed")
	errNoMulti     = fsm.NewError("ERR", "Command not allowed inside a transaction")
	errExecAlone   = fsm.NewError("ERR", "EXEC without MULTI")
	errDiscard     = fsm.NewError("ERR", "DISCARD without MULTI")
	errExecAbort   = fsm.NewError("EXECABORT", "Transaction discarded because of previous errors.")
	errTooQueued   = fsm.NewError("ERR", "the transaction's queued commands exceed client-query-buffer-limit")
	errLongReplies = fsm.NewError("ERR", "the replies of the transaction exceed client-query-buffer-limit; this command did not run")
	errManyQueued  = fsm.NewError("ERR", "too many large transactions are open")
)

var queued = fsm.Status("QUEUED")

func multiCommand(c *conn, _ [][]byte) (fsm.Reply, error) {
	if c.multi != nil {
		return nil, errNestedMulti
	}
	c.multi = &transaction{env: c.env, user: c.login.user.Name, db: c.db}
	return fsm.OK, nil
}

// queue adds a command between MULTI and EXEC to the transaction, and answers it with QUEUED or an error.
func (c *conn) queue(row *row, args [][]byte) {
	c.profile.lastRow.Store(row)
	var err error
	changesSubscriptions := allowedWhileSubscribed[row.full] && row.Flags&fsm.PubSub != 0
	switch {
	case row.Flags&fsm.NoMulti != 0, changesSubscriptions, row.full == "monitor":
		err = errNoMulti
	case row.MayWait(args) && row.Writes(args):
		err = c.server.role.CheckBlocking()
	}
	if err == nil {
		err = c.multi.add(row, args, c.maxStaged)
	}
	if err != nil {
		c.auditRefused(row, args, err)
		c.reject(row, err)
		return
	}
	c.answer(queued)
	if c.multi.bytes > freeBuffer {
		c.largeInput.grow(max(int(c.multi.bytes), unknownLength))
	}
}

// endTransaction takes the connection out of MULTI, and releases the transaction's reserved memory. It returns the
// transaction, or nil if there was none.
func (c *conn) endTransaction() *transaction {
	t := c.multi
	c.multi = nil
	if t != nil {
		t.release()
	}
	return t
}

func discardCommand(c *conn, _ [][]byte) (fsm.Reply, error) {
	if c.endTransaction() == nil {
		return nil, errDiscard
	}
	c.watch.end(c.login.store)
	return fsm.OK, nil
}

// watchCommand handles WATCH. The keyspace itself watches the keys for this client, and checks them when it runs the
// transaction.
func watchCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	if c.multi != nil {
		return nil, errWatchMulti
	}
	if c.watch.id == 0 {
		c.watch.id = c.server.lastHandleID.Add(1)
	}
	call := append([][]byte{[]byte("WATCH"), strconv.AppendUint(nil, c.watch.id, 10)}, args[1:]...)
	reply, err := c.writeRequest(requestOf(c.callOf(call)))
	if err != nil || reply.IsError() {
		// do not record the keys of a failed WATCH, which the keyspace may have refused for watching too many keys
		return reply, err
	}
	c.watch.add(c.login.store, c.db, args[1:])
	return reply, nil
}

func unwatchCommand(c *conn, _ [][]byte) (fsm.Reply, error) {
	c.watch.end(c.login.store)
	return fsm.OK, nil
}
