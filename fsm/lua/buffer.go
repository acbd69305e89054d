package lua

import (
	"unsafe"

	"holdfast/fsm/internal/pieces"
)

// Grow returns buf with capacity for n more bytes. If it has to reallocate, it at least doubles the capacity, and
// counts the whole new capacity against the script's memory and step limits, because even unused new memory takes time.
//
// Every append to buf must be preceded by Grow. If append reallocated instead, the capacity would depend on the Go
// version, and so would the memory and steps that are counted for the script later.
func (vm *VM) Grow(buf []byte, n int) []byte {
	if len(buf)+n <= cap(buf) {
		return buf
	}
	size := 2*cap(buf) + n + 32
	vm.Allocate(size)
	vm.Free(cap(buf))
	return pieces.Grow(buf, size-len(buf))
}

// buffer builds a string from many parts, and counts the string's memory against the script's limits.
type buffer struct {
	vm  *VM
	buf []byte
}

func (b *buffer) write(part string) { b.buf = pieces.AppendString(b.vm.Grow(b.buf, len(part)), part) }

func (b *buffer) writeByte(c byte) { b.buf = append(b.vm.Grow(b.buf, 1), c) }

// String returns the buffer's contents without copying them, so nothing may be written to the buffer afterwards.
func (b *buffer) String() string { return unsafe.String(unsafe.SliceData(b.buf), len(b.buf)) }
