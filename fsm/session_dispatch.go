package fsm

import (
	"cmp"
	"errors"
)

// keyUse is a bit set of what a command may do to its keys, as far as session policies are concerned.
type keyUse uint16

const (
	readsKey        keyUse = 1 << iota // reads the value, which shows that a browser has come back: see session.Record.Unread
	changesKey                         // changes the value, which must then be scanned for its user
	movesKey                           // moves the first key to the second, with its index record
	copiesKey                          // copies the first key to the second
	loadsKey                           // stores a value that was serialized elsewhere, as RESTORE does
	changesDeadline                    // changes only the key's deadline
	managesKey                         // treats the key as a session, and applies the session rules itself
	importsKey                         // moves an import's temporary key to its real name: see Tx.revives
	measuresKey                        // looks at the value as a tool would, which is no use of a session
)

// mayLogIn reports whether a write of this kind can be an application's login. A write that moves, copies or loads a
// stored value, as imports do, cannot.
func (u keyUse) mayLogIn() bool { return u&(movesKey|copiesKey|loadsKey) == 0 }

// bypassesSessions reports whether a command is internal or manages sessions itself, so that followSessions does not
// apply the session rules to its keys.
func (c *Command) bypassesSessions() bool { return c.Flags&Internal != 0 || c.use == managesKey }

// reads reports whether a command line reads its keys' values, whether or not it also changes them.
func (c *Command) reads(args [][]byte) bool {
	if c.returnsValue != nil {
		return c.returnsValue(args)
	}
	return c.use&readsKey != 0 || c.onlyReads(args)
}

// measures reports whether a command only looks at sessions as a tool would, as STRLEN and DUMP do. Sessions are strings and
// hashes, and the rows that return them say so.
func (c *Command) measures() bool {
	return c.use == measuresKey || c.use == 0 && c.Flags&ReadOnly != 0 && (c.Group == "string" || c.Group == "hash")
}

// fewSessions is the most sessions that a command of an application reads at once.
const fewSessions = 4

// lists reports whether a command line reads so many sessions that it must be a job's, which shows no browser's return.
func (c *Command) lists(args [][]byte) bool {
	return c.Keys.Last < 0 && len(args)-c.Keys.First > fewSessions && c.obeysNoTouch(args)
}

// followSessions wraps a row's handlers so that they maintain the session index, fences and limits for the keys in
// their arguments. Handlers therefore need not know about sessions, and every way of running one is covered: requests,
// scripts and the serving of blocked clients.
func (c *Command) followSessions() {
	onlyPeeks := c.Flags&(NoTouch|Write) == NoTouch
	if c.Keys == (KeySpec{}) || c.Group == "scripting" || c.bypassesSessions() || onlyPeeks {
		return
	}
	use, measures := cmp.Or(c.use&^measuresKey, readsKey), c.measures()
	if c.use == 0 && c.Flags&(Write|MayReplicate) != 0 {
		use = changesKey
	}
	follow := func(run Handler) Handler {
		return func(tx *Tx, args [][]byte) (Reply, error) {
			if !tx.m.sessions.on || measures && tx.since(applicationReads) {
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

// runOnSessions runs a handler while session policies exist. A read outside the log only notes which sessions it has
// used: see session_reads.go. A command in the log is checked after it has run, and reverted if a fence drops it (see
// session_writes.go) or memory has no room for its result (see maxmemory_sessions.go).
func (tx *Tx) runOnSessions(c *Command, use keyUse, run Handler, args [][]byte) (Reply, error) {
	if tx.readOnly {
		if tx.m.touchNeedsLog(c, tx.db, args) {
			return nil, nil // a nil reply sends the touch (TTL extension) through the log
		}
		tx.sessionRead = aRead
		if c.lists(args) {
			tx.sessionRead = aListing
		}
		reply, err := run(tx, args)
		tx.sessionRead = noRead
		return reply, err
	}
	if tx.noTouch && c.obeysNoTouch(args) {
		return run(tx, args)
	}
	t := &tx.m.sessions
	defer t.endCommand()
	if c.reads(args) && tx.since(readsByOptions) {
		use |= readsKey
	}
	if use&changesKey != 0 && !tx.since(readingWrites) || c.lists(args) && tx.since(applicationReads) {
		use &^= readsKey
	}
	if use&(movesKey|copiesKey) != 0 {
		if use&movesKey != 0 && tx.since(guardedImports) && tx.m.isImportsTemporary(args[1]) {
			use |= importsKey
		}
		db, key := tx.destination(c, args)
		tx.trackSession(db, key, use)
		if use&movesKey != 0 {
			tx.trackSource(args[1], use)
		}
	} else {
		c.KeysIn(args, func(key []byte, _ KeyRange) { tx.trackSession(tx.db, key, use) })
	}
	var reply Reply
	var err error
	switch {
	case tx.lacksRoomFor(c) && tx.runsAtLimit(c, args):
		reply, err = tx.runAtLimit(c, run, args)
		if errors.Is(err, errOOM) {
			return nil, err
		}
	case len(t.keys) == 0:
		return run(tx, args)
	default:
		reply, err = run(tx, args)
	}
	tx.settleSessions(use)
	return reply, err
}

// destination returns the database and the key that RENAME, RENAMENX, MOVE or COPY writes to. It ignores invalid
// arguments, which the handler reports.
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
