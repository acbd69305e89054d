package fsm

import (
	"fmt"

	"holdfast/fsm/internal/rdbenc"
)

// packed reads a packed string and visits its elements.
func (r *rdbReader) packed(unpack rdbenc.Unpacker, visit func(element []byte) error) error {
	piece, err := r.string()
	if err != nil {
		return err
	}
	return unpack(piece, visit)
}

// packedGroups is like packed, for elements that belong together, such as a field and its
// value.
func (r *rdbReader) packedGroups(size int, unpack rdbenc.Unpacker, visit func(group [][]byte) error) error {
	group, n := make([][]byte, size), 0
	err := r.packed(unpack, func(element []byte) error {
		group[n%size] = append(group[n%size][:0], element...)
		n++
		if n%size == 0 {
			return visit(group)
		}
		return nil
	})
	if err == nil && n%size != 0 {
		err = fmt.Errorf("%d elements, want a multiple of %d", n, size)
	}
	return err
}
