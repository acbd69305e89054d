package fsm

// largeKeyBytes is the accounted memory from which a keyspace keeps track of a key. A sample of all keys would miss the
// few large ones, although they can hold most of the memory.
const largeKeyBytes = 64 << 10

// account notes that the accounted memory of an object has changed. It is 0 for an object outside the keyspace.
func (k *keyspace) account(o *object, before, after int) {
	k.bytes += after - before
	if (before >= largeKeyBytes) != (after >= largeKeyBytes) {
		k.noteLarge(hashOf(o.keyBytes()), after >= largeKeyBytes)
	}
}

// noteLarge notes that a key with this hash has become large, or has ceased to be.
func (k *keyspace) noteLarge(hash uint64, isLarge bool) {
	switch {
	case isLarge && k.large == nil:
		k.large = map[uint64]int{hash: 1}
	case isLarge:
		k.large[hash]++
	case k.large[hash] > 1:
		k.large[hash]--
	default:
		delete(k.large, hash)
	}
}

// walkLarge visits the large keys in no particular order, so no reply may depend on it. It stops when visit returns false.
func (k *keyspace) walkLarge(visit func(*slot) bool) {
	for hash := range k.large {
		b := k.directory[k.index(hash)]
		for i := b.first(hash); i < len(b.slots) && b.slots[i].hash == hash; i++ {
			if s := &b.slots[i]; s.object.memory() >= largeKeyBytes && !visit(s) {
				return
			}
		}
	}
}
