package fsm

import (
	"fmt"

	"holdfast/fsm/internal/rdbenc"
	"holdfast/internal/keytext"
)

func (s *set) rdbType() byte { return rdbSet }

func (s *set) writeRDB(w *rdbenc.Writer) {
	w.Length(s.n)
	s.each(func(m []byte) bool {
		w.String(m)
		w.FlushIfLarge()
		return true
	})
}

func loadSet(r *rdbReader) (value, error) {
	s := newSet()
	err := r.Repeat(func() error {
		m, err := r.String()
		if err != nil {
			return err
		}
		return s.addOnce(m)
	})
	if err != nil {
		return nil, err
	}
	return s, notEmpty(s.n)
}

// loadSetOf returns the loader for sets that are serialized as one string (an intset or a listpack), which unpack
// decodes.
func loadSetOf(unpack rdbenc.Unpacker) func(r *rdbReader) (value, error) {
	return func(r *rdbReader) (value, error) {
		s := newSet()
		if err := r.Packed(unpack, s.addOnce); err != nil {
			return nil, err
		}
		return s, notEmpty(s.n)
	}
}

// addOnce adds a member read from RDB data, and returns an error if it is a duplicate.
func (s *set) addOnce(m []byte) error {
	if !s.add(m) {
		return fmt.Errorf("duplicate member %q", keytext.Words(string(m)))
	}
	return nil
}
