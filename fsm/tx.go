package fsm

import "holdfast/fsm/internal/endings"

// Tx is the context in which commands run: the keyspace, the time and random numbers, which are the same on every node.
// One Tx serves all requests of an entry, or all calls of a read.
//
// A helper that takes a hash, a set or a stream is a method of that type and not of Tx, because every importer of this
// package would otherwise compile that type's trees again: see package container.
type Tx struct {
	m           *Machine
	db          int // the current command's database
	now         Millis
	rand        Rand
	user        *User         // the ACL user whose permissions limit scripts and SORT; nil if unrestricted
	author      string        // the ACL user that has sent the current request, or "": see Request.Author
	client      string        // the current request's Request.Client
	incarnation uint64        // incarnation of the node or agent that sent the current request
	command     *Command      // the current command, or the last that its script has called; nil before the first
	holder      uint64        // whose quota the current request counts against: see holderQuota
	script      *scriptRun    // the script that has called the current command, or nil
	full        bool          // memory is full, so commands with the flag DenyOOM are refused
	freed       int           // bytes that the current request has freed for its sessions and not yet used: see runAtLimit
	unsettled   ScriptWatcher // waits to learn what becomes of the current request's scripts, or nil: see Tx.settle
	multi       bool          // the current command is part of a transaction
	atomic      bool          // one rollback spans all commands of the current transaction: see exec
	ignoresUse  bool          // the current command does not count as an access to its keys
	sessionRead readKind      // what the current command's lookups are for sessions, if it runs outside the log
	noTouch     bool          // Call.NoTouch of the current command
	outcome     Fate          // outcome of the last command that Tx.run has run
	usedKey     uint64        // hash of the last key for which the current command has recorded an access
	noVictims   bool          // eviction has found no evictable key, and is not tried again in this entry
	evictions   int           // keys evicted so far in this entry
	readOnly    bool          // the Tx serves a read outside the log, so Tx.now may be later than the log's clock
	replaying   bool          // the Tx belongs to a Replay, in which nothing expires
	touches     bool          // the read may answer touches (TTL extensions) without the log: see Command.Touch
	version     Version       // cluster version of the entry whose requests are running; 0 outside an entry's requests: see Tx.since
	limited     bool          // the entry's cluster version has work limits: see maxEntryWork
	defers      bool          // the remaining requests of the current section are deferred
	work        int           // work done so far by the entry or read, in instructions
	workBefore  int           // the value of work when the current request began
	scriptWork  int           // instructions that the current request's scripts have used
	kept        int           // bytes that the current request holds for a rollback: see keeps
	compiled    compiled      // scripts whose compilation already counts in the current request's work: see compileWork
	replied     int           // bytes of the replies so far, as counted against Machine.maxReplies
	hits        uint64        // lookups that have found their key
	misses      uint64
	touched     uint64 // touches answered without the log
	// due is the latest deadline that this read has found passed at tx.now, but not yet by the log's clock; 0 if there
	// is none: see Machine.Read.
	due Millis

	entryScriptWork int  // instructions that all scripts of the entry have used
	defersScripts   bool // the entry was proposed behind slow scripts: see BehindScripts

	keepsPopped bool // a request of the log is running, whose reply is kept if it has popped elements: see Tx.isPopped
	sawElements bool // that request has looked into a list or a sorted set

	counting counting

	replyMemory *ReplyMemory // Call.Memory of the current command

	// offersView means that the read can run a long command on a frozen copy of the state, and wantsView that the
	// current command asks for that: see Machine.readOnView.
	offersView, wantsView bool
}

// Now returns the time of the command: the log's clock as of its entry or, for a read, the time that was passed to
// Machine.Read if that is later.
func (tx *Tx) Now() Millis { return tx.now }

// horizon returns the time up to which deadlines count as passed: now, or 0 in a Replay, where nothing expires.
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

// edit is like get, but the caller may change the value in place. It first copies a value that a snapshot may hold.
func edit[T value](tx *Tx, key []byte) (v T, ok bool, err error) {
	v, ok, err = get[T](tx, key)
	if !ok {
		return v, ok, err
	}
	return tx.own(key).value().(T), true, nil
}

// own returns the slot of an existing key, with an object that the caller may change in place: see database.own.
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

// copyValue returns a copy of the value at an existing key. The copy and the original may be changed independently.
func (tx *Tx) copyValue(key []byte) value {
	d, s := tx.m.dbs[tx.db], *tx.own(key)
	original := s.value()
	if _, isShort := original.(short); isShort {
		return original // no copy is needed, because put copies a short string
	}
	tx.m.rollback.add(func() { d.restoreValue(s, original) })
	s.object.box().value = original.clone()
	return original.clone()
}

// lookup returns the slot of a key, or an empty slot if the key does not exist or is not alive. The lookup counts
// towards the work limits, and as an access to the key. The slot's object must not be changed.
func (tx *Tx) lookup(key []byte) slot { return tx.lookupIn(tx.db, key) }

func (tx *Tx) exists(key []byte) bool { s := tx.lookup(key); return !s.missing() }

// lookupIn is like lookup, in another database.
func (tx *Tx) lookupIn(db int, key []byte) slot {
	d := tx.m.dbs[db]
	tx.chargeRevokes(d)
	s := d.keys.get(hashOf(key), key)
	if s.missing() || !tx.alive(db, &s) {
		tx.misses++
		return slot{}
	}
	v := s.value()
	tx.looksUp(v)
	tx.noteElements(v)
	tx.hits++
	if tx.sessionRead != noRead && !tx.ignoresUse {
		tx.noteSessionRead(db, &s)
	}
	if tx.m.memory.tracksUse() && !tx.ignoresUse {
		if tx.readOnly {
			tx.noteRead(db, &s)
		} else {
			tx.uses(db, s)
		}
	}
	return s
}

// peek is like lookupIn, but counts neither towards the work limits nor as an access to the key.
func (tx *Tx) peek(db int, key []byte) slot {
	if s := tx.m.dbs[db].keys.get(hashOf(key), key); !s.missing() && tx.alive(db, &s) {
		return s
	}
	return slot{}
}

func (tx *Tx) existsIn(db int, key []byte) bool { s := tx.peek(db, key); return !s.missing() }

// alive reports whether commands see a key of a database: it has neither expired nor been revoked.
func (tx *Tx) alive(db int, s *slot) bool {
	index := &tx.m.dbs[db].sessions
	return !tx.expired(s) && (index.Revokes() == 0 || !isRevoked(index, s))
}

func (tx *Tx) expired(s *slot) bool { return tx.passed(s.expiry()) }

// passed reports whether a deadline has passed; 0 never passes. If, in a read, the deadline has passed at tx.now but
// not yet by the log's clock, passed records it in tx.due: see Machine.Read.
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
	case !tx.expired(&old):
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
	case !tx.expired(&old):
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

// size returns the number of keys of the database, including those that have expired or been revoked but are not
// removed yet.
func (tx *Tx) size() int { return tx.m.dbs[tx.db].keys.keys }

// random returns a random key, or an empty slot if there is none.
func (tx *Tx) random() slot {
	visited := 0
	found := tx.m.dbs[tx.db].keys.random(&tx.rand, func(s *slot) bool { visited++; return tx.alive(tx.db, s) })
	tx.visits(visited)
	return found
}

// flush deletes all keys of a database.
func (tx *Tx) flush(db int) {
	tx.visits(tx.watchedKeys())
	tx.supplement(flushWork)
	tx.m.watches.keysModified(db, func(key string) bool { return tx.existsIn(db, []byte(key)) })
	tx.m.allChanged = true
	tx.m.waiters.signalAllReady(db)
	revoked := tx.m.fenceRevoked(db, true)
	tx.recordDatabase(db, endings.Flush, revoked)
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
	tx.m.watches.keysModified(a, inEither)
	tx.m.watches.keysModified(b, inEither)
	tx.m.allChanged = true
	tx.m.waiters.signalAllReady(a)
	tx.m.waiters.signalAllReady(b)
	for _, db := range []int{a, b} {
		revoked := tx.m.fenceRevoked(db, false)
		tx.recordDatabase(db, endings.Moved, revoked)
	}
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

// delAndNotify is like del, but if the key existed it also emits the keyspace event "del": see Tx.changed.
func (tx *Tx) delAndNotify(key []byte) (existed bool) {
	existed = tx.del(key)
	if existed {
		tx.changed(genericEvent, "del", key)
	}
	return existed
}
