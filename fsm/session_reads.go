package fsm

import (
	"encoding/binary"
	"iter"
	"slices"

	"holdfast/fsm/session"
)

// This file records reads of sessions. Most reads bypass the log, so the internal command SEEN replicates them, in two
// ways:
//
//   - A read that postpones the end of a session waits until its SEEN is committed, so that no crash loses it: see
//     Machine.Unseen. That includes the first read of an anonymous session under PROBATION or ANONYMOUS.
//   - Any other read only updates the time of last use, which SESSION LIST shows and by which CAP and ANONYMOUS choose
//     the sessions to end. Such a read is noted and sent later, as for eviction: see Machine.TakeReads.

// seenSeconds is how many seconds a session's slot.used may lag behind its last read.
const seenSeconds = 30

// recordLastUse sets the session's time of last use, slot.used, to the current time.
func (m *Machine) recordLastUse(d *database, s slot) {
	now := m.steady(m.clock).seconds()
	if s.used == now {
		return
	}
	if s.used == 0 || m.memory.eviction.first == leastFrequent {
		// decay the LFU counter first, because the decay is measured from the old time of last use, s.used
		s.uses = uint8(max(m.memory.frequency(&s, now), 1))
	}
	s.used = now
	d.setUse(&s, m.epoch)
}

// needsSeen reports whether a session could end too early unless a read at the time now is recorded in the log.
func (d *database) needsSeen(rule *session.Rule, s *slot, now Millis) bool {
	if !d.mayHaveUnread(rule) && (rule.Idle == 0 || s.deadline >= now+Millis(rule.Idle)) {
		return false
	}
	record, _ := d.sessions.Get(idOf(s))
	return rule.NeedsRead(record, int64(s.deadline), int64(now))
}

// mayHaveUnread returns false only if no session under a rule is unread, which saves a lookup in the index.
func (d *database) mayHaveUnread(rule *session.Rule) bool {
	return rule.Probation != 0 || rule.EvictsUnread && d.sessions.HasEvictable()
}

// touchNeedsLog reports whether a command line extends an unread session's TTL without reading it, as EXPIRE does. Such
// a command must go through the log, because recording it with SEEN would count as a read.
func (m *Machine) touchNeedsLog(c *Command, db int, args [][]byte) bool {
	if c.Touch == nil || !m.sessionRules().TracksUnread() {
		return false
	}
	key := args[c.Keys.First]
	rule := m.ruleOf(view(key))
	if rule == nil || !m.lookInto(db).mayHaveUnread(rule) || c.reads(args) {
		return false
	}
	d := m.lookInto(db)
	s := d.keys.get(hashOf(key), key)
	return !s.missing() && d.isUnread(rule, &s)
}

// readKind says what a lookup outside the log means for a session.
type readKind uint8

const (
	noRead readKind = iota
	aRead
	aListing // a use of the session, unless that is unread: see Command.lists
)

// noteSessionRead notes a read of a key for a later SEEN, if the key is a session whose last use is older than seenSeconds,
// or whose end or eviction the read postpones.
func (tx *Tx) noteSessionRead(db int, s *slot) {
	m, d, rules := tx.m, tx.m.dbs[db], tx.m.sessionRules()
	isDue := s.used+seenSeconds <= tx.useTime()
	if !rules.CountsReads() && !rules.EvictsAnonymous() {
		// Every session has a time of last use. Few other keys under a prefix do, and SEEN ignores them, so no SHAPE is needed.
		if isDue && s.used != 0 && rules.HasPrefixOf(s.key(), 0) {
			tx.noteSeen(db, s)
		}
		return
	}
	rule := rules.Match(s.key())
	if rule == nil || tx.sessionRead == aListing && d.isUnread(rule, s) {
		return
	}
	if isDue || m.isDueForSeen(d, s, m.steady(tx.now)) || rule.CountsReads() && d.needsSeen(rule, s, tx.now) {
		tx.noteSeen(db, s)
	}
}

func (tx *Tx) noteSeen(db int, s *slot) {
	tx.m.sessions.lastRead.Store(tx.useTime())
	tx.m.sessions.reads.add(db, s.hash, tx.m.reads.noted)
}

func (d *database) isUnread(rule *session.Rule, s *slot) bool {
	if !d.mayHaveUnread(rule) {
		return false
	}
	record, _ := d.sessions.Get(idOf(s))
	return record.Unread
}

// stillUnseen returns the noted session reads that still need a SEEN. It filters out the keys whose replicated time of
// last use is recent anyway, which most are, because frameworks extend a session after reading it. If any rule has IDLE
// or PROBATION, it keeps all reads.
func (m *Machine) stillUnseen(noted keyHashes) keyHashes {
	if m.sessionRules().CountsReads() {
		return noted
	}
	read := m.sessions.lastRead.Load()
	for db, hashes := range noted {
		noted[db] = hashes[:0]
		for piece := range slices.Chunk(hashes, 256*8) { // release the lock after every 256 hashes, so that Apply can run
			m.mu.RLock()
			for hash := range slices.Chunk(piece, 8) {
				d := m.lookInto(db)
				slots := d.keys.withHash(binary.BigEndian.Uint64(hash))
				if len(slots) != 1 || slots[0].used+seenSeconds/2 < read || m.isDueForSeen(d, &slots[0], Millis(read+1)*1000) {
					noted[db] = append(noted[db], hash...)
				}
			}
			m.mu.RUnlock()
		}
	}
	return noted
}

// CountsReads reports whether any session rule has a policy under which a read can postpone a session's end: IDLE,
// PROBATION or ANONYMOUS. It takes no lock.
func (m *Machine) CountsReads() bool {
	rules := m.sessionRules()
	return rules.CountsReads() || rules.TracksUnread()
}

// maxSeen is how many sessions one group of Machine.Unseen names. Recording them takes a few milliseconds, for which all
// clients wait.
const maxSeen = 1024

// Unseen yields the groups of SEEN requests (see session_reads.go) that must be committed before the given calls are answered
// without the log, because those calls postpone the end of sessions. The caller must commit each group before it takes
// the next, so that other clients' writes get their turn.
//
// A large MGET leaves unread sessions unread. For the others it is a use, because an application may load them for its users,
// who must not be logged out for lack of a record.
//
// stale means that this copy of the state is too far behind to tell which calls do, so every key under a policy IDLE or
// PROBATION is included. ANONYMOUS alone does not justify turning all reads of a lagging node into writes, because the
// node that runs a read also notes it for TakeReads.
func (m *Machine) Unseen(now Millis, calls []Call, stale bool) iter.Seq[[]Request] {
	return func(yield func([]Request) bool) {
		var hashes keyHashes
		count, wanted := 0, true
		flush := func() {
			wanted = yield(RequestsOf(hashCalls("SEEN", hashes)))
			hashes, count = nil, 0
		}
		for _, call := range calls {
			cmd, uses := m.usesSessions(call, stale)
			if !uses {
				continue
			}
			lists := cmd.lists(call.Args)
			cmd.KeysIn(call.Args, func(key []byte, _ KeyRange) {
				if !wanted || !m.isUnseen(now, int(call.DB), key, stale, lists) {
					return
				}
				hashes.add(int(call.DB), hashOf(key))
				count++
				if count == maxSeen {
					flush()
				}
			})
		}
		if count > 0 {
			flush()
		}
	}
}

// usesSessions returns the command of a call outside the log, and whether the call counts as a read of its keys. stale is
// the parameter of Machine.Unseen.
func (m *Machine) usesSessions(call Call, stale bool) (cmd *Command, uses bool) {
	cmd, err := Lookup(call.Args)
	if err != nil || !cmd.Accepts(len(call.Args)) || cmd.bypassesSessions() || cmd.measures() || cmd.ignoresUse(call.Args, call.NoTouch) {
		return nil, false
	}
	if stale || cmd.Touch == nil {
		return cmd, true
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	return cmd, m.keysDropped || !m.touchNeedsLog(cmd, int(call.DB), call.Args)
}

// isUnseen reports whether a read of a key needs a SEEN before it is answered. now and stale are the parameters of
// Machine.Unseen, and lists is Command.lists. It holds the lock for this key only, so that a large read keeps no entry from being applied.
func (m *Machine) isUnseen(now Millis, db int, key []byte, stale, lists bool) bool {
	rule := m.ruleOf(view(key))
	if rule == nil || !rule.CountsReads() && !rule.EvictsUnread {
		return false
	}
	if stale {
		return rule.CountsReads()
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.keysDropped {
		return rule.CountsReads()
	}
	d := m.lookInto(db)
	s := d.keys.get(hashOf(key), key)
	return !s.missing() && d.needsSeen(rule, &s, max(now, m.clock)) && !(lists && d.isUnread(rule, &s))
}

// seenCommand handles SEEN: it records a read of each session whose key hash is in the argument.
func seenCommand(tx *Tx, args [][]byte) (Reply, error) {
	defer tx.m.sessions.endCommand()
	var keys [][]byte
	for hashes := args[1]; len(hashes) >= 8; hashes = hashes[8:] {
		tx.charge(lookupWork)
		for _, s := range tx.m.dbs[tx.db].keys.withHash(binary.BigEndian.Uint64(hashes)) {
			keys = append(keys, s.keyBytes())
		}
	}
	for _, key := range keys {
		tx.trackSession(tx.db, key, readsKey)
	}
	tx.settleSessions(readsKey)
	return OK, nil
}

// recordedReadWork is the work of changing a session's index record for a read. Most of it is cache misses.
const recordedReadWork = 5 * sessionWork

// chargeRecordedRead counts a read that has changed a session's index record against the entry's work limit, so that the
// first reads of many clients cannot add up to a long entry. It does not count against the request's own limit, which
// would then depend on who else has read the sessions.
func (tx *Tx) chargeRecordedRead() {
	if tx.since(chargedSessionReads) {
		tx.work += recordedReadWork
		tx.workBefore += recordedReadWork
	}
}

// requestedDeadline returns the deadline that the application has asked for. The key's actual deadline may be earlier,
// because of a session limit.
func (tx *Tx) requestedDeadline(s *slot) Millis {
	if tx.m.sessions.on && !s.missing() {
		if rule := tx.m.ruleOf(s.key()); rule != nil && rule.Limits() {
			record, _ := tx.m.dbs[tx.db].sessions.Get(idOf(s))
			return Millis(record.Wanted(int64(s.deadline)))
		}
	}
	return s.deadline
}
