package fsm

import (
	"math/bits"
	"slices"
	"sync"
)

// loader bulk-loads an empty database from keys that arrive in hash order, as those of a snapshot do. It needs no
// lookups and no bucket splits, and worker goroutines can allocate the objects while the file is being read.
type loader struct {
	db      *database
	last    uint64    // the hash of the last key added
	batches [][]slot  // slots of each full loadBatch; a slot's object may be missing until the workers are idle
	batch   loadBatch // the batch that is being filled
	workers *loadWorkers
}

// loadBatch is a run of loaded keys in which the objects of short strings have not been allocated yet.
type loadBatch struct {
	slots  []slot
	shorts []loadedShort
	text   []byte // the key and then the value of each element of shorts, concatenated
}

type loadedShort struct{ slot, keyLen, textLen uint16 }

const loadBatchKeys = 1024

// follows reports whether a key with this hash may be added next, because the hashes would still ascend strictly. Such
// a key cannot be a duplicate.
func (l *loader) follows(hash uint64) bool {
	return hash > l.last || len(l.batches)+len(l.batch.slots) == 0
}

// add appends a key and its value. s is the key's slot, still without an object.
func (l *loader) add(s slot, key []byte, v value) {
	b := &l.batch
	if text, ok := bytesOf(v); ok && len(key)+len(text) <= maxShort {
		b.shorts = append(b.shorts, loadedShort{uint16(len(b.slots)), uint16(len(key)), uint16(len(text))})
		b.text = append(append(b.text, key...), text...)
	} else {
		s.object = newObject(key, v)
	}
	b.slots, l.last = append(b.slots, s), s.hash
	if len(b.slots) == loadBatchKeys {
		l.batches = append(l.batches, b.slots)
		l.batch = l.workers.exchange(*b)
		b.slots = make([]slot, 0, loadBatchKeys)
	}
}

// allocate creates the objects of the batch's short strings, and returns an empty batch that reuses its buffers.
func (b loadBatch) allocate() loadBatch {
	text := b.text
	for _, s := range b.shorts {
		b.slots[s.slot].object = newShort(text[:s.keyLen], text[s.keyLen:][:s.textLen])
		text = text[s.keyLen+s.textLen:]
	}
	return loadBatch{shorts: b.shorts[:0], text: b.text[:0]}
}

// finish waits for the workers, and stores all added keys in the database.
func (l *loader) finish() {
	l.batch.allocate()
	l.workers.busy.Wait()
	batches := append(l.batches, l.batch.slots)
	keys := keyspaceOf(batches)
	if keys != nil {
		l.db.keys = keys
	}
	for _, batch := range batches {
		for i := range batch {
			if keys == nil {
				l.db.put(batch[i], 0)
				continue
			}
			keys.count(&batch[i], 1)
			l.db.addTimed(batch[i])
		}
	}
}

// keyspaceOf builds a keyspace from slots with ascending hashes, and leaves its counters for the caller to update. It
// returns nil if the hash table's directory of buckets would be longer than the number of keys: see keyspace.split.
func keyspaceOf(batches [][]slot) *keyspace {
	keys := 0
	for _, batch := range batches {
		keys += len(batch)
	}
	k := &keyspace{}
	var buckets []*bucket
	var from uint64 // the lowest hash of the next bucket
	var pending []slot
	for {
		for ; len(pending) <= bucketSlots && len(batches) > 0; batches = batches[1:] {
			pending = slices.Concat(pending, batches[0])
		}
		// Give the next bucket the widest aligned hash range that begins at its lowest hash and holds at most
		// bucketSlots of the pending keys.
		depth := 64 - bits.TrailingZeros64(from)
		if len(pending) > bucketSlots {
			depth = max(depth, bits.LeadingZeros64(from^pending[bucketSlots].hash)+1)
		}
		if depth > 0 && depth >= bits.Len(uint(keys)) {
			return nil
		}
		last, n := from|^uint64(0)>>depth, 0
		for n < len(pending) && pending[n].hash <= last {
			n++
		}
		buckets = append(buckets, &bucket{slots: fullSize(pending[:n]), depth: uint8(depth)})
		pending, k.depth = pending[n:], max(k.depth, uint8(depth))
		from = last + 1
		if from == 0 {
			break
		}
	}
	k.directory = make([]*bucket, 0, 1<<k.depth)
	for _, b := range buckets {
		for range 1 << (k.depth - b.depth) {
			k.directory = append(k.directory, b)
		}
	}
	k.countDeep()
	k.exchange(nil, buckets...)
	return k
}

// loadWorkers is a pool of goroutines that allocate the objects of loadBatch values. If the pool has no goroutines, the
// goroutine that reads the file allocates all objects itself.
type loadWorkers struct {
	full, empty chan loadBatch
	busy        sync.WaitGroup // counts the batches that are queued or being allocated
	running     sync.WaitGroup
}

func startLoadWorkers(count int, run func(work func())) *loadWorkers {
	w := &loadWorkers{full: make(chan loadBatch, 2*count), empty: make(chan loadBatch, 3*count+1)}
	for range count {
		w.running.Go(func() {
			run(func() {
				for b := range w.full {
					w.empty <- b.allocate() // never blocks: the channel has room for all batches that exchange can hand out
					w.busy.Done()
				}
			})
		})
	}
	return w
}

// exchange hands a full batch to the workers, and returns an empty one. If their queue is full, it allocates the
// batch's objects itself.
func (w *loadWorkers) exchange(b loadBatch) loadBatch {
	w.busy.Add(1)
	select {
	case w.full <- b:
	default:
		w.busy.Done()
		return b.allocate()
	}
	select {
	case b = <-w.empty:
		return b
	default:
		return loadBatch{}
	}
}

func (w *loadWorkers) stop() {
	close(w.full)
	w.running.Wait()
}
