package fsm

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"holdfast/fsm/session"
)

func sessionRevokeVersion(args [][]byte) Version {
	for i := 2; i < len(args); i += 2 {
		if is(args[i], "BLOCK") {
			return userBlocks
		}
	}
	return 0
}

func sessionRevokeCommand(tx *Tx, args [][]byte) (Reply, error) {
	options := []string{"USER", "HANDLE", "EXCEPT", "BEFORE", "PREFIX", "DB"}
	if tx.since(userBlocks) {
		options = append(options, "BLOCK")
	}
	f, err := tx.parseSessionFilter(args[2:], options...)
	if err != nil {
		return nil, err
	}
	if f.user == session.Nobody && f.handle == nil {
		return nil, NewError("ERR", "USER or HANDLE is required; SESSION REVOKEALL ends the sessions of all users")
	}
	if err := tx.checkBlock(&f, args); err != nil {
		return nil, err
	}
	found, err := tx.findSessions(f, args)
	if err == nil {
		err = tx.revoke(found, args)
	}
	if err != nil {
		return nil, err
	}
	if f.block != 0 {
		tx.m.block(&f)
	}
	return Int(int64(len(found))), nil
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
	prefix := ""
	if f.prefix != nil {
		prefix = *f.prefix
	}
	switch {
	case f.user == session.Nobody:
		return NewError("ERR", "BLOCK needs USER")
	case !tx.mayUse(args, []byte(prefix), "access", "delete"):
		return NewError("NOPERM", "BLOCK needs a PREFIX under which this user may delete all keys")
	case tx.m.sessions.blocks.Len() >= maxBlocks:
		return NewError("ERR", fmt.Sprintf("%d users are blocked already: revoke without BLOCK, or wait until some blocks end", maxBlocks))
	}
	return nil
}

// revoke ends all the given sessions. If the client lacks permission to delete one of them, it ends none.
func (tx *Tx) revoke(sessions []liveSession, args [][]byte) error {
	for _, s := range sessions {
		if !tx.mayUse(args, s.slot.keyBytes(), "access", "delete") {
			return NewError("NOPERM", "this user has no permissions to delete session "+s.Handle.String())
		}
	}
	tx.charge(3 * sessionWork * len(sessions))
	for _, s := range sessions {
		tx.m.endSession(s.db, s.rule, s.Record, s.slot)
	}
	return nil
}

// revokeStep is how many index records of each database one step of SESSION REVOKEALL visits. A Tx without a work limit
// visits all records in one step. The type Undo, which recovers flushed keys, relies on that: a REVOKEALL after the
// flush found few sessions and ended after one step, so that step must cover all sessions when Undo repeats it on its
// copy of the keys from before the flush.
const revokeStep = 1024

// sessionRevokeAllCommand handles SESSION REVOKEALL. It also ends sessions whose value cannot be parsed for a user,
// because somebody may be logged in to them.
//
// Connections send the command in steps, with the option STEP and the handle to begin at. The reply to a step is three
// words: the number of sessions ended, the value of BEFORE for the following steps, and the next handle, which is "-"
// after the last step.
func sessionRevokeAllCommand(tx *Tx, args [][]byte) (Reply, error) {
	f, err := tx.parseSessionFilter(args[2:], "STEP", "EXCEPT", "BEFORE", "PREFIX", "DB")
	if err == nil {
		err = tx.answerable(&f)
	}
	if err != nil {
		return nil, err
	}
	if now := int64(tx.now); f.before == 0 || f.before > now {
		f.before = now + 1
	}
	var found []liveSession
	var next *session.Handle // where the next step begins; shared by all databases, so that a SWAPDB between steps hides nothing
	for db, d := range tx.m.dbs {
		visited := 0
		for r := range d.sessions.From(*cmp.Or(f.step, new(session.Handle))) {
			if next != nil && r.Handle >= *next {
				break
			}
			visited++
			if f.step != nil && tx.limited && visited > revokeStep && r.Handle > *f.step {
				next = new(r.Handle)
				break
			}
			tx.charge(visitWork)
			if tx.mayBeLoggedIn(db, r) {
				found = tx.appendIfSelected(found, &f, args, db, r)
			}
		}
	}
	if err := tx.revoke(found, args); err != nil {
		return nil, err
	}
	if f.step == nil {
		return Int(int64(len(found))), nil
	}
	words := []string{strconv.Itoa(len(found)), strconv.FormatInt(f.before, 10), "-"}
	if next != nil {
		words[2] = next.String()
	}
	return Status(strings.Join(words, " ")), nil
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
