package fsm

import (
	"bytes"
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// This file admits writes to sessions while memory is full, so that users can always log out. Whether a write ends a
// login or enlarges its session shows only in its result. The command therefore runs on copy-on-write values, and is
// reverted with an OOM error if the result is not admitted, as a fence reverts a late write.

// smallGrowth is the number of bytes by which a logout may enlarge its session, as with a farewell message, and that a
// session's lock may take, however full the memory is. Each happens once per session, which bounds their sum.
const smallGrowth = 256

const maxMarkBytes = 50 // what a fencing token adds to a value at most

// Names of the companion keys that frameworks write beside a session. Those of Spring are in session_spring.go.
const (
	phpLockSuffix  = "_LOCK"            // follows the session's key in the lock of phpredis
	betterAuthList = "active-sessions-" // follows the prefix in the list of a user's sessions, which a logout rewrites first
)

// belongsToSession reports whether a key is under a session policy, or is a companion key without which a framework
// cannot save or end such a session.
func (m *Machine) belongsToSession(key []byte) bool {
	name := view(key)
	if m.ruleOf(name) != nil || m.ruleOf(strings.TrimSuffix(name, phpLockSuffix)) != nil {
		return true
	}
	if prefix, _, found := strings.Cut(name, betterAuthList); found && m.sessionRules().Has(prefix) {
		return true
	}
	return slices.ContainsFunc(m.sessionRules().All(), func(rule *session.Rule) bool {
		namespace, isSpring := springNamespace(rule)
		return isSpring && namespace != "" && strings.HasPrefix(name, namespace)
	})
}

// maySaveSessions reports whether frameworks could use a command to save a session or a companion key. Imports and
// copies do not count.
func (c *Command) maySaveSessions() bool {
	return c.use.mayLogIn() && !c.bypassesSessions() && slices.Contains([]string{"string", "hash", "set", "sorted-set"}, c.Group)
}

// runsAtLimit reports whether a command line with the flag DenyOOM is tried although memory is full, because all its
// keys belong to sessions: see Tx.runAtLimit.
func (tx *Tx) runsAtLimit(c *Command, args [][]byte) bool {
	if !tx.m.sessions.on || !tx.since(VersionFullStore) || !c.maySaveSessions() || !c.Accepts(len(args)) {
		return false
	}
	keys, others := 0, 0
	c.KeysIn(args, func(key []byte, _ KeyRange) {
		keys++
		if !tx.m.belongsToSession(key) {
			others++
		}
	})
	return keys > 0 && others == 0
}

// lacksRoomFor reports whether a command needs memory that the store does not have. As in Redis, that concerns a
// script's commands only before its first write, so that no script is stopped midway.
func (tx *Tx) lacksRoomFor(c *Command) bool {
	return tx.full && c.Flags&DenyOOM != 0 && (tx.script == nil || !tx.script.wrote)
}

// runAtLimit runs a handler while memory is full. It keeps the result if that needs no more memory than the request has
// freed by evicting anonymous sessions. Otherwise it restores the keys, and returns errOOM.
func (tx *Tx) runAtLimit(c *Command, run Handler, args [][]byte) (Reply, error) {
	m, d := tx.m, tx.m.dbs[tx.db]
	var keys []sessionKey
	c.KeysIn(args, func(key []byte, _ KeyRange) {
		k := sessionKey{db: tx.db, key: key, hash: hashOf(key), rule: m.ruleOf(view(key)), was: tx.peek(tx.db, key)}
		if k.was.missing() {
			tx.remove(tx.db, key) // the key may have expired, and must not be restored
		} else if value, isString := bytesOf(k.was.value()); isString {
			tx.charge(len(value) / 16) // changing a shared string copies it
		}
		d.share(k.was, m.epoch)
		keys = append(keys, k)
	})
	m.sessions.holds = true
	reply, err := run(tx, args)
	need := 0
	for i := range keys {
		keys[i].now = d.keys.get(keys[i].hash, keys[i].key)
		if !tx.needsNoRoom(&keys[i]) {
			need += max(1, keys[i].growth())
		}
	}
	if need <= tx.freed {
		tx.freed -= need
		return reply, err
	}
	for _, k := range keys {
		d.putBack(k.hash, k.key, k.was, m.epoch)
	}
	return nil, errOOM
}

// growth returns the bytes that a write has added to the used memory, at most.
func (k *sessionKey) growth() int {
	switch {
	case k.now.missing():
		return 0
	case k.was.missing():
		return k.now.object.memory() + newKeyBytes/2
	}
	return k.now.object.memory() - k.was.object.memory()
}

// needsNoRoom reports whether a write is admitted however little the request has freed. These are: a write that does
// not enlarge an existing session or companion key, one that ends a login, and taking the lock of an existing session.
//
// A logout adds a fence, and may enlarge its session. Once memory exceeds the limit by the overshoot that
// overshootDivisor allows, logins are therefore refused, or alternating the two would fill the node's memory.
func (tx *Tx) needsNoRoom(k *sessionKey) bool {
	old, next := tx.recordsOf(k)
	growth := valueSize(&k.now) - valueSize(&k.was)
	switch {
	case next.User == session.Nobody && tx.isLockOfSession(k):
		return valueSize(&k.now) <= smallGrowth
	case k.was.missing(), old.Has(session.Foreign):
		return false
	case old.User != session.Nobody && next.User != old.User:
		return growth <= tx.m.room() || next.User == session.Nobody && growth <= smallGrowth
	case tx.m.room() >= 0:
		return growth <= 0
	case k.rule != nil && tx.hasMark(k.rule, &k.was) && !tx.hasMark(k.rule, &k.now):
		growth += maxMarkBytes // the store will add the fencing token again
	}
	return growth <= 0 && next.User == old.User
}

// recordsOf returns a key's index record before and after a write. Both are empty for a key under no session policy.
func (tx *Tx) recordsOf(k *sessionKey) (old, next session.Record) {
	if k.rule == nil {
		return old, next
	}
	tx.charge(sessionWork)
	old, _ = tx.m.dbs[k.db].sessions.Get(k.identify())
	next = old
	if !k.now.missing() {
		found := findUser(&tx.m.sessions.scanner, k.rule, &k.now)
		tx.charge(found.Work / scanShare)
		next.Classify(k.rule, found, int64(tx.now))
	}
	return old, next
}

// isLockOfSession reports whether a key is phpredis's lock of an existing session. Under a policy without a SHAPE, a
// lock counts as a session too, but must not have a lock of its own.
func (tx *Tx) isLockOfSession(k *sessionKey) bool {
	name, isLock := bytes.CutSuffix(k.key, []byte(phpLockSuffix))
	return isLock && !bytes.HasSuffix(name, []byte(phpLockSuffix)) && tx.m.ruleOf(view(name)) != nil && tx.existsIn(k.db, name)
}

// valueSize returns the length of a key's string, the accounted memory of any other value, or 0 for a missing key.
func valueSize(s *slot) int {
	if s.missing() {
		return 0
	}
	if value, isString := bytesOf(s.value()); isString {
		return len(value)
	}
	return s.value().memory()
}
