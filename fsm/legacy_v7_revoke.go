package fsm

import "holdfast/fsm/session"

// revokeV7 is the progress of a large revoke that began before atomicRevokes, whose sessions work until its job reaches
// them.
//
// Such a job repeats its walk until one finds nothing or fits into a single step, because a RENAME or a new session id
// can move a session behind the cursor. REVOKE thus also ends the user's sessions that begin while it runs; after
// maxOpenWalks it spares further logins, so that it ends. REVOKEALL spares all logins after its start. If the client's
// permissions may not cover all sessions, a first walk only checks them.
type revokeV7 struct {
	before int64  // if not 0, sessions that began at this time or later are spared
	walks  uint64 // number of complete walks
	found  bool   // the current walk has ended a session, or may have missed one
}

// maxOpenWalks is how many walks of a revokeV7 also end the user's sessions that began after its start.
const maxOpenWalks = 8

// stepRevokeV7 is stepRevoke for a revokeV7.
func (tx *Tx) stepRevokeV7(j *sessionJob) Reply {
	done, err := tx.revokeNextV7(j)
	switch {
	case err != nil && j.ended > 0:
		return ErrorReply(ErrPartlyRevoked(int64(j.ended), ErrorReply(err)))
	case err != nil:
		return ErrorReply(err)
	case done:
		return Int(int64(j.ended))
	}
	return nil
}

// revokeNextV7 ends the next sessions of a revoke's job, and reports whether the job is complete. It checks the command
// line again, because a policy or a database may have changed since the last step.
func (tx *Tx) revokeNextV7(j *sessionJob) (done bool, err error) {
	tx.command, err = tx.m.lookupCommand(j.args)
	if err != nil {
		return false, err
	}
	f, err := tx.parseRevoke(j.args)
	if err == nil {
		err = tx.answerable(&f)
	}
	if err != nil {
		return false, err
	}
	if j.user == session.Nobody || j.walks >= maxOpenWalks {
		j.before = tx.notAfterNow(j.before) // at every step, because the clock may have been set back
	}
	f.before = j.before
	found, next := tx.findNext(&f, j.args, j.cursor, revokeStep)
	if j.checking {
		err, found = tx.checkRevoke(found, j.args), nil
	}
	if err == nil {
		err = tx.revoke(found, nil, j.args)
	}
	if err != nil {
		return false, err
	}
	tx.m.block(&f) // renew the block, so that its duration counts from the end of the revoke
	return j.advance(len(found), next), nil
}

// advance records a step of a revoke that has ended the given number of sessions and stopped at next, which is nil at
// the end of a walk. It reports whether the job is complete.
func (j *sessionJob) advance(ended int, next *session.Position) (done bool) {
	j.ended += uint64(ended)
	j.found = j.found || ended > 0
	if next != nil {
		j.cursor = *next
		return false
	}
	wasOneStep := j.cursor == session.Position{}
	done = !j.checking && (wasOneStep || !j.found)
	j.cursor, j.found, j.checking = session.Position{}, false, false
	j.walks++
	return done
}

// noteMoveV7 makes each revokeV7 that may have to end the session of record r walk again, because that session has moved to
// another key, which the current walk may have passed.
func (m *Machine) noteMoveV7(r session.Record) {
	if r.User == session.Nobody && !r.Unreadable {
		return
	}
	for _, j := range m.jobs.running {
		isCovered := (j.user == session.Nobody || j.user == r.User) && (j.before == 0 || r.BeganBefore(j.before, int64(m.clock)))
		if isCovered && !j.isCap() && j.stage == stageV7 && !j.found && j.walks < maxOpenWalks {
			j.found = true
			m.rollback.add(func() { j.found = false })
		}
	}
}
