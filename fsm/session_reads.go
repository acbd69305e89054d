package fsm

import (
	"encoding/binary"
	"slices"

	"holdfast/fsm/session"
)

// Reads are not in the log, so the internal command SEEN stands in for them, in two ways:
//
//   - A read that postpones the end of a session waits for its SEEN, so that no crash loses it: see Machine.Unseen.
//   - Any other read only updates the time that SESSION LIST shows and the cap goes by. It is noted and sent later, as for
//     eviction: see Machine.TakeReads.

// seenSeconds is how far slot.used of a session may lag behind its last read.
const seenSeconds = 30

// markSeen sets a session's last use to the present.
func (m *Machine) markSeen(d *database, s slot) {
	now := m.steady(m.clock).seconds()
	if s.used == now {
		return
	}
	if s.used == 0 || m.memory.eviction.first == leastFrequent {
		s.uses = uint8(max(m.memory.frequency(&s, now), 1)) // the decay so far counts from s.used
	}
	s.used = now
	d.setUse(&s, m.epoch)
}

// needsSeen reports whether a session would end too early unless the log learns of a read at now.
func (d *database) needsSeen(rule *session.Rule, s *slot, now Millis) bool {
	if rule.Probation == 0 && (rule.Idle == 0 || s.deadline >= now+Millis(rule.Idle)) {
		return false
	}
	record, _ := d.sessions.Get(idOf(s))
	return rule.NeedsRead(record, int64(s.deadline), int64(now))
}

// wouldPassForRead reports whether a command line is a touch that does not read its session, which is on probation. SEEN cannot
// stand in for it, because that would end the probation.
func (m *Machine) wouldPassForRead(c *Command, db int, args [][]byte) bool {
	if c.Touch == nil || !m.CountsReads() {
		return false
	}
	key := args[c.Keys.First]
	if rule := m.ruleOf(view(key)); rule == nil || rule.Probation == 0 || c.reads(args) {
		return false
	}
	d := m.lookInto(db)
	s := d.keys.get(hashOf(key), key)
	if s.missing() {
		return false
	}
	record, _ := d.sessions.Get(idOf(&s))
	return record.Unread
}

// notesSession notes a read of a key if it is a session and the read makes a difference.
func (tx *Tx) notesSession(key []byte) {
	rule := tx.m.ruleOf(view(key))
	if rule == nil || tx.ignoresUse {
		return
	}
	d := tx.m.dbs[tx.db]
	if s := d.keys.get(hashOf(key), key); !s.missing() && (s.used+seenSeconds <= tx.useTime() || d.needsSeen(rule, &s, tx.now)) {
		tx.m.sessions.lastRead.Store(tx.useTime())
		tx.m.sessions.reads.add(tx.db, s.hash, tx.m.reads.noted)
	}
}

// stillUnseen drops the noted reads that a write has overtaken, as most are: frameworks extend a session after reading it.
func (m *Machine) stillUnseen(noted keyHashes) keyHashes {
	if m.CountsReads() {
		return noted
	}
	read := m.sessions.lastRead.Load()
	for db, hashes := range noted {
		noted[db] = hashes[:0]
		for piece := range slices.Chunk(hashes, 256*8) { // writes get the lock in between
			m.mu.RLock()
			for hash := range slices.Chunk(piece, 8) {
				slots := m.lookInto(db).keys.withHash(binary.BigEndian.Uint64(hash))
				if len(slots) != 1 || slots[0].used+seenSeconds/2 < read {
					noted[db] = append(noted[db], hash...)
				}
			}
			m.mu.RUnlock()
		}
	}
	return noted
}

// CountsReads reports whether there is a policy idle or probation. It takes no lock.
func (m *Machine) CountsReads() bool { return m.sessionRules().CountsReads() }

// Unseen returns the requests that have to be committed before calls are answered without the log, because those postpone
// the end of sessions. stale means that this copy of the state is far behind: then every session counts.
func (m *Machine) Unseen(now Millis, calls []Call, stale bool) (requests []Request) {
	if !stale {
		m.mu.RLock()
		defer m.mu.RUnlock()
	}
	var hashes keyHashes
	for _, call := range calls {
		cmd, err := Lookup(call.Args)
		if err != nil || !cmd.Accepts(len(call.Args)) {
			continue
		}
		if cmd.bypassesSessions() || cmd.ignoresUse(call.Args, call.NoTouch) {
			continue // the call does not count as a use
		}
		if !stale && m.wouldPassForRead(cmd, int(call.DB), call.Args) {
			continue
		}
		cmd.KeysIn(call.Args, func(key []byte, _ KeyRange) {
			rule := m.ruleOf(view(key))
			if rule == nil || !rule.CountsReads() {
				return
			}
			hash := hashOf(key)
			if !stale {
				d := m.lookInto(int(call.DB))
				if s := d.keys.get(hash, key); s.missing() || !d.needsSeen(rule, &s, max(now, m.clock)) {
					return
				}
			}
			hashes.add(int(call.DB), hash)
		})
	}
	for _, call := range hashCalls("SEEN", hashes) {
		requests = append(requests, Request{Calls: []Call{call}})
	}
	return requests
}

// seenCommand counts reads of the sessions with some hashes.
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
		tx.watchSession(tx.db, key, readsKey)
	}
	tx.settleSessions(readsKey)
	return OK, nil
}

// wanted returns the deadline that the application has asked for, which a session policy may have brought forward.
func (tx *Tx) wanted(s *slot) Millis {
	if tx.m.sessions.on && !s.missing() {
		if rule := tx.m.ruleOf(s.key()); rule != nil && rule.Limits() {
			record, _ := tx.m.dbs[tx.db].sessions.Get(idOf(s))
			return Millis(record.Wanted(int64(s.deadline)))
		}
	}
	return s.deadline
}
