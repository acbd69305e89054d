package outbox

import "slices"

// groupMemory is what a group needs only until it has ended. Then another group uses it. Batches have their own copy of
// the writes, so a batch may still be on its way.
type groupMemory struct {
	encoded []byte      // empty
	done    chan error  // empty
	end     func(error) // sends to done
}

// maxSpareBytes keeps short requests from holding the memory of long ones.
const maxSpareBytes = 16 << 10

// takeMemory returns memory for writes of size bytes.
func (o *Outbox) takeMemory(size int) *groupMemory {
	m, ok := o.spare.Get().(*groupMemory)
	if !ok {
		m = &groupMemory{done: make(chan error, 1)}
		m.end = func(err error) { m.done <- err }
	}
	m.encoded = slices.Grow(m.encoded, size)
	return m
}

func (o *Outbox) keepMemory(m *groupMemory) {
	if cap(m.encoded) > maxSpareBytes {
		m.encoded = nil
	}
	o.spare.Put(m)
}
