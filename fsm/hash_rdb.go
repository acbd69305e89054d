package fsm

import (
	"encoding/binary"
	"fmt"

	"holdfast/fsm/internal/rdbenc"
)

func (h *hash) rdbType() byte {
	if h.deadlines != nil {
		return rdbHashMetadata
	}
	return rdbHash
}

// writeRDB writes the number of fields, then names and values. If a field has a deadline, it
// writes:
//
//	earliest deadline u64 | count | { deadline | name | value }
//
// Here the deadline of a field is 0 for never. Otherwise it is 1 plus the difference to the
// earliest one.
func (h *hash) writeRDB(w *rdbenc.Writer) {
	if h.deadlines != nil {
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(h.deadlines.earliest))
	}
	w.Length(h.len())
	for f := range h.all() {
		if h.deadlines != nil {
			after := 0
			if f.deadline != 0 {
				after = int(f.deadline-h.deadlines.earliest) + 1
			}
			w.Length(after)
		}
		w.String(f.name)
		w.String(f.value)
		w.FlushIfLarge()
	}
}

func loadHash(r *rdbReader) (value, error) { return r.hash(nil) }

func loadHashMetadata(r *rdbReader) (value, error) {
	b, err := r.Fixed(8)
	if err != nil {
		return nil, err
	}
	earliest := Millis(binary.LittleEndian.Uint64(b))
	return r.hash(&earliest)
}

// loadHashMetadataPre reads a hash with absolute deadlines.
func loadHashMetadataPre(r *rdbReader) (value, error) {
	earliest := Millis(1)
	return r.hash(&earliest)
}

// loadValkeyHash reads a hash of Valkey 9. Deadline -1 means never.
//
//	count | { name | value | deadline i64 }
func loadValkeyHash(r *rdbReader) (value, error) {
	b := newHashBuilder()
	err := r.Repeat(func() (err error) {
		var f hashField
		f.name, err = r.String()
		if err != nil {
			return err
		}
		f.value, err = r.String()
		if err != nil {
			return err
		}
		at, err := r.Fixed(8)
		if err != nil {
			return err
		}
		if deadline := Millis(binary.LittleEndian.Uint64(at)); deadline != -1 {
			f.deadline = min(max(deadline, 1), maxFieldDeadline) // Valkey has no upper bound
		}
		return b.add(f)
	})
	if err != nil {
		return nil, err
	}
	return b.hash()
}

// loadHashOf returns the loader of hashes that are one packed string.
func loadHashOf(unpack rdbenc.Unpacker) func(r *rdbReader) (value, error) {
	return func(r *rdbReader) (value, error) {
		b := newHashBuilder()
		err := r.PackedGroups(2, unpack, func(field [][]byte) error {
			return b.add(hashField{name: field[0], value: field[1]})
		})
		if err != nil {
			return nil, err
		}
		return b.hash()
	}
}

func loadHashListpackEx(r *rdbReader) (value, error) {
	if _, err := r.Fixed(8); err != nil { // the earliest deadline
		return nil, err
	}
	return loadHashListpackPre(r)
}

// loadHashListpackPre reads a hash of names, values and absolute deadlines. Deadline 0 means
// never.
func loadHashListpackPre(r *rdbReader) (value, error) {
	b := newHashBuilder()
	err := r.PackedGroups(3, rdbenc.UnpackListpack, func(field [][]byte) error {
		deadline, ok := ParseInt(field[2])
		if !ok {
			return fmt.Errorf("field %q has invalid deadline %q", field[0], field[2])
		}
		return b.add(hashField{name: field[0], value: field[1], deadline: Millis(deadline)})
	})
	if err != nil {
		return nil, err
	}
	return b.hash()
}

// hash reads the fields. If earliest is not nil, there is a deadline before each field,
// relative to earliest.
func (r *rdbReader) hash(earliest *Millis) (value, error) {
	n, err := r.Length()
	if err != nil {
		return nil, err
	}
	b := newHashBuilder()
	for range n {
		var f hashField
		if earliest != nil {
			after, err := r.Length()
			if err != nil {
				return nil, err
			}
			if after > uint64(maxFieldDeadline) {
				return nil, fmt.Errorf("field with a deadline %d ms after the first", after)
			}
			if after != 0 {
				f.deadline = *earliest + Millis(after) - 1
			}
		}
		f.name, err = r.String()
		if err != nil {
			return nil, err
		}
		f.value, err = r.String()
		if err != nil {
			return nil, err
		}
		if err := b.add(f); err != nil {
			return nil, err
		}
	}
	return b.hash()
}

// hashBuilder makes a hash from fields of a file.
type hashBuilder struct{ h *hash }

func newHashBuilder() *hashBuilder { return &hashBuilder{newHash()} }

// add adds a copy of a field.
func (b *hashBuilder) add(f hashField) error {
	if f.deadline < 0 || f.deadline > maxFieldDeadline {
		return fmt.Errorf("field %q has invalid deadline %d", f.name, f.deadline)
	}
	if _, twice := b.h.set(f); twice {
		return fmt.Errorf("duplicate field %q", f.name)
	}
	return nil
}

// hash returns the hash of all added fields.
func (b *hashBuilder) hash() (*hash, error) {
	if b.h.deadlines != nil {
		b.h.updateDeadlines()
	}
	return b.h, notEmpty(b.h.len())
}
