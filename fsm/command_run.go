package fsm

// answer runs a command whose reply is in memory together with those of others.
func (tx *Tx) answer(call Call) Reply {
	reply := tx.run(call)
	if tx.leavesOut(len(reply)) {
		return tx.leftOut()
	}
	tx.replied += len(reply)
	return reply
}

// run checks one command and runs its handler. It returns nil only for a touch that needs the log: see Command.Touch.
func (tx *Tx) run(call Call) Reply {
	tx.fate = FateAnswered
	cmd, err := Lookup(call.Args)
	switch {
	case err != nil: // the command is unknown
	case !cmd.Accepts(len(call.Args)):
		err = ErrArity(cmd.FullName())
	case !tx.m.has(call.DB) && cmd.Name != "AWAIT": // AWAIT may ask again for an element that it has taken
		err = ErrDBIndex
	case tx.readOnly && !(tx.touches && cmd.Touch != nil) && cmd.Writes(call.Args):
		err = NewError("ERR", "write command in a read")
	case !tx.readOnly && !tx.hasRoomFor(cmd, call):
		err = errOOM
	case tx.repliesTooMuch(cmd, call):
		err = errLongReply
	default:
		tx.db = int(call.DB)
		tx.command = cmd
		tx.usedKey = 0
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

// handle runs the handler of a command. If the handler panics, handle undoes everything that it has
// changed, and the client gets an error. Without that, the command would end all nodes at the same
// time, and again at every start, because it is in the log.
//
// A Go program cannot recover from the end of a stack, from the end of memory, and from maps that
// are used by two goroutines at once. Handlers do not come to these:
//   - Only scripts, and the data that they decode, can make a handler call itself without end. Package
//     lua limits how deeply both are nested.
//   - Scripts have a limit of memory. Everything else that a command allocates is limited by the
//     lengths of requests and values.
//   - Entries are applied one after the other, under a lock that excludes reads. Reads, which run at
//     the same time, change nothing that others see.
func (tx *Tx) handle(cmd *Command, args [][]byte) (reply Reply, err error) {
	before := tx.begin()
	defer func() {
		if p := recover(); p != nil {
			reply, err = nil, tx.explain(cmd, p)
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
		tx.hits, tx.misses = hits, misses // those of writes do not count
		if reply != nil {
			tx.touched++
		}
	} else {
		reply, err = cmd.Run(tx, args)
	}
	tx.commit()
	return reply, err
}

// before is what a rollback restores beside the state, which the rollback log records.
type before struct {
	rand                   Rand
	events, changes        int
	allChanged             bool
	expired, expiredFields uint64
}

// begin starts to record the changes of a command. A read has none.
func (tx *Tx) begin() before {
	m := tx.m
	if tx.readOnly {
		return before{rand: tx.rand}
	}
	m.rollback.begin(m.epoch)
	return before{tx.rand, len(m.events), len(m.changes), m.allChanged, m.expired, m.expiredFields}
}

// commit keeps the changes of a command. Those of a transaction can be undone until its last command has run.
func (tx *Tx) commit() {
	switch {
	case tx.atomic:
		tx.m.rollback.settle()
	case !tx.readOnly:
		tx.m.rollback.end()
	}
}

// rollback undoes all that has changed since begin.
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
}
