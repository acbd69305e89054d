package lua

import (
	"unsafe"

	"holdfast/fsm/internal/pieces"
)

// Grow returns buf with capacity for n more bytes. If it has to reallocate, it at least doubles the capacity, and
// charges the script for all of it, because even unused new memory takes time.
//
// Every append to buf must be preceded by Grow. If append reallocated instead, the capacity would depend on the Go
// version, and so would the script's later charges.
func (vm *VM) Grow(buf []byte, n int) []byte {
	if len(buf)+n <= cap(buf) {
		return buf
	}
	size := 2*cap(buf) + n + 32
	vm.Allocate(size)
	vm.Free(cap(buf))
	return pieces.Grow(buf, size-len(buf))
}

// buffer builds a string from many parts, and charges the script for the memory.
type buffer struct {
	vm  *VM
	buf []byte
}

func (b *buffer) write(part string) { b.buf = pieces.AppendString(b.vm.Grow(b.buf, len(part)), part) }

func (b *buffer) writeByte(c byte) { b.buf = append(b.vm.Grow(b.buf, 1), c) }

// String returns the buffer's contents without copying them, so nothing may be written to the buffer afterwards.
func (b *buffer) String() string { return unsafe.String(unsafe.SliceData(b.buf), len(b.buf)) }
