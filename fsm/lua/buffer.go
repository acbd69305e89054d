package lua

import (
	"unsafe"

	"holdfast/fsm/internal/pieces"
)

// Grow returns buf with room for n more bytes. If there is too little, it doubles the memory, and
// charges for all of it: new memory takes time, also the part that is never used.
//
// Whoever appends to buf must have called Grow for it. When append makes the room, the capacity depends on the
// version of Go, and so would what the script is charged next.
func (vm *VM) Grow(buf []byte, n int) []byte {
	if len(buf)+n <= cap(buf) {
		return buf
	}
	size := 2*cap(buf) + n + 32
	vm.Allocate(size)
	vm.Free(cap(buf))
	return pieces.Grow(buf, size-len(buf))
}

// buffer makes a string of many parts.
type buffer struct {
	vm  *VM
	buf []byte
}

func (b *buffer) write(part string) { b.buf = pieces.AppendString(b.vm.Grow(b.buf, len(part)), part) }

func (b *buffer) writeByte(c byte) { b.buf = append(b.vm.Grow(b.buf, 1), c) }

// String returns the string without copying it, so nothing may be written after it.
func (b *buffer) String() string { return unsafe.String(unsafe.SliceData(b.buf), len(b.buf)) }
