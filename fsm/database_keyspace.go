package fsm

import (
	"cmp"
	"iter"
	"math/bits"
	"slices"

	"holdfast/fsm/internal/container"

	"github.com/cespare/xxhash/v2"
)

// keyspace maps the keys of one database to their objects. It is an extendible hash table (Fagin, Nievergelt,
// Pippenger, Strong, "Extendible Hashing", 1979): the top bits of a key's hash are the index into a directory of
// buckets, and a full bucket is split in two. This has three advantages:
//
//   - The table grows by one bucket at a time.
//   - Every node visits the keys in the same order, because buckets are sorted by hash and key.
//   - A snapshot copies only the directory, and buckets are copy-on-write: see Snapshot.
//
// To find the key that expires next, the buckets are also in a heap, ordered by the earliest deadline of their keys.
type keyspace struct {
	directory []*bucket // has 1 << depth elements, indexed by the top depth bits of a hash
	depth     uint8
	deep      int // number of buckets that have the directory's depth, or 0 if that is 0
	keys      int
	expires   int // number of keys with a deadline
	bytes     int // accounted memory of all keys: see object.memory
	deadlines container.Heap[*bucket]
	large     map[uint64]int // by hash, how many keys have largeKeyBytes or more; a snapshot does not read it
}

// bucket holds the keys whose hashes agree in their leading bits. The field depth is the number of those bits.
type bucket struct {
	slots   []slot // sorted by hash, then by key
	depth   uint8
	epoch   uint32 // Invariant: a snapshot may hold the bucket iff epoch < Machine.epoch.
	next    Millis // the earliest deadline of the bucket's keys, or 0 if no key has one
	heapPos int32  // index in keyspace.deadlines, if next is not 0
}

const (
	bucketSlots = 32
	bucketMerge = 26 // two sibling buckets are merged if together they have at most this many slots
)

func newKeyspace() *keyspace { return &keyspace{directory: []*bucket{{}}} }

func hashOf(key []byte) uint64 { return xxhash.Sum64(key) }

// ScanPosition returns a number that rises with the order in which SCAN and KEYS return keys.
func ScanPosition(key []byte) uint64 { return hashOf(key) }

func (k *keyspace) index(hash uint64) int { return int(hash >> (64 - k.depth)) }

// find returns the index of a key in the bucket and true, or the index where it belongs and false. Hashes are spread
// evenly and cache misses dominate the cost, so the search starts at expectedIndex. A bucket exceeds bucketSlots only
// if many hashes are nearly equal, and then find uses binary search.
func (b *bucket) find(hash uint64, key []byte) (int, bool) {
	n := len(b.slots)
	if n > bucketSlots {
		return slices.BinarySearchFunc(b.slots, key, func(s slot, key []byte) int {
			if c := cmp.Compare(s.hash, hash); c != 0 {
				return c
			}
			return cmp.Compare(s.key(), string(key))
		})
	}
	i := b.first(hash)
	for ; i < n && b.slots[i].hash == hash; i++ {
		switch found := b.slots[i].key(); {
		case found == string(key):
			return i, true
		case found > string(key):
			return i, false
		}
	}
	return i, false
}

// expectedIndex interpolates the slot index at which a hash should lie if the bucket's hashes are spread evenly.
func (b *bucket) expectedIndex(hash uint64) int {
	i, _ := bits.Mul64(hash<<b.depth, uint64(len(b.slots)))
	return int(i)
}

// first returns the index of the first slot whose hash is not lower than the given hash.
func (b *bucket) first(hash uint64) int {
	i := b.expectedIndex(hash)
	for i > 0 && b.slots[i-1].hash >= hash {
		i--
	}
	for i < len(b.slots) && b.slots[i].hash < hash {
		i++
	}
	return i
}

// get returns the slot of a key, or an empty slot if the key does not exist.
func (k *keyspace) get(hash uint64, key []byte) slot {
	b := k.directory[k.index(hash)]
	if i, ok := b.find(hash, key); ok {
		return b.slots[i]
	}
	return slot{}
}

// own returns the bucket for a hash, which the caller may change. If a snapshot may hold the bucket, own first replaces
// it with a copy.
func (k *keyspace) own(hash uint64, epoch uint32) *bucket {
	b := k.directory[k.index(hash)]
	if b.epoch == epoch {
		return b
	}
	return k.replaceByCopy(hash, b, epoch)
}

// replaceByCopy replaces b, the bucket for a hash, with a copy of the given epoch, and returns that.
func (k *keyspace) replaceByCopy(hash uint64, b *bucket, epoch uint32) *bucket {
	mine := *b
	mine.slots, mine.epoch = b.sharedSlots(epoch), epoch
	k.pointTo(hash, &mine)
	if mine.next != 0 {
		k.deadlines.Replace(b, &mine)
	}
	return &mine
}

// fullSize returns a copy of slots with the capacity of a full bucket. Since nearly all buckets then have the same
// size, the memory of a freed bucket fits the next one.
func fullSize(slots []slot) []slot {
	return append(make([]slot, 0, max(bucketSlots, len(slots))), slots...)
}

// inPlace returns a key's bucket and slot if both the bucket and the object may be changed in place. It returns nil if
// the key does not exist or a snapshot may hold it.
func (k *keyspace) inPlace(hash uint64, key []byte, epoch uint32) (*bucket, *slot) {
	b := k.directory[k.index(hash)]
	if i, ok := b.find(hash, key); ok && b.epoch == epoch && !b.slots[i].shared {
		return b, &b.slots[i]
	}
	return nil, nil
}

// sharedSlots returns a copy of the bucket's slots. If a snapshot may hold the bucket, it may hold the objects too, so
// the copies are flagged as shared.
func (b *bucket) sharedSlots(epoch uint32) []slot {
	slots := fullSize(b.slots)
	for i := range slots {
		slots[i].shared = slots[i].shared || b.epoch < epoch
	}
	return slots
}

// pointTo sets all directory entries that share the first b.depth bits of the hash to b.
func (k *keyspace) pointTo(hash uint64, b *bucket) {
	span := 1 << (k.depth - b.depth)
	first := k.index(hash) &^ (span - 1)
	for i := range span {
		k.directory[first+i] = b
	}
}

// put stores a key and returns the slot that it replaces.
func (k *keyspace) put(s slot, epoch uint32) (old slot) {
	b := k.own(s.hash, epoch)
	key := s.keyBytes()
	i, found := b.find(s.hash, key)
	if found {
		old = b.slots[i]
		if s.used == 0 { // an overwritten key keeps its access statistics
			s.used, s.uses = old.used, old.uses
		}
		b.slots[i] = s
		k.count(&old, -1)
		k.count(&b.slots[i], 1)
		k.reschedule(b, old.deadline, s.deadline)
		return old
	}
	for len(b.slots) >= bucketSlots && k.split(s.hash, b, epoch) {
		b = k.directory[k.index(s.hash)]
		i, _ = b.find(s.hash, key)
	}
	b.slots = slices.Insert(b.slots, i, s)
	k.count(&s, 1)
	k.reschedule(b, 0, s.deadline)
	return slot{}
}

// split splits a bucket in two. It returns false instead if the directory would have to double although it is already
// longer than the number of keys. That happens only if somebody has chosen keys with similar hashes, and the bucket
// then grows beyond bucketSlots.
func (k *keyspace) split(hash uint64, b *bucket, epoch uint32) bool {
	if b.depth == k.depth && len(k.directory) > k.keys {
		return false
	}
	if b.depth == k.depth {
		doubled := make([]*bucket, 2*len(k.directory))
		for i, b := range k.directory {
			doubled[2*i], doubled[2*i+1] = b, b
		}
		k.directory, k.deep = doubled, 0
		k.depth++
	}
	if b.depth+1 == k.depth {
		k.deep += 2
	}
	bit := uint64(1) << (63 - b.depth)
	middle, _ := slices.BinarySearchFunc(b.slots, bit, func(s slot, bit uint64) int { return cmp.Compare(s.hash&bit, bit) })
	low := &bucket{slots: fullSize(b.slots[:middle]), depth: b.depth + 1, epoch: epoch}
	high := &bucket{slots: fullSize(b.slots[middle:]), depth: b.depth + 1, epoch: epoch}
	k.pointTo(hash&^bit, low)
	k.pointTo(hash|bit, high)
	k.exchange([]*bucket{b}, low, high)
	return true
}

// delete removes a key and returns its slot, or an empty slot if the key did not exist.
func (k *keyspace) delete(hash uint64, key []byte, epoch uint32) slot {
	if _, found := k.directory[k.index(hash)].find(hash, key); !found {
		return slot{}
	}
	b := k.own(hash, epoch)
	i, _ := b.find(hash, key)
	old := b.slots[i]
	b.slots = slices.Delete(b.slots, i, i+1)
	k.count(&old, -1)
	k.reschedule(b, old.deadline, 0)
	k.merge(hash, b, epoch)
	if k.keys == 0 {
		*k = *newKeyspace()
	}
	k.shrinkDirectory()
	return old
}

// shrinkDirectory halves the directory as long as it is longer than the number of keys, and no bucket needs its depth.
func (k *keyspace) shrinkDirectory() {
	for k.deep == 0 && k.depth > 0 && len(k.directory) > k.keys {
		halved := make([]*bucket, len(k.directory)/2)
		for i := range halved {
			halved[i] = k.directory[2*i]
		}
		k.directory = halved
		k.depth--
		k.countDeep()
	}
}

// countDeep sets keyspace.deep from the directory.
func (k *keyspace) countDeep() {
	k.deep = 0
	for _, b := range k.directory {
		if b.depth == k.depth && k.depth > 0 {
			k.deep++
		}
	}
}

// merge repeatedly merges a bucket with its sibling, as long as they have few keys together: see bucketMerge.
func (k *keyspace) merge(hash uint64, b *bucket, epoch uint32) {
	for b.depth > 0 {
		bit := uint64(1) << (64 - b.depth)
		other := k.directory[k.index(hash^bit)]
		if other.depth != b.depth || len(b.slots)+len(other.slots) > bucketMerge {
			return
		}
		low, high := b, other
		if hash&bit != 0 {
			low, high = other, b
		}
		if b.depth == k.depth {
			k.deep -= 2
		}
		b = &bucket{slots: append(low.sharedSlots(epoch), high.sharedSlots(epoch)...), depth: b.depth - 1, epoch: epoch}
		k.pointTo(hash, b)
		k.exchange([]*bucket{low, high}, b)
	}
}

// count adds a key to the keyspace's counters of keys, deadlines and bytes if by is 1, and subtracts it if by is -1.
func (k *keyspace) count(s *slot, by int) {
	k.keys += by
	if s.deadline != 0 {
		k.expires += by
	}
	if by > 0 {
		k.account(s.object, 0, s.object.countMemory())
	} else {
		k.account(s.object, s.object.forgetMemory(), 0)
	}
}

func (b *bucket) Before(other *bucket) bool {
	if b.next != other.next {
		return b.next < other.next
	}
	return b.slots[0].hash < other.slots[0].hash // buckets cover disjoint hash ranges, so any of their slots gives the same order
}

func (b *bucket) HeapIndex() *int32 { return &b.heapPos }

// reschedule updates a bucket's position in the deadline heap after the deadline of one of its keys has changed from
// old to deadline. 0 stands for no deadline.
func (k *keyspace) reschedule(b *bucket, old, deadline Millis) {
	before := b.next
	switch {
	case deadline != 0 && (b.next == 0 || deadline <= b.next):
		b.next = deadline
	case old != 0 && old == b.next:
		b.next = b.earliest()
	}
	switch {
	case b.next == before:
	case before == 0:
		k.deadlines.Add(b)
	case b.next == 0:
		k.deadlines.Remove(b)
	default:
		k.deadlines.Fix(b)
	}
}

func (b *bucket) earliest() (next Millis) {
	for i := range b.slots {
		if t := b.slots[i].deadline; t != 0 && (next == 0 || t < next) {
			next = t
		}
	}
	return next
}

// exchange updates the deadline heap after a split or merge: it replaces the buckets in old by the new buckets, which
// hold the same keys.
func (k *keyspace) exchange(old []*bucket, now ...*bucket) {
	for _, b := range old {
		if b.next != 0 {
			k.deadlines.Remove(b)
		}
	}
	for _, b := range now {
		b.next = b.earliest()
		if b.next != 0 {
			k.deadlines.Add(b)
		}
	}
}

// first returns the key with the earliest deadline, or an empty slot if no key has a deadline. Ties go to the key that
// walk visits first.
func (k *keyspace) first() slot {
	if b, ok := k.deadlines.First(); ok {
		for _, s := range b.slots {
			if s.deadline == b.next {
				return s
			}
		}
	}
	return slot{}
}

// buckets iterates over the buckets in hash order, starting with the bucket that covers the given hash.
func (k *keyspace) buckets(from uint64) iter.Seq[*bucket] {
	return func(yield func(*bucket) bool) {
		for i := k.index(from); i < len(k.directory); {
			b := k.directory[i]
			if !yield(b) {
				return
			}
			span := 1 << (k.depth - b.depth)
			i = i&^(span-1) + span // skip to the next bucket; the initial i may lie in the middle of its bucket's directory entries
		}
	}
}

// walk visits the keys in the order of hash and key, starting at a hash. It stops when visit returns false.
func (k *keyspace) walk(from uint64, visit func(*slot) bool) {
	for b := range k.buckets(from) {
		for i := range b.slots {
			if s := &b.slots[i]; s.hash >= from && !visit(s) {
				return
			}
		}
	}
}

// all visits all keys of a snapshot's keyspace in order. If forget is set, it releases each bucket after the visit,
// which leaves the keyspace empty.
func (k *keyspace) all(forget bool, visit func(*slot) bool) {
	for i := 0; i < len(k.directory); {
		b := k.directory[i]
		b.prefetch()
		for at := range b.slots {
			if !visit(&b.slots[at]) {
				return
			}
		}
		span := 1 << (k.depth - b.depth)
		if forget {
			clear(k.directory[i : i+span])
		}
		i += span
	}
	if forget {
		*k = *newKeyspace()
	}
}

// around is like walk, but wraps around from the last key to the first, and ends at the hash where it began. If timed
// is set, it visits only keys with a deadline.
func (k *keyspace) around(from uint64, timed bool, visit func(*slot) bool) {
	for round, start := range []uint64{from, 0} {
		for b := range k.buckets(start) {
			if timed && b.next == 0 {
				continue
			}
			for i := range b.slots {
				s := &b.slots[i]
				switch {
				case s.hash < start || timed && s.deadline == 0:
				case round == 1 && s.hash >= from, !visit(s):
					return
				}
			}
		}
	}
}

// random returns a random key among those that alive accepts, or an empty slot. The result depends on r and the
// keys, not on how the table stores them.
func (k *keyspace) random(r *Rand, alive func(*slot) bool) slot {
	var found []slot // up to 16 candidate keys: the first accepted ones in hash order, starting at a random hash
	k.around(r.Uint64(), false, func(s *slot) bool {
		if alive(s) {
			found = append(found, *s)
		}
		return len(found) < 16
	})
	if len(found) == 0 {
		return slot{}
	}
	return found[r.IntN(len(found))]
}

// snapshot returns a read-only copy of the keyspace that shares all buckets. The caller must then increment
// Machine.epoch, so that later writes copy a bucket before they change it.
func (k *keyspace) snapshot() *keyspace {
	f := *k
	f.directory, f.deadlines = slices.Clone(k.directory), container.Heap[*bucket]{}
	return &f
}
