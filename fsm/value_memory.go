package fsm

import "math/bits"

// Estimated overheads in bytes of keys, values and elements on 64-bit machines, without the data itself. They cover
// structs, and slots in tables, heaps and trees, including the average share of free slots.
//
// All nodes must count alike. A later release may use other numbers only from a new cluster version on; otherwise one
// node would refuse a command or evict a key, and another would not.
const (
	slotBytes     = 56
	boxedBytes    = 48
	stringBytes   = 32
	packedBytes   = 40
	chunkOverhead = packedBytes + 16
	setBytes      = 160
	hashBytes     = 64
	zsetBytes     = 64
	memberBytes   = 36 // per member of a set in tree form
	fieldBytes    = 36
	timeBytes     = 48
	scoredBytes   = 84 // per member of a large sorted set, for both of its trees
	streamBytes   = 260
	blockBytes    = 120 // per block of a stream
	groupBytes    = 64
	consumerBytes = 80
	pendingBytes  = 84 // per pending entry of a consumer group, for both trees that hold it
)

// sizeClass estimates the bytes that the Go runtime allocates for n bytes. It rounds n up to a multiple of 16, and
// above 256 bytes in steps of about an eighth, like the runtime's size classes.
func sizeClass(n int) int {
	step := 16
	if n > 256 {
		step = 1 << (bits.Len(uint(n-1)) - 4)
	}
	return (n + step - 1) / step * step
}

// memory estimates the bytes that the key takes, with its value and its slot.
func (o *object) memory() int {
	if o.isBoxed {
		return slotBytes + boxedBytes + sizeClass(len(o.box().key)) + o.box().value.memory()
	}
	return slotBytes + sizeClass(max(minBlock, headerBytes+int(o.keyLen+o.text)))
}

// countMemory returns the bytes to count for an object that enters the keyspace. A boxed object (one whose value is
// allocated separately from its key) remembers that figure, because its value may change in place, and forgetMemory
// must return the same figure when the object leaves.
func (o *object) countMemory() int {
	n := o.memory()
	if o.isBoxed {
		o.box().bytes = n
	}
	return n
}

func (o *object) forgetMemory() int {
	if !o.isBoxed {
		return o.memory()
	}
	n := o.box().bytes
	o.box().bytes = 0
	return n
}

// recount updates the keyspace's memory usage, and must be called after an object's value has changed in place. It does
// nothing if the object has left the keyspace meanwhile.
func (k *keyspace) recount(o *object) {
	if o.isBoxed && o.box().bytes != 0 {
		before := o.forgetMemory()
		k.account(o, before, o.countMemory())
	}
}

// setText replaces the short string in o with s in place, and updates the keyspace's memory usage.
func (k *keyspace) setText(o *object, s []byte) {
	before := o.memory()
	o.setText(s)
	k.account(o, before, o.memory())
}

func (s *str) memory() int { return stringMemory(s.b) }

func stringMemory(b []byte) int { return stringBytes + sizeClass(len(b)) }

func (l *list) memory() int {
	chunks := max(1, (l.n+chunkElements-1)/chunkElements, (l.bytes+chunkBytes-1)/chunkBytes)
	return packedBytes + chunks*chunkOverhead + sizeClass(l.bytes/chunks)*chunks
}

func (s *set) memory() int {
	switch s.form {
	case intsForm:
		return setBytes + sizeClass(len(s.ints.Bytes()))
	case packedForm:
		return setBytes + sizeClass(len(s.packed.Bytes()))
	}
	return setBytes + s.n*memberBytes + s.bytes
}

func (h *hash) memory() int {
	if h.isSmall() {
		return hashBytes + sizeClass(len(h.packed.Bytes()))
	}
	return hashBytes + h.len()*fieldBytes + h.recordsMemory() + h.timedFields()*timeBytes
}

func (z *zset) memory() int {
	if z.byScore == nil {
		return zsetBytes + sizeClass(len(z.packed.Bytes()))
	}
	return zsetBytes + z.len()*scoredBytes + z.bytes
}

func (s *stream) memory() int {
	return streamBytes + s.blocks.Len()*blockBytes + s.bytes + s.groups.memory()
}

func (g *streamGroups) memory() int {
	if g.byName == nil {
		return 0
	}
	return g.byName.Len()*groupBytes + g.consumers.Len()*consumerBytes + g.pending.Len()*pendingBytes + g.bytes
}
