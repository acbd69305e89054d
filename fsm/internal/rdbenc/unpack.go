package rdbenc

import (
	"fmt"
)

// Packed reads a packed string and visits its elements.
func (r *Reader) Packed(unpack Unpacker, visit func(element []byte) error) error {
	piece, err := r.String()
	if err != nil {
		return err
	}
	return unpack(piece, visit)
}

// PackedGroups is like Packed, for elements that belong together, such as a field and its
// value.
func (r *Reader) PackedGroups(size int, unpack Unpacker, visit func(group [][]byte) error) error {
	group, n := make([][]byte, size), 0
	err := r.Packed(unpack, func(element []byte) error {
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
