package fsm

// Tx is what a command works with: the keyspace, the time and random numbers. They are the
// same on every node.
//
// A helper that takes a hash, a set or a stream is a method of that type and not of Tx, because every importer of this package
// would otherwise compile that type's trees again: see package container.
type Tx struct {
	m          *Machine
	db         int // the database of the command
	now        Millis
	rand       Rand
	user       *User      // whose permissions limit scripts and SORT; nil if the user may do everything
	origin     uint64     // the incarnation of the node that received the command
	command    *Command   // the command, or the one that the script has called last; nil before the first
	holder     uint64     // whose quota it counts against: see originQuota
	script     *scriptRun // the script that has called the command, or nil
	full       bool       // the request came when memory was full
	multi      bool       // the command is one of a transaction
	atomic     bool       // and one rollback spans all of them: see exec
	ignoresUse bool       // the command does not count as a use of its keys
	noTouch    bool       // see Call.NoTouch
	fate       Fate       // of the last command that a client has sent
	usedKey    uint64     // hash of the key that the command has used last
	noVictims  bool       // no key was found that may be deleted to make room
	evictions  int        // keys deleted to make room, for the whole entry
	readOnly   bool       // called by Machine.Read: now may be later than the machine's clock
	replaying  bool       // nothing expires: see Replay
	touches    bool       // a read that answers touches, or gives them no reply: see Command.Touch
	version    Version    // of the entry whose requests run; 0 otherwise: see since
	limited    bool       // the work of the entry is limited: see maxEntryWork
	defers     bool       // the rest of the section is deferred
	work       int        // so far, in instructions
	workBefore int        // before the present request
	scriptWork int        // of the scripts of the present request
	kept       int        // bytes, by the present request: see keeps
	compiled   compiled   // by the present request: see compileWork
	replied    int        // bytes of the replies to commands of the entry
	hits       uint64     // keys that reads have found
	misses     uint64
	touched    uint64 // touches that were answered
	due        Millis // the latest deadline found that has passed at now, but not by the clock of the log

	replyMemory *ReplyMemory // see Call.Memory
}

// Now returns the time of the command: the stamp of the entry or, for a read, the time that
// was passed to Machine.Read.
func (tx *Tx) Now() Millis { return tx.now }

// horizon returns the latest deadline that has passed.
func (tx *Tx) horizon() Millis {
	if tx.replaying {
		return 0
	}
	return tx.now
}

// Rand returns the source of random numbers, which is seeded from the entry.
func (tx *Tx) Rand() *Rand { return &tx.rand }

// get returns the collection at a key. ok is false if there is none. The error is ErrWrongType if
// the value is not a T. The value must not be changed.
func get[T value](tx *Tx, key []byte) (v T, ok bool, err error) {
	s := tx.lookup(key)
	if s.missing() {
		return v, false, nil
	}
	v, ok = s.value().(T)
	if !ok {
		return v, false, ErrWrongType
	}
	return v, true, nil
}

// getString is like get, for strings. The bytes are valid until the key changes.
func getString(tx *Tx, key []byte) (b []byte, ok bool, err error) {
	s := tx.lookup(key)
	if s.missing() {
		return nil, false, nil
	}
	b, ok = bytesOf(s.value())
	if !ok {
		return nil, false, ErrWrongType
	}
	return b, true, nil
}

// edit is like get, but the caller may change the value in place: no snapshot holds it.
func edit[T value](tx *Tx, key []byte) (v T, ok bool, err error) {
	v, ok, err = get[T](tx, key)
	if !ok {
		return v, ok, err
	}
	return tx.own(key).value().(T), true, nil
}

// own returns the slot of an existing key whose object may be changed.
func (tx *Tx) own(key []byte) *slot {
	tx.m.noteEdit(key)
	return tx.m.dbs[tx.db].own(hashOf(key), key, tx.m.epoch)
}

// getOrCreate is like edit, but creates the key with an empty value if it does not exist. If
// the value stays empty, the caller must delete the key again.
func getOrCreate[T value](tx *Tx, key []byte, empty func() T) (v T, err error) {
	v, ok, err := edit[T](tx, key)
	if err != nil || ok {
		return v, err
	}
	v = empty()
	tx.put(key, v, 0)
	return v, nil
}

// copyValue returns a copy of the value at an existing key. Both may be changed.
func (tx *Tx) copyValue(key []byte) value {
	d, s := tx.m.dbs[tx.db], *tx.own(key)
	original := s.value()
	if _, isShort := original.(short); isShort {
		return original // put copies it
	}
	tx.m.rollback.add(func() { d.restoreValue(s, original) })
	s.object.box().value = original.clone()
	return original.clone()
}

// lookup returns the slot of a key, or an empty one if it does not exist or has expired. The object
// must not be changed.
func (tx *Tx) lookup(key []byte) slot { return tx.lookupIn(tx.db, key) }

func (tx *Tx) exists(key []byte) bool { s := tx.lookup(key); return !s.missing() }

// lookupIn is like lookup, in another database.
func (tx *Tx) lookupIn(db int, key []byte) slot {
	s := tx.m.dbs[db].keys.get(hashOf(key), key)
	if s.missing() || !tx.alive(&s) {
		tx.misses++
		return slot{}
	}
	tx.looksUp(s.value())
	tx.hits++
	if tx.m.memory.tracksUse() && !tx.ignoresUse {
		if tx.readOnly {
			tx.notesRead(db, &s)
		} else {
			tx.uses(db, s)
		}
	}
	return s
}

// peek is like lookupIn, but does not count as a use of the key.
func (tx *Tx) peek(db int, key []byte) slot {
	if s := tx.m.dbs[db].keys.get(hashOf(key), key); !s.missing() && tx.alive(&s) {
		return s
	}
	return slot{}
}

func (tx *Tx) existsIn(db int, key []byte) bool { s := tx.peek(db, key); return !s.missing() }

// alive reports whether a key has not expired.
func (tx *Tx) alive(s *slot) bool { return !tx.passed(s.expiry()) }

// passed reports whether a deadline has passed. 0 never passes. If it has passed at the
// leader's clock but not yet by the clock of the log, passed sets tx.due: see Machine.Read.
func (tx *Tx) passed(deadline Millis) bool {
	if deadline == 0 || deadline > tx.horizon() {
		return false
	}
	if tx.readOnly && deadline > tx.m.clock {
		tx.due = max(tx.due, deadline)
	}
	return true
}

// put sets a key to a value, which belongs to the keyspace from then on. deadline 0 means
// never. A deadline that has passed deletes the key.
func (tx *Tx) put(key []byte, v value, deadline Millis) { tx.putIn(tx.db, key, v, deadline) }

// putIn is like put, in another database.
func (tx *Tx) putIn(db int, key []byte, v value, deadline Millis) {
	tx.putObject(db, newObject(key, v), deadline)
}

func (tx *Tx) putObject(db int, o *object, deadline Millis) {
	key := o.keyBytes()
	if deadline != 0 && deadline <= tx.horizon() {
		tx.remove(db, key)
		return
	}
	tx.stores(len(key), o.value().memory())
	s := slot{hash: hashOf(key), object: o, deadline: deadline}
	old := tx.m.dbs[db].put(s, tx.m.epoch)
	if tx.m.memory.tracksUse() {
		tx.usesNew(db, s, old)
	}
	switch {
	case old.missing():
	case tx.alive(&old):
		return
	default:
		tx.m.reportExpiredKey(db, old)
	}
	if t := &tx.m.sessions; t.holds {
		t.held = append(t.held, notification{db: db, class: newEvent, name: "new", key: o.key()})
		return
	}
	tx.m.emit(db, newEvent, "new", o.key())
}

// del deletes a key and reports whether it existed.
func (tx *Tx) del(key []byte) bool { return tx.remove(tx.db, key) }

// remove is like del, in another database.
func (tx *Tx) remove(db int, key []byte) bool {
	old := tx.m.dbs[db].delete(hashOf(key), key, tx.m.epoch)
	switch {
	case old.missing():
		return false
	case tx.alive(&old):
		return true
	}
	tx.m.reportExpiredKey(db, old)
	return false
}

// expire sets the deadline of an existing key. 0 removes it. A deadline that has passed
// deletes the key.
func (tx *Tx) expire(key []byte, deadline Millis) {
	if !tx.exists(key) {
		return
	}
	if deadline != 0 && deadline <= tx.horizon() {
		tx.del(key)
		return
	}
	tx.m.dbs[tx.db].setDeadline(hashOf(key), key, deadline, tx.m.epoch)
}

// size returns the number of keys of the database, including those that have expired but are
// not reaped yet.
func (tx *Tx) size() int { return tx.m.dbs[tx.db].keys.keys }

// random returns a random key, or an empty slot if there is none.
func (tx *Tx) random() slot {
	visited := 0
	found := tx.m.dbs[tx.db].keys.random(&tx.rand, func(s *slot) bool { visited++; return tx.alive(s) })
	tx.visits(visited)
	return found
}

// flush deletes all keys of a database.
func (tx *Tx) flush(db int) {
	tx.visits(tx.watchedKeys())
	tx.supplement(flushWork)
	tx.m.watches.touchAll(db, func(key string) bool { return tx.existsIn(db, []byte(key)) })
	tx.m.allChanged = true
	tx.m.waiters.touchAll(db)
	tx.m.noteFlush(db)
	old := tx.m.dbs[db]
	tx.m.dbs[db] = newDatabase(&tx.m.rollback)
	tx.m.rollback.add(func() { tx.m.dbs[db] = old })
}

// swap exchanges two databases.
func (tx *Tx) swap(a, b int) {
	if a == b {
		return
	}
	tx.visits(2 * tx.watchedKeys())
	inEither := func(key string) bool {
		return tx.existsIn(a, []byte(key)) || tx.existsIn(b, []byte(key))
	}
	tx.m.watches.touchAll(a, inEither)
	tx.m.watches.touchAll(b, inEither)
	tx.m.allChanged = true
	tx.m.waiters.touchAll(a)
	tx.m.waiters.touchAll(b)
	tx.m.dbs[a], tx.m.dbs[b] = tx.m.dbs[b], tx.m.dbs[a]
	tx.m.rollback.add(func() { tx.m.dbs[a], tx.m.dbs[b] = tx.m.dbs[b], tx.m.dbs[a] })
}

// deleteIfEmpty must be called after elements were removed from a collection. left is the
// number of its remaining elements. Redis has no empty collections.
func (tx *Tx) deleteIfEmpty(key []byte, left int) {
	if left == 0 {
		tx.del(key)
		tx.changed(genericEvent, "del", key)
	}
}

// delAndNotify is del for a handler: if the key existed, it also sends the event.
func (tx *Tx) delAndNotify(key []byte) (existed bool) {
	existed = tx.del(key)
	if existed {
		tx.changed(genericEvent, "del", key)
	}
	return existed
}
