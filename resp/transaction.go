package resp

import (
	"slices"

	"holdfast/fsm"
)

// transaction has the commands that a connection has queued since MULTI. EXEC sends them as
// one request, so every node applies either all of the commands or none.
type transaction struct {
	env      *environment
	rows     []*row
	calls    []fsm.Call // the arguments of each queued command; EXEC sets the database
	bytes    int64      // size of the queued commands in memory
	encoded  int64      // upper bound on the queued commands' size in a log entry, in bytes
	slow     int        // how many of the commands are slow writes: see row.isSlowWrite
	user     string
	db       uint8  // the database that the next queued command will run in, for its ACL check
	reserved int64  // bytes reserved in the server's budget env.commandMemory, and in the user's quota env.heldQuota
	large    int64  // bytes taken from env.largeQueued; positive once the transaction has to be replicated in parts, and reserved is then 0
	most     *int64 // the user's quota for transactions that exceed one log entry, in bytes; nil until reserveLarge first needs it
	aborted  bool   // a command could not be queued, so EXEC will fail
}

// add keeps a copy of a command until EXEC. If the transaction outgrows a log entry, add calls maxStaged, once, for the
// size up to which the cluster can replicate it in parts.
func (t *transaction) add(row *row, args [][]byte, maxStaged func() int64) error {
	size, encoded := int64(fsm.QueuedBytes(args)), int64(8)
	for _, arg := range args {
		encoded += int64(len(arg)) + 4
	}
	if err := t.reserve(t.bytes+size, t.encoded+encoded, maxStaged); err != nil {
		return err
	}
	t.bytes += size
	t.encoded += encoded
	if row.isSlowWrite() {
		t.slow++
	}
	own := make([][]byte, len(args))
	for i, arg := range args {
		own[i] = append([]byte(nil), arg...)
	}
	t.rows = append(t.rows, row)
	t.calls = append(t.calls, fsm.Call{DB: t.db, Args: own})
	t.db = t.selectedBy(len(t.rows)-1, t.db, t.env.settings.Load().databases)
	return nil
}

// selectedBy returns the database that is selected after the i-th queued command, if db was before. databases is the
// number of databases that exist.
func (t *transaction) selectedBy(i int, db uint8, databases int64) uint8 {
	if t.rows[i].full != "select" {
		return db
	}
	selected, err := selectArg(t.calls[i].Args[1], databases)
	if err != nil {
		return db
	}
	return selected
}

// reserve accounts for a growing transaction: bytes is its new size in memory, and encoded its new size in the log. It
// returns an error if that exceeds the limits.
func (t *transaction) reserve(bytes, encoded int64, maxStaged func() int64) error {
	limit := t.env.settings.Load().queryBuffer
	if encoded > limit || bytes > 4*limit {
		return t.reserveLarge(bytes, errTooQueued, maxStaged)
	}
	if t.large == 0 {
		if reserved := t.reserveQueued(bytes); reserved {
			return nil
		}
	}
	return t.reserveLarge(bytes, errManyQueued, maxStaged)
}

// reserveQueued reserves enough memory for queued commands of the given total size in bytes, and reports whether it was
// available. Unlike input.reserve it does not wait.
func (t *transaction) reserveQueued(bytes int64) bool {
	more := bytes - freeBuffer - t.reserved
	if more <= 0 {
		return true
	}
	if !t.env.heldQuota.take(t.user, more, t.env.limits().InflightBytes/2) {
		return false
	}
	if !t.env.commandMemory.TryAcquire(more) {
		t.env.heldQuota.give(t.user, more)
		return false
	}
	t.reserved += more
	return true
}

func (t *transaction) releaseQueued() {
	if t.reserved > 0 {
		t.env.commandMemory.Release(t.reserved)
		t.env.heldQuota.give(t.user, t.reserved)
		t.reserved = 0
	}
}

// release gives back all memory that the transaction has reserved.
func (t *transaction) release() {
	t.releaseQueued()
	if t.large > 0 {
		t.env.largeQueued.give(t.user, t.large)
	}
}

// dropForbidden replaces each queued command for which the user has lost permission since MULTI by a stub, which only
// answers with Redis's NOPERM error for that case. For db and databases, see keyspaceCalls.
func (t *transaction) dropForbidden(l *login, db uint8, databases int64) {
	for i, queued := range t.rows {
		denial := l.denial(queued, fsm.Call{DB: db, Args: t.calls[i].Args})
		if denial == nil {
			db = t.selectedBy(i, db, databases)
			continue
		}
		queued.stats.rejected.Add(1)
		l.logDenial(denial, "multi")
		err := fsm.NewError("NOPERM", "ACLs rules changed between the moment the transaction was accumulated and the EXEC call. "+
			"This command is no longer allowed for the following reason: "+forbiddenSince[denial.Reason])
		t.rows[i] = &row{
			Command: fsm.Command{Flags: fsm.SkipMonitor | fsm.SkipSlowlog},
			run:     func(*conn, [][]byte) (fsm.Reply, error) { return nil, err },
		}
	}
}

var forbiddenSince = map[string]string{
	"database": "no permission to access the database",
	"command":  "no permission to execute the command or subcommand",
	"key":      "no permission to touch the specified keys",
	"channel":  "no permission to access one of the channels used as arguments",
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

// keyspaceCalls returns the queued keyspace commands, and whether any of them writes. Each gets the database of the
// last valid SELECT before it, or else db. databases is the number of databases that exist.
func (t *transaction) keyspaceCalls(db uint8, databases int64, noTouch bool) (calls []fsm.Call, write bool) {
	for i, row := range t.rows {
		if row.run == nil {
			calls = append(calls, fsm.Call{DB: db, Args: t.calls[i].Args, NoTouch: noTouch})
			write = write || row.Writes(t.calls[i].Args)
		}
		db = t.selectedBy(i, db, databases)
	}
	return calls, write
}
