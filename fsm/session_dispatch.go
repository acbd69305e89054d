package fsm

import "cmp"

// keyUse is what a command may do to its keys.
type keyUse uint8

const (
	readsKey   keyUse = 1 << iota // which ends a probation
	changesKey                    // its value, so that it has to be scanned
	movesKey                      // from the first key to the second, record and all
	copiesKey                     // to the second key
	loadsKey                      // with a value that was stored elsewhere
	timesKey                      // only its deadline
	managesKey                    // as a session, so its handler applies the rules itself
)

// mayLogIn reports whether a write can be that of a login. One that brings a stored value, as imports do, cannot.
func (u keyUse) mayLogIn() bool { return u&(movesKey|copiesKey|loadsKey) == 0 }

// bypassesSessions reports whether a command is none of an application's, so that session rules do not follow it.
func (c *Command) bypassesSessions() bool { return c.Flags&Internal != 0 || c.use == managesKey }

// reads reports whether a command line reads its keys, whether it changes them or not.
func (c *Command) reads(args [][]byte) bool {
	if c.returnsValue != nil {
		return c.returnsValue(args)
	}
	return c.use&readsKey != 0 || c.onlyReads(args)
}

// followSessions makes a row's handlers keep the index, the fences and the limits of the keys in its command lines. No
// handler knows of sessions, and every way of running one is covered: requests, scripts and blocked clients.
func (c *Command) followSessions() {
	onlyPeeks := c.Flags&(NoTouch|Write) == NoTouch
	if c.Keys == (KeySpec{}) || c.Group == "scripting" || c.bypassesSessions() || onlyPeeks {
		return
	}
	use := cmp.Or(c.use, readsKey)
	if c.use == 0 && c.Flags&(Write|MayReplicate) != 0 {
		use = changesKey
	}
	follow := func(run Handler) Handler {
		return func(tx *Tx, args [][]byte) (Reply, error) {
			if !tx.m.sessions.on {
				return run(tx, args)
			}
			return tx.runOnSessions(c, use, run, args)
		}
	}
	c.Run = follow(c.Run)
	if c.Touch != nil {
		c.Touch = follow(c.Touch)
	}
}

// runOnSessions runs a handler while there are session policies. A read only notes its sessions, in session_reads.go. A write is
// checked afterwards, and perhaps taken back, in session_writes.go.
func (tx *Tx) runOnSessions(c *Command, use keyUse, run Handler, args [][]byte) (Reply, error) {
	if tx.readOnly {
		if tx.m.wouldPassForRead(c, tx.db, args) {
			return nil, nil // the touch needs the log
		}
		c.KeysIn(args, func(key []byte, _ KeyRange) { tx.notesSession(key) })
		return run(tx, args)
	}
	if tx.noTouch && c.obeysNoTouch(args) {
		return run(tx, args)
	}
	t := &tx.m.sessions
	defer t.endCommand()
	if c.reads(args) && tx.since(readsByOptions) {
		use |= readsKey
	}
	if use&changesKey != 0 && !tx.since(readingWrites) {
		use &^= readsKey
	}
	if use&(movesKey|copiesKey) != 0 {
		db, key := tx.destination(c, args)
		tx.watchSession(db, key, use)
		if use&movesKey != 0 {
			tx.watchSource(args[1], use)
		}
	} else {
		c.KeysIn(args, func(key []byte, _ KeyRange) { tx.watchSession(tx.db, key, use) })
	}
	if len(t.keys) == 0 {
		return run(tx, args)
	}
	reply, err := run(tx, args)
	tx.settleSessions(use)
	return reply, err
}

// destination returns the key that RENAME, RENAMENX, MOVE or COPY writes. The handler reports errors in the arguments.
func (tx *Tx) destination(c *Command, args [][]byte) (db int, key []byte) {
	if c.Name == "MOVE" {
		db, _ = tx.databaseArg(args[2])
		return db, args[1]
	}
	db = tx.db
	for i := 3; i+1 < len(args); i++ {
		if is(args[i], "DB") {
			db, _ = tx.databaseArg(args[i+1])
		}
	}
	return db, args[2]
}
