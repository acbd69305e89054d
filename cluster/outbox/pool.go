package outbox

import "slices"

// groupMemory holds the buffer and channel that a group needs until it ends; then another group reuses them. That is
// safe even while a batch with the group is in flight, because a batch has its own copy of the requests.
type groupMemory struct {
	encoded []byte      // buffer for the encoded requests; its length stays 0
	done    chan error  // receives the group's result; empty while in the pool
	end     func(error) // the group's completion callback, which sends to done
}

// The pool keeps any buffer of up to minSpareBytes. It keeps one of up to maxSpareBytes only while its groups fill a good
// part of it, so that short requests do not retain the memory of long ones.
const (
	minSpareBytes = 16 << 10
	maxSpareBytes = 256 << 10
)

// takeMemory returns a pooled groupMemory whose buffer has room for size bytes of encoded requests.
func (o *Outbox) takeMemory(size int) *groupMemory {
	m, ok := o.memoryPool.Get().(*groupMemory)
	if !ok {
		m = &groupMemory{done: make(chan error, 1)}
		m.end = func(err error) { m.done <- err }
	}
	m.encoded = slices.Grow(m.encoded, size)
	return m
}

// releaseMemory returns m to the pool. size is that of the call to takeMemory.
func (o *Outbox) releaseMemory(m *groupMemory, size int) {
	if cap(m.encoded) > min(max(minSpareBytes, 4*size), maxSpareBytes) {
		m.encoded = nil
	}
	o.memoryPool.Put(m)
}
