package rdbenc

import (
	"fmt"
)

// Packed reads a string that holds a serialized collection, such as a listpack, decodes it with unpack, and calls visit
// for each element.
func (r *Reader) Packed(unpack Unpacker, visit func(element []byte) error) error {
	blob, err := r.String()
	if err != nil {
		return err
	}
	return unpack(blob, visit)
}

// PackedGroups is like Packed, but calls visit with groups of consecutive elements, such as a field and its value. size
// is the number of elements in a group. It fails if the last group is incomplete.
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
