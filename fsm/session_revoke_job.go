package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
)

// startRevoke starts the job of a large revoke, and sets its block. It also ends the sessions, unless the revoke has to
// wait.
func (tx *Tx) startRevoke(f *sessionFilter, args [][]byte) (Reply, error) {
	if err := tx.answerable(f); err != nil {
		return nil, err
	}
	j := &sessionJob{user: f.user, client: tx.user, checking: !tx.mayDeleteAll(f, args)}
	for _, arg := range args {
		j.args = append(j.args, bytes.Clone(arg))
	}
	if tx.since(atomicRevokes) {
		j.stage, j.author = stageWaiting, tx.author
		// The revoke skips what its client may not read, so only a read-only pattern can make it fail.
		j.checking = j.checking && slices.ContainsFunc(tx.user.Selectors, hasReadOnlyKeys)
	} else {
		j.before = f.before
	}
	earlier := tx.m.jobs
	if !tx.m.jobs.start(j) {
		return nil, errTooManyJobs
	}
	tx.m.rollback.add(func() { tx.m.jobs = earlier })
	tx.charge(maxAtomicSessions) // for counting the sessions
	if j.stage == stageWaiting && tx.mayBeginRevoke(j) && tx.m.jobs.countOf(j.user) <= maxInForce {
		tx.beginRevoke(j, f)
	}
	tx.m.block(f)
	return tx.m.jobs.replyOf(j.id, tx.user)
}

func hasReadOnlyKeys(s Selector) bool {
	return slices.ContainsFunc(s.Keys, func(k KeyPattern) bool { return !k.Write })
}

// mayBeginRevoke reports whether a revoke's sessions can be ended now. Its client's permissions must have been checked,
// and a REVOKEALL waits while unreadable keys from before classifiedSessions may turn out not to be sessions.
func (tx *Tx) mayBeginRevoke(j *sessionJob) bool {
	isUnclassified := func(d *database) bool { return d.sessions.Pass.Running && d.sessions.Census(0).Unreadable > 0 }
	return !j.checking && (j.user != session.Nobody || !slices.ContainsFunc(tx.m.dbs, isUnclassified))
}

// beginRevoke ends the sessions of a large revoke, whose keys its job will remove.
func (tx *Tx) beginRevoke(j *sessionJob, f *sessionFilter) {
	v := session.Revoke{Job: j.id, At: int64(tx.now), By: j.author, Policies: tx.m.policies().ofSessions(),
		User: f.user, Before: f.before, Except: f.except, Prefix: f.prefix}
	tx.recordOrder(f, j.args)
	tx.revokeHeirs(j, f)
	for db, d := range tx.m.dbs {
		if f.db >= 0 && f.db != db || d.sessions.Size(f.user, 0) == 0 {
			continue
		}
		v.Patterns = tx.deletablePatterns(j.args, db)
		d.sessions.BeginRevoke(v, tx.m.rollback.add)
	}
	j.stage = stageInForce
	tx.m.allChanged = true // client-side caches must drop the sessions, whose keys are not known yet
}

// revokeHeirs ends the sessions that have passed from the user of a large revoke to others, which its job does not visit.
func (tx *Tx) revokeHeirs(j *sessionJob, f *sessionFilter) {
	why := ending{cause: endings.Revoke, at: tx.now, command: "session|revoke", by: j.author}
	for _, s := range tx.appendHeirs(nil, f, j.args) {
		if tx.mayUse(j.args, s.db, s.slot.keyBytes(), "access", "delete") {
			tx.m.endSession(s.db, s.rule, s.Record, s.slot, why)
			tx.m.jobs.countEnded(j.id, 1, &tx.m.rollback)
		}
	}
}

// deletablePatterns returns the glob patterns of the keys in a database that the client's ACL rules let the current
// command read and delete.
func (tx *Tx) deletablePatterns(args [][]byte, db int) (patterns []string) {
	if tx.user == nil {
		return []string{"*"}
	}
	for _, s := range tx.user.Selectors {
		if !s.AllowsDatabase(db) || !allowsCommand(&s, tx.command, args) {
			continue
		}
		if s.AllKeys {
			return []string{"*"}
		}
		for _, k := range s.Keys {
			if k.Read && k.Write {
				patterns = append(patterns, k.Pattern)
			}
		}
	}
	return patterns
}

// stepRevoke takes one step of a revoke's job. It returns the revoke's reply, or nil if the job is not complete.
func (tx *Tx) stepRevoke(j *sessionJob) Reply {
	if j.stage == stageV7 {
		return tx.stepRevokeV7(j)
	}
	f, err := tx.parseRevoke(j.args) // fails only if the option DB names a dropped database
	if err == nil && !tx.m.sessionRules().Empty() {
		tx.m.block(&f) // renew the block, so that its duration counts from the end of the job
	}
	if j.stage == stageInForce {
		if done := tx.removeRevoked(j); done {
			return Int(int64(j.ended))
		}
		return nil
	}
	if err == nil {
		err = tx.prepareRevoke(j, &f)
	}
	if err != nil {
		return ErrorReply(err)
	}
	return nil
}

// prepareRevoke takes one step of a revoke that is waiting: it checks the client's permissions for the next sessions,
// and ends all sessions as soon as it may. An error refuses the revoke.
func (tx *Tx) prepareRevoke(j *sessionJob, f *sessionFilter) (err error) {
	if tx.incompleteIndex(f) >= 0 {
		return nil
	}
	if err := tx.answerable(f); err != nil {
		return err
	}
	tx.author = j.author
	tx.command, err = tx.m.lookupCommand(j.args)
	if err != nil {
		return err
	}
	if j.checking {
		found, next := tx.findNext(f, j.args, j.cursor, revokeStep)
		if err := tx.checkRevoke(found, j.args); err != nil {
			return err
		}
		j.checking = next != nil
		j.cursor = *cmp.Or(next, new(session.Position))
	}
	if tx.mayBeginRevoke(j) {
		tx.beginRevoke(j, f)
	}
	return nil
}
