package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"math"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
)

// hasOption reports whether a list of option-value pairs has the named option.
func hasOption(pairs [][]byte, name string) bool {
	for i := 0; i < len(pairs); i += 2 {
		if is(pairs[i], name) {
			return true
		}
	}
	return false
}

func sessionRevokeVersion(args [][]byte) Version {
	switch {
	case hasOption(args[2:], "JOB"):
		return VersionSessionJobs
	case is(args[1], "REVOKE") && hasOption(args[2:], "BLOCK"):
		return userBlocks
	}
	return 0
}

// parseRevoke parses the options of SESSION REVOKE or REVOKEALL.
func (tx *Tx) parseRevoke(args [][]byte) (sessionFilter, error) {
	options := []string{"EXCEPT", "BEFORE", "PREFIX", "DB"}
	switch {
	case is(args[1], "REVOKEALL"):
		options = append(options, "STEP")
	case tx.since(userBlocks):
		options = append(options, "USER", "HANDLE", "BLOCK")
	default:
		options = append(options, "USER", "HANDLE")
	}
	if tx.since(VersionSessionJobs) && !tx.multi && tx.script == nil {
		options = append(options, "JOB")
	}
	f, err := tx.parseSessionFilter(args[2:], options...)
	if err == nil && f.job != 0 && len(args) > 4 { // asking for a job's result takes no other option
		err = ErrSyntax
	}
	return f, err
}

func sessionRevokeCommand(tx *Tx, args [][]byte) (Reply, error) {
	f, err := tx.parseRevoke(args)
	switch {
	case err != nil:
		return nil, err
	case f.job != 0:
		return tx.m.jobs.replyOf(f.job, tx.user)
	case f.user == session.Nobody && f.handle == nil:
		return nil, NewError("ERR", "USER or HANDLE is required; SESSION REVOKEALL ends the sessions of all users")
	}
	if err := tx.checkBlock(&f, args); err != nil {
		return nil, err
	}
	if tx.needsJob(&f) {
		return tx.startRevoke(&f, args)
	}
	found, err := tx.findSessions(f, args)
	if err == nil {
		found = tx.appendHeirs(found, &f, args)
		err = tx.revoke(found, &f, args)
	}
	if err != nil {
		return nil, err
	}
	tx.m.block(&f)
	return Int(int64(len(found))), nil
}

// needsJob reports whether a revoke may run as a job, and is too large to run at once.
//
// A Tx without a work limit revokes everything at once. The type Undo, which recovers flushed keys, relies on that: a
// revoke after the flush found few sessions, and must cover all of them when Undo repeats it on its copy of the keys
// from before the flush.
func (tx *Tx) needsJob(f *sessionFilter) bool {
	return f.allowsJob && f.handle == nil && tx.limited && tx.m.hasManySessions(f.user)
}

// ErrPartlyRevoked returns the error for a revoke that has failed with the error reply cause after it had ended some
// sessions.
func ErrPartlyRevoked(ended int64, cause Reply) error {
	return NewError("UNCERTAIN", fmt.Sprintf("%d sessions were revoked and others may remain; run the command again: %s",
		ended, bytes.TrimSpace(cause[1:])))
}

// notAfterNow returns the value for the option BEFORE that spares all later logins, and those that the given value
// spares.
func (tx *Tx) notAfterNow(before int64) int64 {
	if now := int64(tx.now); before == 0 || before > now {
		return now + 1
	}
	return before
}

// findNext returns the sessions that a revoke ends among the next index records, and where to continue: see
// walkSessions for from and limit.
func (tx *Tx) findNext(f *sessionFilter, args [][]byte, from session.Position, limit int) (found []liveSession, next *session.Position) {
	next = tx.walkSessions(f.user, from, limit, func(db int, r session.Record) {
		tx.charge(visitWork)
		if f.user != session.Nobody || tx.mayBeLoggedIn(db, r) {
			found = tx.appendIfSelected(found, f, args, db, r)
		}
	})
	return found, next
}

// maxBlocks limits the number of users that SESSION REVOKE ... BLOCK may block at a time. It bounds the memory of these
// blocks, because SESSION REVOKE runs even at maxmemory.
const maxBlocks = 100_000

// checkBlock validates the option BLOCK of SESSION REVOKE, which keeps a user from logging in again for a time. It
// returns an error if the filter names no user, the client lacks permission, or maxBlocks is reached.
func (tx *Tx) checkBlock(f *sessionFilter, args [][]byte) error {
	if f.block == 0 {
		return nil
	}
	switch {
	case f.user == session.Nobody:
		return NewError("ERR", "BLOCK needs USER")
	case !tx.mayDeleteAll(f, args) && f.db < 0 && tx.user.LimitsDatabases():
		return NewError("NOPERM", "BLOCK needs a DB, and perhaps a PREFIX, under which this user may delete all keys")
	case !tx.mayDeleteAll(f, args):
		return NewError("NOPERM", "BLOCK needs a PREFIX under which this user may delete all keys")
	case tx.m.sessions.blocks.Len() >= maxBlocks:
		return NewError("ERR", fmt.Sprintf("%d users are blocked already: revoke without BLOCK, or wait until some blocks end", maxBlocks))
	}
	return nil
}

// mayDeleteAll reports whether the client may delete every key under the filter's prefix, or every key at all if the
// filter has none.
func (tx *Tx) mayDeleteAll(f *sessionFilter, args [][]byte) bool {
	return tx.mayUse(args, f.db, []byte(*cmp.Or(f.prefix, new(""))), "access", "delete")
}

// checkRevoke returns an error if the client lacks permission to delete one of the given sessions.
func (tx *Tx) checkRevoke(sessions []liveSession, args [][]byte) error {
	for _, s := range sessions {
		if !tx.mayUse(args, s.db, s.slot.keyBytes(), "access", "delete") {
			return NewError("NOPERM", "this user has no permissions to delete session "+s.Handle.String())
		}
	}
	return nil
}

// revoke ends all the given sessions. If the client lacks permission to delete one of them, it ends none. f has the
// options of the revoke, or is nil for a step of one that predates orders.
func (tx *Tx) revoke(sessions []liveSession, f *sessionFilter, args [][]byte) error {
	if err := tx.checkRevoke(sessions, args); err != nil {
		return err
	}
	if f != nil {
		tx.recordOrder(f, args)
	}
	tx.charge(3 * sessionWork * len(sessions))
	why := tx.ending(endings.Revoke)
	for _, s := range sessions {
		tx.m.endSession(s.db, s.rule, s.Record, s.slot, why)
	}
	return nil
}

// revokeStep is how many index records of each database one step of a revoke visits.
const revokeStep = 512

// sessionRevokeAllCommand handles SESSION REVOKEALL. It also ends sessions whose value cannot be parsed for a user,
// because somebody may be logged in to them.
func sessionRevokeAllCommand(tx *Tx, args [][]byte) (Reply, error) {
	f, err := tx.parseRevoke(args)
	switch {
	case err != nil:
		return nil, err
	case f.job != 0:
		return tx.m.jobs.replyOf(f.job, tx.user)
	case f.allowsJob && f.step != nil:
		return nil, ErrSyntax
	}
	if err := tx.answerable(&f); err != nil {
		return nil, err
	}
	f.before = tx.notAfterNow(f.before)
	switch {
	case f.step != nil:
		return tx.revokeAllStepV6(&f, args)
	case tx.needsJob(&f):
		return tx.startRevoke(&f, args)
	}
	found, _ := tx.findNext(&f, args, session.Position{}, math.MaxInt)
	if err := tx.revoke(found, &f, args); err != nil {
		return nil, err
	}
	return Int(int64(len(found))), nil
}

// mayBeLoggedIn reports whether a record has a user or an unreadable value. These are the sessions that SESSION
// REVOKEALL ends.
func (tx *Tx) mayBeLoggedIn(db int, r session.Record) bool {
	if r.Unreadable && tx.since(classifiedSessions) && tx.m.dbs[db].sessions.Pass.Pending(r.Hash) {
		// The index record may predate cluster version 4, and so not say whether its key is a session at all
		// (session.Foreign). Classify the key by its value first.
		if s, ok := tx.live(db, r); ok {
			found := findUser(&tx.m.sessions.scanner, s.rule, &s.slot)
			tx.charge(found.Work / scanShare)
			r.Classify(s.rule, found, 0)
		}
	}
	return r.User != session.Nobody || r.Unreadable
}

func sessionUnfenceCommand(tx *Tx, args [][]byte) (Reply, error) {
	f, err := tx.parseSessionFilter(args[2:], "HANDLE", "USER")
	if err != nil {
		return nil, err
	}
	from, start := &tx.m.sessions.blocks, session.Handle(0)
	if f.handle != nil {
		from, start = &tx.m.sessions.fences, *f.handle
	}
	var lifted []session.Fence
	for one := range from.From(start) {
		if f.handle != nil && one.Handle != start {
			break
		}
		tx.charge(visitWork)
		if (f.handle != nil || one.User == f.user) && !one.Dormant && one.Until > tx.m.fenceClock() {
			lifted = append(lifted, one)
		}
	}
	for _, one := range lifted {
		from.Lift(one, tx.m.rollback.add)
	}
	return Int(int64(len(lifted))), nil
}
