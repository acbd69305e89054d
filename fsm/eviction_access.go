package fsm

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
)

// This file tracks accesses to keys. LRU and LFU eviction must know when, or how often, each key was used. These
// statistics are replicated state, so that all nodes evict the same keys and nothing is lost when a node dies:
//
//   - A write updates the statistics of its keys when it is applied.
//   - A read runs on one node, which notes the key's hash. Several times a second, each node writes its noted hashes to
//     the log: see Machine.TakeReads.

// tracksUse reports whether the eviction policy needs access statistics, as LRU and LFU do.
func (r *memoryRules) tracksUse() bool {
	return r.eviction.first == leastRecent || r.eviction.first == leastFrequent
}

// usedAt returns when a key was last accessed, in seconds of the clock that corrections do not set back (see
// state.steady). For a key without a recorded access, it returns when the eviction policy was set.
func (r *memoryRules) usedAt(s *slot) uint32 {
	if s.used == 0 {
		return r.since
	}
	return s.used
}

// The counter slot.uses has the scale of Redis's LFU counter: 5 for a new key, and at most 255. The higher it is, the
// more accesses it takes to raise it by one.
const (
	initialUses = 5
	maxUses     = 255
)

// frequency returns a key's LFU counter at the time now: slot.uses, less one for each lfu-decay-time that has passed
// since the last access.
func (r *memoryRules) frequency(s *slot, now uint32) int {
	uses := int(s.uses)
	if s.used == 0 {
		uses = initialUses
	}
	if r.lfuDecay > 0 {
		uses -= int(now-min(now, r.usedAt(s))) / 60 / r.lfuDecay
	}
	return max(uses, 0)
}

// raises decides at random whether an access increments an LFU counter that has the given value.
func (r *memoryRules) raises(frequency int, rng *Rand) bool {
	return frequency < maxUses && rng.IntN(max(frequency-initialUses, 0)*r.lfuFactor+1) == 0
}

func (m Millis) seconds() uint32 { return uint32(m / 1000) }

// uses records an access to the key in s, unless the current command has just recorded one for that key. It is for
// commands in the log, so every node records the same.
func (tx *Tx) uses(db int, s slot) {
	r, now := &tx.m.memory, tx.useTime()
	switch {
	case tx.usedKey == s.hash || r.eviction.first == leastRecent && s.used == now:
		return
	case r.eviction.first == leastFrequent:
		frequency := r.frequency(&s, now)
		if r.raises(frequency, &tx.rand) {
			frequency++
		}
		s.uses = uint8(frequency)
	}
	s.used, tx.usedKey = now, s.hash
	tx.m.dbs[db].setUse(&s, tx.m.epoch)
}

// usesNew records an access to the key in s, which has just been stored in place of old. If old is empty, the key
// starts with fresh statistics.
func (tx *Tx) usesNew(db int, s, old slot) {
	s.used, s.uses = old.used, old.uses
	if !old.missing() {
		tx.uses(db, s)
		return
	}
	s.used, s.uses, tx.usedKey = tx.useTime(), initialUses, s.hash
	tx.m.dbs[db].setUse(&s, tx.m.epoch)
}

// restoreUse applies the option IDLETIME or FREQ of RESTORE to a key's access statistics.
func (tx *Tx) restoreUse(key []byte, o restoreOptions) {
	r, now := &tx.m.memory, tx.useTime()
	s := tx.m.dbs[tx.db].keys.get(hashOf(key), key)
	switch {
	case r.eviction.first == leastRecent && o.idle >= 0:
		s.used = max(1, now-uint32(min(o.idle, int64(now)))) // at least 1, because 0 would mean that the access time is unknown
	case r.eviction.first == leastFrequent && o.freq >= 0:
		s.used, s.uses = now, uint8(o.freq)
	default:
		return
	}
	tx.m.dbs[tx.db].setUse(&s, tx.m.epoch)
}

// setUse copies the access statistics of s, used and uses, into the keyspace. It matches by hash only, so keys with the
// same hash get the same statistics.
func (d *database) setUse(s *slot, epoch uint32) {
	b := d.keys.own(s.hash, epoch)
	for i := b.first(s.hash); i < len(b.slots) && b.slots[i].hash == s.hash; i++ {
		d.rollback.saveAccessStats(d, b.slots[i])
		b.slots[i].used, b.slots[i].uses = s.used, s.uses
	}
}

// readNotes collects the hashes of the keys that this node's clients have read since the last Machine.TakeReads.
type readNotes struct {
	noted chan struct{} // signalled when Machine.TakeReads has hashes to return
	seen  [4096]atomic.Uint64
	round atomic.Uint64

	mu     sync.Mutex
	hashes keyHashes
	bytes  int
}

// keyHashes holds, for each database number, a concatenation of 8-byte key hashes. It ends with the last database that
// has any.
type keyHashes [][]byte

func (h *keyHashes) add(db int, hash uint64) {
	for len(*h) <= db {
		*h = append(*h, nil)
	}
	(*h)[db] = binary.BigEndian.AppendUint64((*h)[db], hash)
}

// maxNotes limits the bytes of hashes that a readNotes collects between two calls of TakeReads. Further reads are not
// recorded.
const maxNotes = 64 << 10

// noteRead notes for TakeReads that a read has accessed a key, unless the access would not change the key's
// statistics.
func (tx *Tx) noteRead(db int, s *slot) {
	r, now := &tx.m.memory, tx.useTime()
	switch {
	case r.eviction.first == leastRecent && r.usedAt(s) >= now:
		return
	case r.eviction.first == leastFrequent && !r.raises(r.frequency(s, now), &tx.rand):
		return
	}
	tx.m.reads.add(db, s.hash, tx.m.reads.noted)
}

// add records a key's hash and signals the channel noted. The array readNotes.seen filters out most hashes that were
// already recorded since the last take, without locking.
func (n *readNotes) add(db int, hash uint64, noted chan<- struct{}) {
	fingerprint := hash ^ n.round.Load()<<8 ^ uint64(db)
	if n.seen[hash%uint64(len(n.seen))].Swap(fingerprint) == fingerprint {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.bytes < maxNotes {
		n.hashes.add(db, hash)
		n.bytes += 8
	}
	select {
	case noted <- struct{}{}:
	default:
	}
}

// ReadsNoted returns a channel that is signalled when TakeReads has something to return.
func (m *Machine) ReadsNoted() <-chan struct{} { return m.reads.noted }

// TakeReads returns the internal commands, USED and SEEN, that replicate which keys this node's clients have read since
// the last call.
func (m *Machine) TakeReads() []Call {
	return append(hashCalls("USED", m.reads.take()), hashCalls("SEEN", m.stillUnseen(m.sessions.reads.take()))...)
}

func (n *readNotes) take() keyHashes {
	n.mu.Lock()
	defer n.mu.Unlock()
	hashes := n.hashes
	n.hashes, n.bytes = nil, 0
	n.round.Add(1)
	return hashes
}

// hashCalls returns one call of the named command for each database that has hashes, with those hashes as its argument.
func hashCalls(command string, all keyHashes) (calls []Call) {
	for db, hashes := range all {
		if len(hashes) > 0 {
			calls = append(calls, Call{DB: uint8(db), Args: [][]byte{[]byte(command), hashes}})
		}
	}
	return calls
}

// usedCommand handles USED: it updates the access statistics of the keys whose hashes a node has noted for its reads.
func usedCommand(tx *Tx, args [][]byte) (Reply, error) {
	r, d, now := &tx.m.memory, tx.m.dbs[tx.db], tx.useTime()
	for hashes := args[1]; len(hashes) >= 8 && r.tracksUse(); hashes = hashes[8:] {
		hash := binary.BigEndian.Uint64(hashes)
		b := d.keys.directory[d.keys.index(hash)]
		i := b.first(hash)
		if i == len(b.slots) || b.slots[i].hash != hash {
			continue
		}
		s := b.slots[i]
		if r.eviction.first == leastFrequent {
			s.uses = uint8(min(r.frequency(&s, now)+1, maxUses))
		}
		s.used = now
		d.setUse(&s, tx.m.epoch)
	}
	return OK, nil
}
