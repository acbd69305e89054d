package fsm

import (
	"encoding/binary"
	"fmt"

	"holdfast/fsm/internal/rdbenc"
	"holdfast/internal/keytext"
)

func (h *hash) rdbType() byte {
	if h.deadlines != nil {
		return rdbHashMetadata
	}
	return rdbHash
}

// writeRDB writes the hash in RDB format: the number of fields, then names and values. If any field has a deadline, the
// layout is:
//
//	earliest deadline u64 | count | { deadline | name | value }
//
// There, a field's deadline is 0 for never, and otherwise 1 plus its distance from the earliest deadline in
// milliseconds.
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

// loadHashMetadataPre reads a hash as pre-releases of Redis 7.4 wrote it, with an absolute deadline before each field.
func loadHashMetadataPre(r *rdbReader) (value, error) {
	earliest := Millis(1)
	return r.hash(&earliest)
}

// loadValkeyHash reads a hash with field deadlines as Valkey 9 writes it. The deadline -1 means never.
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
			f.deadline = min(max(deadline, 1), maxFieldDeadline) // Valkey has no upper bound for field deadlines
		}
		return b.add(f)
	})
	if err != nil {
		return nil, err
	}
	return b.hash()
}

// loadHashOf returns the loader for hashes that are serialized as one string (a zipmap, ziplist or listpack), which
// unpack decodes.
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
	if _, err := r.Fixed(8); err != nil { // skip the earliest deadline, which is recomputed from the fields
		return nil, err
	}
	return loadHashListpackPre(r)
}

// loadHashListpackPre reads a hash from a listpack of triples: name, value and absolute deadline. The deadline 0 means
// never.
func loadHashListpackPre(r *rdbReader) (value, error) {
	b := newHashBuilder()
	err := r.PackedGroups(3, rdbenc.UnpackListpack, func(field [][]byte) error {
		deadline, ok := ParseInt(field[2])
		if !ok {
			return fmt.Errorf("field %q has invalid deadline %q", keytext.Words(string(field[0])), field[2])
		}
		return b.add(hashField{name: field[0], value: field[1], deadline: Millis(deadline)})
	})
	if err != nil {
		return nil, err
	}
	return b.hash()
}

// hash reads a hash in the plain RDB encoding: a count, then names and values. If earliest is not nil, each field is
// preceded by its deadline, relative to *earliest: see hash.writeRDB.
func (r *rdbReader) hash(earliest *Millis) (value, error) {
	n, err := r.Length()
	if err != nil {
		return nil, err
	}
	b := newHashBuilder()
	b.h.packed = r.fields.Emptied()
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
		f.name, err = r.StringInto(r.field.name)
		if err != nil {
			return nil, err
		}
		f.value, err = r.StringInto(r.field.value)
		if err != nil {
			return nil, err
		}
		if err := b.add(f); err != nil {
			return nil, err
		}
		if cap(f.name)+cap(f.value) <= maxFlatBytes {
			r.field = f
		}
	}
	r.fields, b.h.packed = b.h.packed, b.h.packed.Copy()
	return b.hash()
}

// hashBuilder builds a hash from the fields in an RDB file or a DUMP payload, and validates them.
type hashBuilder struct{ h *hash }

func newHashBuilder() *hashBuilder { return &hashBuilder{newHash()} }

// add adds a copy of a field. It rejects a duplicate name and a deadline that is out of range.
func (b *hashBuilder) add(f hashField) error {
	if f.deadline < 0 || f.deadline > maxFieldDeadline {
		return fmt.Errorf("field %q has invalid deadline %d", keytext.Words(string(f.name)), f.deadline)
	}
	if _, twice := b.h.set(f); twice {
		return fmt.Errorf("duplicate field %q", keytext.Words(string(f.name)))
	}
	return nil
}

// hash returns the finished hash, or errEmpty if no field was added.
func (b *hashBuilder) hash() (*hash, error) {
	if b.h.deadlines != nil {
		b.h.updateDeadlines()
	}
	return b.h, notEmpty(b.h.len())
}
