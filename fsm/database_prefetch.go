package fsm

// This file prefetches keys into the CPU cache. A lookup chases a series of pointers: directory, bucket, slots, object,
// key and value. In a large keyspace each step is a cache miss that takes longer than the command itself. The CPU can
// overlap many misses if it knows the addresses, so Machine.prefetch takes one step for all calls before it takes the
// next.

const (
	prefetchCalls = 64      // calls prefetched at a time; the data of more calls would not fit into the CPU cache
	prefetchKeys  = 4 << 10 // a database with fewer keys is not prefetched, because it is in the CPU cache anyway
	prefetchBytes = 512     // bytes prefetched per value; the CPU fetches the rest by itself during the copy
	cacheLine     = 64
)

// prefetch loads the first key of each call, and its value, into the CPU cache. It changes nothing. The returned sum is
// meaningless, but keeps the compiler from eliminating the loads. If elements is set, prefetch also loads elements of
// lists and large sets.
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
			lookups = append(lookups, prefetched{args: call.Args, hash: hash, bucket: keys.directory[keys.index(hash)]})
		}
	}
	for _, l := range lookups {
		sum += uint64(len(l.bucket.slots))
	}
	for _, l := range lookups {
		if slots := l.bucket.slots; len(slots) > 0 { // also load the neighbouring slots: a key is often slightly off its expected index
			at := l.bucket.expectedIndex(l.hash)
			sum += slots[max(at-2, 0)].hash + slots[at].hash + slots[min(at+2, len(slots)-1)].hash
		}
	}
	found := 0
	for _, l := range lookups {
		if len(l.bucket.slots) > bucketSlots {
			continue // do not prefetch from an oversized bucket, which needs a binary search: see bucket.find
		}
		if i := l.bucket.first(l.hash); i < len(l.bucket.slots) && l.bucket.slots[i].hash == l.hash {
			lookups[found].args, lookups[found].object = l.args, l.bucket.slots[i].object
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
		if string(l.args[0]) == "EXPIRE" { // the usual touch of a session does not read the value
			continue
		}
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

// prefetched holds what Machine.prefetch has found so far for the first key of a call.
type prefetched struct {
	args   [][]byte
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

// prefetch loads the bucket's objects and short strings into the CPU cache before a snapshot writes them: see
// Machine.prefetch.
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

// likelyKey returns the argument that is the first key in most commands. For other commands it returns an arbitrary
// argument or nil. It does not look up the command, because that would take longer.
func likelyKey(args [][]byte) []byte {
	if len(args) == 0 {
		return nil
	}
	at := 1
	if name := args[0]; len(name) > 1 && name[0]|0x20 == 'e' && name[1]|0x20 == 'v' {
		at = 3 // in EVAL and EVALSHA, the first key follows the script and numkeys
	}
	if at >= len(args) {
		return nil
	}
	return args[at]
}

// prefetchGroup calls prefetch for the first call of each of the first prefetchCalls requests.
func (m *Machine) prefetchGroup(requests []Request) {
	var memory [prefetchCalls]Call
	calls := memory[:0]
	for i := range requests[:min(len(requests), prefetchCalls)] {
		calls = append(calls, requests[i].Calls[:min(len(requests[i].Calls), 1)]...)
	}
	m.prefetch(calls, false)
}
