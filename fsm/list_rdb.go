package fsm

import (
	"fmt"

	"holdfast/fsm/internal/rdbenc"
)

// Redis writes a list as a sequence of ziplists or listpacks, which the loaders in this file read. Holdfast writes the
// plain encoding: a count, and then the elements.

func loadListZiplist(r *rdbReader) (value, error) {
	l := newList()
	if err := r.Packed(rdbenc.UnpackZiplist, l.append); err != nil {
		return nil, err
	}
	return l, notEmpty(l.n)
}

func loadQuicklist(r *rdbReader) (value, error) {
	return r.list(func(l *list) error { return r.Packed(rdbenc.UnpackZiplist, l.append) })
}

// loadQuicklist2 reads a list that is stored as a sequence of quicklist nodes. Each node is preceded by 1 if it is a
// single long element, or by 2 if it is a listpack.
func loadQuicklist2(r *rdbReader) (value, error) {
	return r.list(func(l *list) error {
		form, err := r.Length()
		switch {
		case err != nil:
			return err
		case form == 1:
			element, err := r.String()
			if err != nil {
				return err
			}
			return l.append(element)
		case form == 2:
			return r.Packed(rdbenc.UnpackListpack, l.append)
		}
		return fmt.Errorf("unknown quicklist container %d", form)
	})
}

// list reads a count, and calls part that many times; each call reads one part of the list and appends its elements.
// Empty parts are allowed, because some versions of Redis have written them.
func (r *rdbReader) list(part func(*list) error) (value, error) {
	l := newList()
	if err := r.Repeat(func() error { return part(l) }); err != nil {
		return nil, err
	}
	return l, notEmpty(l.n)
}

func (l *list) rdbType() byte { return rdbList }

func (l *list) writeRDB(w *rdbenc.Writer) {
	w.Length(l.n)
	for _, c := range l.chunks {
		for offset := 0; offset < len(c.Bytes()); {
			var element []byte
			element, offset = c.At(offset)
			w.String(element)
			w.FlushIfLarge()
		}
	}
}

func loadList(r *rdbReader) (value, error) {
	return r.list(func(l *list) error {
		element, err := r.String()
		if err != nil {
			return err
		}
		return l.append(element)
	})
}
