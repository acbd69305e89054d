package fsm

import (
	"errors"
	"slices"

	"holdfast/fsm/internal/rdbenc"
)

// From 8.10 on, Redis can store the field names that several hashes share as a template. An RDB file has each template
// once, before the hashes that refer to it:
//
//	OpTemplates           id | count | { name }
//	rdbHashListpackRef    a listpack of the id and the values
//	rdbHashArrayRef       id | { value }

var errTemplate = errors.New("the hash does not match its template")

func (r *rdbReader) template() error {
	id, err := r.Length()
	if err != nil {
		return err
	}
	var names [][]byte
	err = r.Repeat(func() error {
		name, err := r.String()
		names = append(names, name)
		return err
	})
	if r.templates == nil {
		r.templates = map[uint64][][]byte{}
	}
	r.templates[id] = names
	return err
}

func loadHashListpackRef(r *rdbReader) (value, error) {
	var elements [][]byte
	err := r.Packed(rdbenc.UnpackListpack, func(element []byte) error {
		elements = append(elements, slices.Clone(element))
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(elements) == 0 {
		return nil, errTemplate
	}
	id, isNumber := ParseInt(elements[0])
	if !isNumber {
		return nil, errTemplate
	}
	return hashOfTemplate(r.templates[uint64(id)], elements[1:])
}

func loadHashArrayRef(r *rdbReader) (value, error) {
	id, err := r.Length()
	values := make([][]byte, len(r.templates[id]))
	for i := 0; i < len(values) && err == nil; i++ {
		values[i], err = r.String()
	}
	if err != nil {
		return nil, err
	}
	return hashOfTemplate(r.templates[id], values)
}

func hashOfTemplate(names, values [][]byte) (value, error) {
	if len(names) == 0 || len(names) != len(values) {
		return nil, errTemplate
	}
	b := newHashBuilder()
	for i, name := range names {
		if err := b.add(hashField{name: slices.Clone(name), value: values[i]}); err != nil {
			return nil, err
		}
	}
	return b.hash()
}
