package fsm

// answer runs a command whose reply shares the memory budget of its entry or read-only transaction. Once that budget is
// used up, a long reply is replaced by an error: see leavesOut.
func (tx *Tx) answer(call Call) Reply {
	reply := tx.run(call)
	if tx.leavesOut(len(reply)) {
		return tx.leftOut()
	}
	tx.replied += len(reply)
	return reply
}

// run validates one command, runs its handler and returns the reply. The reply is nil only if a read has met a touch (a
// command that only extends a TTL) that needs a log entry: see Command.Touch.
func (tx *Tx) run(call Call) Reply {
	tx.outcome = FateAnswered
	cmd, err := Lookup(call.Args)
	switch {
	case err != nil: // the command is unknown
	case !cmd.Accepts(len(call.Args)):
		err = ErrArity(cmd.FullName())
	case !tx.m.has(call.DB) && cmd.Name != "AWAIT":
		// The database does not exist. The internal command AWAIT, which wraps a blocking command, is exempt from this
		// check: if resent, it must still get the element that it popped before the database was dropped.
		err = ErrDBIndex
	case tx.readOnly && !(tx.touches && cmd.Touch != nil) && cmd.Writes(call.Args):
		err = NewError("ERR", "write command in a read")
	case !tx.readOnly && !tx.hasRoomFor(cmd, call):
		err = errOOM
	case tx.replyTooLong(cmd, call):
		err = errLongReply
	default:
		tx.db = int(call.DB)
		tx.command = cmd
		tx.usedKey = 0
		tx.sessionRead = noRead
		tx.noTouch = call.NoTouch
		tx.ignoresUse = cmd.ignoresUse(call.Args, tx.noTouch)
		var reply Reply
		reply, err = tx.handle(cmd, call.Args)
		if err == nil {
			return reply
		}
	}
	return tx.errorReply(err)
}

// handle runs the handler of a command. If the handler panics, handle rolls back all its changes, and the client gets
// an error. Otherwise the command would crash all nodes at once, and again at every restart, because it is in the log.
//
// Go cannot recover from a stack overflow, from running out of memory, or from concurrent use of a map. Handlers avoid
// all three:
//
//   - Only scripts, and the data that they decode, can cause unbounded recursion. Package lua limits the nesting of
//     both.
//   - Scripts have a memory limit. Everything else that a command allocates is bounded by the lengths of requests and
//     values.
//   - Entries are applied one at a time, under a lock that excludes reads. Reads run concurrently, but change nothing
//     that other reads see.
func (tx *Tx) handle(cmd *Command, args [][]byte) (reply Reply, err error) {
	before := tx.begin()
	defer func() {
		if p := recover(); p != nil {
			reply, err = nil, tx.panicError(cmd, p)
			tx.rollback(before)
		}
	}()
	tx.charge(callWork + argumentWork*len(args))
	if tx.atomic && cmd.Flags&Write != 0 && cmd.Group != "scripting" {
		tx.keeps(keptPerCall + keptPerArgument*len(args))
	}
	if tx.touches && cmd.Touch != nil {
		hits, misses := tx.hits, tx.misses
		reply, err = cmd.Touch(tx, args)
		tx.hits, tx.misses = hits, misses // lookups by write commands do not count as keyspace hits or misses
		if reply != nil {
			tx.touched++
		}
	} else {
		reply, err = cmd.Run(tx, args)
		tx.checkCounted()
		tx.checkRoomForPopped(reply)
	}
	tx.commit()
	return reply, err
}

// before holds values from before a command, which Tx.rollback restores itself because the rollback log does not record
// them.
type before struct {
	rand                   Rand
	events, changes        int
	allChanged             bool
	expired, expiredFields uint64
}

// begin starts recording a command's changes in the rollback log, and returns the argument for Tx.rollback. A read
// records nothing.
func (tx *Tx) begin() before {
	m := tx.m
	if tx.readOnly {
		return before{rand: tx.rand}
	}
	m.rollback.begin(m.epoch)
	return before{tx.rand, len(m.events), len(m.changes), m.allChanged, m.expired, m.expiredFields}
}

// commit keeps the changes of a command that has finished. Inside a transaction, they can still be rolled back until
// the last command has run.
func (tx *Tx) commit() {
	switch {
	case tx.atomic:
		tx.m.rollback.settle()
	case !tx.readOnly:
		tx.m.rollback.end()
		tx.settle(Kept)
	}
}

// rollback undoes all changes since the call of begin that returned b.
func (tx *Tx) rollback(b before) {
	tx.script = nil
	tx.rand = b.rand
	if tx.readOnly {
		return
	}
	m := tx.m
	m.rollback.rollback()
	m.applySettings()
	m.events = m.events[:b.events]
	m.changes, m.allChanged = m.changes[:b.changes], b.allChanged
	m.authors = m.authors[:b.changes]
	m.expired, m.expiredFields = b.expired, b.expiredFields
	tx.settle(RolledBack)
}
