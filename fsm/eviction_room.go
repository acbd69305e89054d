package fsm

import (
	"bytes"
	"slices"

	"holdfast/fsm/session"
)

// This file makes room for a request by evicting anonymous sessions, in the order of eviction_anonymous.go. The rules are:
//
//  1. Only a request that saves a session or imports a key evicts; a cache's write gets OOM instead.
//  2. Such a request evicts in proportion to its own size. It thus never waits for much work, and memory still
//     converges on a limit that was lowered far below it. Meanwhile the request may use the bytes that it has freed:
//     see Tx.runAtLimit.
//  3. Eviction begins slightly below the limit. A crawler would otherwise hold the memory at the limit for ever, and
//     the application's caches, locks and rate limiters would get OOM. The price is that a cache which keeps
//     growing takes this room again and again, at the expense of anonymous sessions.
//  4. Young sessions give up only a small part of their memory for that headroom. If other keys filled all but the
//     headroom, each new session would otherwise evict the previous one, although both fit.
//  5. A save evicts young sessions only if the evictable ones are numerous enough to be a crawler's. A few are probably
//     logins in progress. Those would complete on Redis, where the newcomer gets OOM instead.

const (
	headroomDivisor = 100      // session writes keep limit/headroomDivisor bytes free, by evicting anonymous sessions
	youngHeadroom   = 32       // the bytes of headroom, per evictable session, for which young sessions are evicted
	crawlerDivisor  = 20       // a save evicts young sessions only if at least one session in this many is evictable
	minFreedBytes   = 16 << 10 // a request may always free this much, however small it is
	newKeyBytes     = 256      // upper bound on what a new session counts for, apart from its key and value
	evictionWork    = 5 * sessionWork
)

// ImportTag is part of the name of each temporary key under which holdfast import builds a value, before it renames the
// key. A write to such a key makes room as a login does.
const ImportTag = "holdfast-import:"

// makeRoomForSessions evicts anonymous sessions if a request saves a session or imports a key, and memory is nearly full.
// It sets Tx.freed, and clears Tx.full if the request may then run without further checks.
func (tx *Tx) makeRoomForSessions(request *Request) {
	m, limit := tx.m, tx.m.memory.limit
	if limit == 0 || !m.sessionRules().EvictsAnonymous() || m.usedMemory() <= limit-limit/headroomDivisor {
		return
	}
	need := tx.needOf(request)
	if need.bytes == 0 {
		return
	}
	tx.freed = tx.evictFor(&need)
	fits := tx.freed > 0 && m.usedMemory() <= limit
	importFits := need.imports && tx.freed >= need.bytes && m.room() >= 0
	tx.full = tx.full && !fits && !importFits
}

// evictFor evicts anonymous sessions and their fences for a request, and returns the bytes that it has freed.
func (tx *Tx) evictFor(need *memoryNeed) (freed int) {
	m, now := tx.m, int64(tx.m.steady(tx.now))
	used, target := m.usedMemory(), m.memory.limit-m.memory.limit/headroomDivisor
	for steps := 0; steps < maxEvictions && used-freed > target && freed < max(2*need.bytes, minFreedBytes); steps++ {
		next := m.nextAnonymous()
		isOwn := need.keys[keyHash{next.db, next.Hash}]
		switch {
		case !next.isIdle() && m.sessions.fences.Evict(m.rollback.add):
		case next.class == noSession, m.spares(&next, need, used-freed), isOwn && next.Used >= now+session.UseSlack:
			return freed
		case isOwn: // evicting the session that the request is about to change would leave only the changed part of it
			next.Used = now + session.UseSlack
			m.dbs[next.db].sessions.Put(next.Record, m.rollback.add)
		default:
			m.evictAnonymous(next)
		}
		freed = max(0, used-m.usedMemory()) // reindexing a key can add bytes
		tx.work += evictionWork
		tx.workBefore += evictionWork // evictions count against the entry's work limit, but not against the request's
	}
	return freed
}

// spares reports whether the next victim stays although the used bytes leave less than the full headroom.
func (m *Machine) spares(next *anonymousSession, need *memoryNeed, used int) bool {
	if !m.since(VersionUnread) {
		return used <= m.memory.limit && next.Used > int64(m.steady(m.clock))
	}
	if next.isIdle() {
		return false
	}
	evictables, _ := m.evictables()
	areFew := evictables*crawlerDivisor < m.sessionCounts().Keys
	return areFew && !need.imports || used <= m.memory.limit-evictables*youngHeadroom
}

// memoryNeed describes the writes of a request for which anonymous sessions are evicted.
type memoryNeed struct {
	keys    map[keyHash]bool // the sessions, companion keys and imported keys that the request writes
	bytes   int              // an estimate of what the request may add to those keys
	imports bool             // some of those keys are imported
}

// keyHash identifies a key by its database and its hash.
type keyHash struct {
	db   int
	hash uint64
}

func (tx *Tx) needOf(request *Request) memoryNeed {
	m, need := tx.m, memoryNeed{keys: map[keyHash]bool{}}
	countsImports := tx.since(roomForImports)
	for _, call := range request.Calls {
		cmd, err := Lookup(call.Args)
		if err != nil || !cmd.Accepts(len(call.Args)) || !mayGrow(call) {
			continue
		}
		keys := 0
		cmd.KeysIn(call.Args, func(key []byte, _ KeyRange) {
			imported := countsImports && (cmd.Name == "RESTORE" || m.isImportsTemporary(key))
			if imported || (cmd.Group == "scripting" || cmd.maySaveSessions()) && m.belongsToSession(key) {
				need.keys[keyHash{int(call.DB), hashOf(key)}] = true
				need.imports = need.imports || imported
				keys++
			}
		})
		if keys > 0 && (need.imports || !m.overwritesLonger(cmd, call)) {
			need.bytes += lineBytes(call.Args) + keys*newKeyBytes
		}
	}
	return need
}

// isImportsTemporary reports whether a key has ImportTag at its start, or after the name of a session or a companion key.
// Elsewhere the tag could be part of a URL that a visitor has chosen, in the key of a cache.
func (m *Machine) isImportsTemporary(key []byte) bool {
	name, _, found := bytes.Cut(key, []byte(":"+ImportTag))
	return bytes.HasPrefix(key, []byte(ImportTag)) || found && m.belongsToSession(name)
}

// restoresSession reports whether a request has a SESSION RESTORE. A restored session keeps its last use, so a
// maxmemory-policy would evict it before the sessions that a crawler has created since.
func (tx *Tx) restoresSession(request *Request) bool {
	return tx.since(roomForImports) && slices.ContainsFunc(request.Calls, func(call Call) bool {
		return len(call.Args) > 1 && is(call.Args[0], "SESSION") && is(call.Args[1], "RESTORE")
	})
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
