package fsm

import (
	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
)

// This file makes a large revoke atomic. One entry ends all its sessions by putting a session.Revoke in force in
// the session indexes, and its job then removes their keys in steps. Until then, such a key is treated like one that has
// expired but is not reaped yet. The rules are:
//
//  1. Commands treat a revoked key as missing (Tx.alive), so nobody can read it and save it under a new id.
//  2. Whatever would change or remove a revoked key or its index record first ends the session as the job would, with
//     its fence (Machine.endIfRevoked). That covers writes, expiry, eviction and reindexing. A revoked session therefore
//     never moves, and a single walk of the index finds all.
//  3. A record that is stored after a revoke's start is spared, whatever its time of login.
//  4. A fence belongs to a database's number, so a flush or a SWAPDB first sets the missing fences.
//  5. RDB files mark a revoked key as expired for all other readers (revokedMark), and a restore finishes the jobs.
//
// TestLargeRevokeIsAtomic compares all this with a revoke in one entry. See docs/internals/keyspace.md#large-jobs.

// revokedIn reports whether a revoke in force has ended the session in s, given the index of its database.
func revokedIn(index *session.Index, s *slot) (session.Revoked, bool) {
	if index.Revokes() == 0 || s.missing() {
		return session.Revoked{}, false
	}
	r, indexed := index.Get(idOf(s))
	if !indexed {
		return session.Revoked{}, false
	}
	return index.Revoked(r, s.key(), int64(s.expiry()))
}

func isRevoked(index *session.Index, s *slot) bool {
	_, revoked := revokedIn(index, s)
	return revoked
}

// revokedRecord is revokedIn for an index record, and also returns the slot of its key.
func (d *database) revokedRecord(r session.Record) (session.Revoked, slot, bool) {
	if !d.sessions.MayBeRevoked(&r) {
		return session.Revoked{}, slot{}, false
	}
	s := d.slotOf(r.ID)
	if s.missing() {
		return session.Revoked{}, s, false
	}
	revoked, ok := d.sessions.Revoked(r, s.key(), int64(s.expiry()))
	return revoked, s, ok
}

// chargeRevokes charges the work of checking one key against the revokes in force in a database.
func (tx *Tx) chargeRevokes(d *database) {
	if n := d.sessions.Revokes(); n > 0 {
		tx.charge(sessionWork + n*visitWork)
	}
}

// endIfRevoked ends the session in s if a revoke in force has selected it, and reports whether it did. The key is then
// deleted or changed.
func (m *Machine) endIfRevoked(db int, s slot) bool {
	r, revoked := revokedIn(&m.dbs[db].sessions, &s)
	if revoked {
		m.endRevoked(db, r, s)
	}
	return revoked
}

// endBeforeExpiry is endIfRevoked for a key that is about to expire. If that is the expires: key of a Spring session, it
// ends that session, because the application could not load a revoked one to remove it from Spring's index.
func (m *Machine) endBeforeExpiry(db int, s slot) bool {
	d := m.dbs[db]
	if d.sessions.Revokes() == 0 {
		return false
	}
	if m.endIfRevoked(db, s) {
		return true
	}
	key, isCompanion := SessionOfCompanion(m.sessionRules(), s.key())
	return isCompanion && m.endIfRevoked(db, d.keys.get(hashOf([]byte(key)), []byte(key)))
}

// endRevoked removes a revoked session, and counts it for its revoke's reply.
func (m *Machine) endRevoked(db int, r session.Revoked, s slot) {
	m.jobs.countEnded(r.Revoke.Job, 1, &m.rollback)
	if r.Fenced {
		m.removeSession(db, r.Rule, r.Record, s)
	} else {
		m.endSession(db, r.Rule, r.Record, s, endingOf(r))
	}
}

func endingOf(r session.Revoked) ending {
	why := ending{cause: endings.Revoke, at: Millis(r.Revoke.At), command: "session|revoke", by: r.Revoke.By}
	if r.Revoke.User == session.Nobody {
		why.command = "session|revokeall"
	}
	return why
}

// fenceRevoked sets the fences of all revoked sessions in a database whose keys are about to leave its number, and
// records their endings. If flushed is true, it also counts them for their revokes' replies, because no job will find
// them. It returns how many of them have a user, or 0 if it has nothing to do.
//
// It takes about as long as a flush takes in Redis. It charges no work, so that a revoke cannot make a flush fail.
func (m *Machine) fenceRevoked(db int, flushed bool) (withUser int) {
	d := m.dbs[db]
	if d.sessions.Revokes() == 0 || d.sessions.Fenced() && !flushed {
		return 0
	}
	// Record one inverse for all fences, because one for each would take several times their memory.
	m.sessions.fences.Save(m.rollback.add)
	m.sessions.endings.Save(m.rollback.add)
	token, totals := m.sessions.lastFencingToken, m.sessions.totals
	m.rollback.add(func() { m.sessions.lastFencingToken, m.sessions.totals = token, totals })
	ended := map[uint64]uint64{}
	m.rollback.without(func() {
		for record := range d.sessions.From(0) {
			r, _, revoked := d.revokedRecord(record)
			if !revoked {
				continue
			}
			ended[r.Revoke.Job]++
			if r.User != session.Nobody {
				withUser++
			}
			if !r.Fenced {
				m.recordEnding(db, r.Rule, r.Record, endingOf(r))
				m.fence(db, r.Rule, r.Record, keyGone|byStore)
			}
		}
	})
	d.sessions.SetFenced(m.rollback.add)
	if flushed {
		for _, j := range m.jobs.running {
			m.jobs.countEnded(j.id, ended[j.id], &m.rollback)
		}
	}
	return withUser
}

// removeRevoked takes one step of a revoke's job: it removes the revoked sessions among the next index records. It
// reports whether the job is complete.
func (tx *Tx) removeRevoked(j *sessionJob) (done bool) {
	type place struct {
		db int
		r  session.Record
	}
	var visited []place
	next := tx.walkSessions(j.user, j.cursor, revokeStep, func(db int, r session.Record) { visited = append(visited, place{db, r}) })
	for _, p := range visited {
		if r, s, revoked := tx.m.dbs[p.db].revokedRecord(p.r); revoked {
			tx.m.endRevoked(p.db, r, s)
		}
	}
	if next != nil {
		j.cursor = *next
		return false
	}
	for _, d := range tx.m.dbs {
		d.sessions.EndRevoke(j.id)
	}
	return true
}
