package fsm

// A lookup follows a chain of addresses: directory, bucket, slots, object, key and value. With many keys,
// each step waits for memory, and longer than the command itself takes. The processor can wait for many
// addresses at once if it knows them. So prefetch takes one step for all calls, and then the next one.

const (
	prefetchCalls = 64      // at a time: what more of them need would not fit into the cache
	prefetchKeys  = 4 << 10 // the keys of a smaller database are in the cache anyway
	prefetchBytes = 512     // of a value: the processor fetches the rest by itself when it is copied
	cacheLine     = 64
)

// prefetch reads what some calls are about to use, as far as it belongs to their first keys. Then it is in the
// processor's cache. It changes nothing. The sum has no meaning, but without it the compiler would leave out the reading.
// With elements, prefetch also looks into lists and large sets.
//
//go:noinline
func (m *Machine) prefetch(calls []Call, elements bool) (sum uint64) {
	if len(calls) < 2 {
		return 0
	}
	var memory [prefetchCalls]prefetched
	lookups := memory[:0]
	for i := range calls[:min(len(calls), prefetchCalls)] {
		call := &calls[i]
		if keys, key := m.lookInto(int(call.DB)).keys, likelyKey(call.Args); keys.keys >= prefetchKeys && key != nil {
			hash := hashOf(key)
			lookups = append(lookups, prefetched{call: call, hash: hash, bucket: keys.directory[keys.index(hash)]})
		}
	}
	for _, l := range lookups {
		sum += uint64(len(l.bucket.slots))
	}
	for _, l := range lookups {
		if slots := l.bucket.slots; len(slots) > 0 { // the key is often a few slots away from the guess
			at := l.bucket.guess(l.hash)
			sum += slots[max(at-2, 0)].hash + slots[at].hash + slots[min(at+2, len(slots)-1)].hash
		}
	}
	found := 0
	for _, l := range lookups {
		if len(l.bucket.slots) > bucketSlots {
			continue // many hashes are equal: see find
		}
		if i := l.bucket.first(l.hash); i < len(l.bucket.slots) && l.bucket.slots[i].hash == l.hash {
			lookups[found].call, lookups[found].object = l.call, l.bucket.slots[i].object
			found++
		}
	}
	for _, l := range lookups[:found] {
		sum += uint64(l.object.keyLen)
	}
	for _, l := range lookups[:found] {
		if key := l.object.key(); len(key) > 0 {
			sum += uint64(key[0])
		}
		if b, ok := bytesOf(l.object.value()); ok {
			sum += uint64(len(b))
		}
	}
	collections := 0
	for _, l := range lookups[:found] {
		bytes, ok := bytesOf(l.object.value())
		if !ok {
			bytes = bytesInPlace(l.object.value())
			lookups[collections] = l
			collections++
		}
		sum += prefetchValue(bytes)
	}
	if elements && collections > 1 {
		sum += prefetchListEnds(lookups[:collections]) + prefetchMembers(lookups[:collections])
	}
	return sum
}

// prefetched is what prefetch knows of the first key of a call.
type prefetched struct {
	call   *Call
	hash   uint64
	bucket *bucket
	object *object
}

func prefetchValue(bytes []byte) (sum uint64) {
	for at := min(len(bytes), prefetchBytes) - 1; at >= 0; at -= cacheLine {
		sum += uint64(bytes[at])
	}
	return sum
}

// prefetch is Machine.prefetch for the short strings of a bucket that a snapshot is about to write.
//
//go:noinline
func (b *bucket) prefetch() (sum uint64) {
	for i := range b.slots {
		sum += uint64(b.slots[i].object.keyLen)
	}
	for i := range b.slots {
		if o := b.slots[i].object; !o.isBoxed {
			sum += prefetchValue(o.shortBytes())
		}
	}
	return sum
}

// likelyKey returns the first key of most commands that have one, and anything or nil of the others. It does
// not look up the command, because that takes longer.
func likelyKey(args [][]byte) []byte {
	if len(args) == 0 {
		return nil
	}
	at := 1
	if name := args[0]; len(name) > 1 && name[0]|0x20 == 'e' && name[1]|0x20 == 'v' {
		at = 3 // EVAL script numkeys key
	}
	if at >= len(args) {
		return nil
	}
	return args[at]
}

// prefetchGroup is prefetch for the first requests of a group.
func (m *Machine) prefetchGroup(requests []Request) {
	var memory [prefetchCalls]Call
	calls := memory[:0]
	for _, r := range requests[:min(len(requests), prefetchCalls)] {
		calls = append(calls, r.Calls[:min(len(r.Calls), 1)]...)
	}
	m.prefetch(calls, false)
}
