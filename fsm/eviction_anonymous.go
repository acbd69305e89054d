package fsm

import "holdfast/fsm/session"

// This file implements the policy ANONYMOUS evict, which keeps a crawler's sessions from crowding out those of users.
// The session index orders the anonymous sessions under that policy by their last use (session.Record.Used), so the
// least recently used one is found exactly, however rare such sessions are among the keys. The rules are:
//
//  1. Only a request that saves a session evicts anonymous ones; a cache's write gets OOM instead. The exception is an
//     eviction policy of Redis, under which they go in place of any other session: see Machine.evict.
//  2. Such a request evicts in proportion to its own size. It thus never waits for much work, and memory still
//     converges on a limit that was lowered far below it. Meanwhile the request may use the bytes that it has freed:
//     see Tx.runAtLimit.
//  3. Eviction begins slightly below the limit. A crawler would otherwise hold the memory at the limit for ever, and
//     the application's caches, locks and rate limiters would get OOM. The price is that a cache which keeps
//     growing takes this room again and again, at the expense of idle anonymous sessions.
//  4. A policy that has never found a user evicts nothing, because a wrong path makes every session look anonymous.

const (
	headroomDivisor = 100      // session writes keep limit/headroomDivisor bytes free, by evicting idle anonymous sessions
	minFreedBytes   = 16 << 10 // a request may always free this much, however small it is
	newKeyBytes     = 256      // upper bound on what a new session counts for, apart from its key and value
	evictionWork    = 5 * sessionWork
)

// makeRoomForSessions evicts anonymous sessions if a request saves a session and memory is nearly full. It returns the
// bytes that it has freed.
func (tx *Tx) makeRoomForSessions(request *Request) (freed int) {
	m, limit := tx.m, tx.m.memory.limit
	if limit == 0 || !m.sessionRules().EvictsAnonymous() {
		return 0
	}
	used, target := m.usedMemory(), limit-limit/headroomDivisor
	if used <= target {
		return 0
	}
	saved, bytes := m.sessionsSavedBy(request)
	if bytes == 0 {
		return 0
	}
	now := int64(m.steady(tx.now))
	for steps := 0; steps < maxEvictions && used-freed > target && freed < max(2*bytes, minFreedBytes); steps++ {
		db, r, ok := m.leastRecentAnonymous()
		isOwn := saved[keyHash{db, r.Hash}]
		switch {
		case !ok, used-freed <= limit && r.Used > now, isOwn && r.Used >= now+session.UseSlack:
			return freed
		case isOwn: // evicting the session that the request is about to change would leave only the changed part of it
			r.Used = now + session.UseSlack
			m.dbs[db].sessions.Put(r, m.rollback.add)
		default:
			m.evictAnonymous(db, r)
		}
		freed = max(0, used-m.usedMemory()) // reindexing a key can add bytes
		tx.work += evictionWork
		tx.workBefore += evictionWork // evictions count against the entry's work limit, but not against the request's
	}
	return freed
}

// keyHash identifies a key by its database and its hash.
type keyHash struct {
	db   int
	hash uint64
}

// sessionsSavedBy returns the sessions and their companion keys that a request writes, and an
// estimate of the bytes that it may add to them.
func (m *Machine) sessionsSavedBy(request *Request) (saved map[keyHash]bool, bytes int) {
	saved = map[keyHash]bool{}
	for _, call := range request.Calls {
		cmd, err := Lookup(call.Args)
		if err != nil || !cmd.Accepts(len(call.Args)) || !mayGrow(call) || cmd.Group != "scripting" && !cmd.maySaveSessions() {
			continue
		}
		keys := 0
		cmd.KeysIn(call.Args, func(key []byte, _ KeyRange) {
			if m.belongsToSession(key) {
				saved[keyHash{int(call.DB), hashOf(key)}] = true
				keys++
			}
		})
		if keys > 0 && !m.overwritesLonger(cmd, call) {
			bytes += lineBytes(call.Args) + keys*newKeyBytes
		}
	}
	return saved, bytes
}

// overwritesLonger reports whether a call replaces a string by one that is no longer, as most saves and logouts do.
// Tx.runAtLimit admits that without eviction, unless memory is far above the limit.
func (m *Machine) overwritesLonger(cmd *Command, call Call) bool {
	if cmd.Name != "SET" && cmd.Name != "SETEX" && cmd.Name != "PSETEX" || m.room() < 0 {
		return false
	}
	value := call.Args[2]
	if cmd.Name != "SET" {
		value = call.Args[3]
	}
	s := m.lookInto(int(call.DB)).keys.get(hashOf(call.Args[1]), call.Args[1])
	return !s.missing() && (s.deadline == 0 || s.deadline > m.clock) && len(value) <= valueSize(&s)
}

// leastRecentAnonymous returns the database and the record of the anonymous session to evict next, or false if the
// policies allow evicting none.
func (m *Machine) leastRecentAnonymous() (db int, oldest session.Record, found bool) {
	for i, d := range m.dbs {
		if !d.sessions.HasEvictable() {
			continue
		}
		for _, rule := range m.sessionRules().All() {
			if !m.evictsAnonymous(rule) {
				continue
			}
			if r, ok := d.sessions.LeastRecent(rule.Group); ok && (!found || r.Used < oldest.Used) {
				db, oldest, found = i, r, true
			}
		}
	}
	return db, oldest, found
}

// evictsAnonymous reports whether the anonymous sessions under a rule are evicted at the limit.
func (m *Machine) evictsAnonymous(rule *session.Rule) bool {
	return rule.EvictsAnonymous && m.sessions.history.Tally(rule.Prefix).HadUser
}

// evictAnonymous evicts the session that leastRecentAnonymous has returned. If its record dates from before a change of
// the policies, it reindexes the key first, and evicts it only if it still comes next.
func (m *Machine) evictAnonymous(db int, r session.Record) {
	s := m.dbs[db].slotOf(r.ID)
	if s.missing() { // only a damaged snapshot has a record without a key
		m.dbs[db].sessions.Delete(r.ID, m.rollback.add)
		return
	}
	if m.dbs[db].sessions.Pass.Pending(r.Hash) {
		m.reindexKey(db, s)
		if nextDB, next, _ := m.leastRecentAnonymous(); nextDB != db || next.ID != r.ID {
			return
		}
		s = m.dbs[db].slotOf(r.ID)
	}
	m.evictKey(db, s)
	m.anonymousEvicted++
	m.anonymousEvictedAt = m.clock
}

// isDueForSeen reports whether a read of a session must be replicated to keep its place in the order of eviction. now
// is a time of the steady clock. While sessions are being evicted, the place may lag only briefly, because the sessions
// that some frameworks write twice for a crawler count ahead too.
func (m *Machine) isDueForSeen(d *database, s *slot, now Millis) bool {
	if !d.sessions.HasEvictable() {
		return false
	}
	lag := Millis(session.UseSlack / 2)
	if m.anonymousEvictedAt+session.UseSlack > m.clock {
		lag = busyReadLag
	}
	r, _ := d.sessions.Get(idOf(s))
	return r.Used != 0 && r.Used < int64(now+session.UseSlack-lag)
}

// busyReadLag is for how many milliseconds the reads of an anonymous session go unrecorded while others are being
// evicted.
const busyReadLag = 100
