package fsm

import "math/bits"

// The memory of a key and its value beside the bytes of its elements, on 64-bit machines. It consists of
// structs, and of slots in tables, heaps and trees, including the average number of free ones.
//
// All nodes must count alike. If a later version has other numbers, it may use them only once all nodes have that
// version: otherwise one node refuses a command, or deletes a key, and another does not.
const (
	slotBytes     = 56
	boxedBytes    = 48
	stringBytes   = 32
	packedBytes   = 40
	chunkOverhead = packedBytes + 16
	setBytes      = 160
	hashBytes     = 64
	zsetBytes     = 64
	memberBytes   = 36 // of a set, in its tree
	fieldBytes    = 36
	timeBytes     = 48
	scoredBytes   = 84 // of a sorted set, in both trees
	streamBytes   = 260
	blockBytes    = 120 // of a stream
	groupBytes    = 64
	consumerBytes = 80
	pendingBytes  = 84 // an entry that a consumer did not acknowledge, in both trees
)

// sizeClass returns the bytes that the Go runtime allocates for n bytes. Its size classes are
// about an eighth apart.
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

// countMemory returns what the keyspace counts for an object that it takes in, and forgetMemory what it had
// counted for one that it drops. A collection has usually changed meanwhile.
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

// recount must be called after the value of an object has changed in place. The object may have left the
// keyspace meanwhile.
func (k *keyspace) recount(o *object) {
	if o.isBoxed && o.box().bytes != 0 {
		k.bytes -= o.forgetMemory()
		k.bytes += o.countMemory()
	}
}

// setText changes a short string in place.
func (k *keyspace) setText(o *object, s []byte) {
	k.bytes -= o.memory()
	o.setText(s)
	k.bytes += o.memory()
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
	if h.tree == nil {
		return hashBytes + sizeClass(len(h.packed.Bytes()))
	}
	size := hashBytes + h.len()*fieldBytes + h.bytes
	if h.deadlines != nil {
		size += h.deadlines.byTime.Len() * timeBytes
	}
	return size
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
