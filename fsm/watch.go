package fsm

import (
	"cmp"
	"maps"
	"slices"

	"holdfast/fsm/wire"
)

// watches are the keys that clients watch for a transaction (WATCH). They are part of the
// state, so every node decides a transaction in the same way, also after a change of leader. A
// change of a key marks the clients that watch it as touched. EXEC runs only if its client is
// not touched.
type watches struct {
	byID     map[watchID]*watcher
	byKey    map[watchedKey]map[*watcher]struct{} // perhaps without those that are touched
	quota    originQuota
	rollback *rollbackLog // of the machine
}

// watchID identifies a client: by the incarnation of its node, and by a number that the node
// chose.
type watchID struct{ origin, number uint64 }

type watchedKey struct {
	db  int
	key string
}

type watcher struct {
	id      watchID
	holder  uint64 // see originQuota
	keys    []watched
	touched bool
}

type watched struct {
	watchedKey
	existed bool // when the client began to watch it: if it has expired since then, it counts as changed
}

// maxWatched is the largest number of keys that a client may watch. All clients together may use as much memory for it as
// the replies of an entry take: an agent may have any number of clients.
const maxWatched = 1 << 16

// What a client that watches takes, and each of its keys beside its bytes.
const (
	watcherMemory = 256
	watchedMemory = 256
)

var errTooManyWatched = NewError("ERR", "too many watched keys")

func newWatches(rollback *rollbackLog) *watches {
	return &watches{byID: map[watchID]*watcher{}, byKey: map[watchedKey]map[*watcher]struct{}{}, rollback: rollback}
}

// touch marks the clients that watch a key.
func (w *watches) touch(db int, key []byte) {
	if len(w.byKey) == 0 {
		return
	}
	w.mark(watchedKey{db, string(key)})
}

// mark marks the clients that watch a key. They need not be found again.
func (w *watches) mark(k watchedKey) {
	watchers := w.byKey[k]
	if watchers == nil {
		return
	}
	delete(w.byKey, k)
	w.rollback.add(func() { w.byKey[k] = watchers })
	for watcher := range watchers {
		if !watcher.touched {
			watcher.touched = true
			w.rollback.add(func() { watcher.touched = false })
		}
	}
}

// touchAll marks the clients that watch a key of a database for which fits is true.
func (w *watches) touchAll(db int, fits func(key string) bool) {
	for k := range w.byKey {
		if k.db == db && fits(k.key) {
			w.mark(k)
		}
	}
}

func (w *watches) add(id watchID, holder uint64, k watchedKey, existed bool) error {
	entry := w.byID[id]
	if entry == nil {
		entry = &watcher{id: id, holder: holder}
		w.byID[id] = entry
		w.quota.add(holder, watcherMemory)
		w.rollback.add(func() {
			delete(w.byID, id)
			w.quota.add(holder, -watcherMemory)
		})
	}
	if _, there := w.byKey[k][entry]; there || entry.touched { // its transaction fails anyway
		return nil
	}
	if len(entry.keys) >= maxWatched {
		return errTooManyWatched
	}
	entry.keys = append(entry.keys, watched{k, existed})
	w.link(k, entry)
	w.quota.add(holder, watchedMemory+len(k.key))
	w.rollback.add(func() {
		entry.keys = entry.keys[:len(entry.keys)-1]
		w.unlink(k, entry)
		w.quota.add(holder, -watchedMemory-len(k.key))
	})
	return nil
}

func (w *watches) link(k watchedKey, entry *watcher) {
	if w.byKey[k] == nil {
		w.byKey[k] = map[*watcher]struct{}{}
	}
	w.byKey[k][entry] = struct{}{}
}

// unlink removes a client from those that watch a key.
func (w *watches) unlink(k watchedKey, entry *watcher) {
	delete(w.byKey[k], entry)
	if len(w.byKey[k]) == 0 {
		delete(w.byKey, k)
	}
}

func (w *watcher) bytes() int {
	bytes := watcherMemory
	for _, k := range w.keys {
		bytes += watchedMemory + len(k.key)
	}
	return bytes
}

// remove ends the watching of a client. It returns what the client was watching, or nil.
func (w *watches) remove(id watchID) *watcher {
	entry := w.byID[id]
	if entry == nil {
		return nil
	}
	delete(w.byID, id)
	w.quota.add(entry.holder, -entry.bytes())
	for _, k := range entry.keys {
		w.unlink(k.watchedKey, entry)
	}
	w.rollback.add(func() {
		w.byID[id] = entry
		w.quota.add(entry.holder, entry.bytes())
		for _, k := range entry.keys {
			w.link(k.watchedKey, entry)
		}
	})
	return entry
}

// drop ends the watching of all clients of a node's incarnation.
func (w *watches) drop(origin uint64) {
	for id := range w.byID {
		if id.origin == origin {
			w.remove(id)
		}
	}
}

// sorted returns the watchers by id.
func (w *watches) sorted() []*watcher {
	return slices.SortedFunc(maps.Values(w.byID), func(a, b *watcher) int {
		return cmp.Or(cmp.Compare(a.id.origin, b.id.origin), cmp.Compare(a.id.number, b.id.number))
	})
}

// encode writes the watches for an AUX field of the snapshot:
//
//	count | { origin | number | touched u8 | count | { db | existed u8 | key } }
func (w *watches) encode() []byte {
	var e wire.Encoder
	e.Uint(uint64(len(w.byID)))
	for _, watcher := range w.sorted() {
		e.Uint(watcher.id.origin)
		e.Uint(watcher.id.number)
		e.Bool(watcher.touched)
		e.Uint(uint64(len(watcher.keys)))
		for _, k := range watcher.keys {
			e.Uint(uint64(k.db))
			e.Bool(k.existed)
			e.String(k.key)
		}
	}
	return e.Buf
}

func decodeWatches(data []byte) (*watches, error) {
	w := newWatches(nil)
	d := wire.Decoder{Buf: data}
	for range d.Count() {
		id := watchID{d.Uint(), d.Uint()}
		touched := d.Bool()
		for range d.Count() {
			db, existed, key := d.Uint(), d.Bool(), d.String()
			if db >= MaxDatabases {
				d.Fail()
				break
			}
			if err := w.add(id, 0, watchedKey{int(db), key}, existed); err != nil {
				return nil, err
			}
		}
		if entry := w.byID[id]; entry != nil {
			entry.touched = touched
		}
	}
	return w, d.Err
}

// watchedKeys returns about how many keys are watched, for the work of visiting them. The size of byKey, which entries before
// version 4 go by, is greater on a node that has restored a snapshot.
func (tx *Tx) watchedKeys() int {
	if !tx.since(watchesByQuota) {
		return len(tx.m.watches.byKey)
	}
	return int(tx.m.watches.quota.Total() / watchedMemory)
}

// watchedUnchanged ends the watching of a client and reports whether its transaction may run.
func (tx *Tx) watchedUnchanged(number uint64) bool {
	watcher := tx.m.watches.remove(watchID{tx.origin, number})
	if watcher == nil || watcher.touched {
		return false
	}
	for _, k := range watcher.keys {
		if !k.existed {
			continue
		}
		s := tx.peek(k.db, []byte(k.key))
		if s.missing() {
			return false // it has expired, but is not reaped yet
		}
		if t := fieldDeadlinesOf(s.object); t != nil && t.earliest <= tx.now {
			return false // one of its fields has
		}
	}
	return true
}
