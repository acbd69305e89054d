package outbox

import "slices"

// groupMemory holds the buffer and channel that a group needs until it ends; then another group reuses them. That is
// safe even while a batch with the group is in flight, because a batch has its own copy of the requests.
type groupMemory struct {
	encoded []byte      // buffer for the encoded requests; its length stays 0
	done    chan error  // receives the group's result; empty while in the pool
	end     func(error) // the group's completion callback, which sends to done
}

// maxSpareBytes is the largest buffer that the pool keeps, so that short requests do not retain the memory of long
// ones.
const maxSpareBytes = 16 << 10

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

func (o *Outbox) releaseMemory(m *groupMemory) {
	if cap(m.encoded) > maxSpareBytes {
		m.encoded = nil
	}
	o.memoryPool.Put(m)
}
