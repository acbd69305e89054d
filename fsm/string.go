package fsm

import (
	"holdfast/fsm/internal/pieces"
	"holdfast/fsm/internal/rdbenc"
)

// maxStringBytes is the length of the longest string (Redis: proto-max-bulk-len).
const maxStringBytes = 512 << 20

// str is a string value with its own allocation. A short string is normally stored inline with its key instead: see
// object. Clones share their bytes copy-on-write: see value.
type str struct {
	b      []byte
	shared bool // b is shared with another str, and must be copied before a change
}

func (s *str) kind() string { return "string" }

func (s *str) rdbType() byte { return rdbString }

func (s *str) clone() value { return &str{b: s.b[:len(s.b):len(s.b)], shared: true} }

// own makes the string's bytes safe to modify, by copying them if they are shared with a clone.
func (s *str) own() {
	if s.shared {
		s.b, s.shared = pieces.Grow(s.b, 0), false
	}
}

// append appends b to the string. Shared bytes have no spare capacity, so appending to them copies them.
func (s *str) append(b []byte) {
	if len(s.b)+len(b) > cap(s.b) {
		s.shared = false // pieces.Append is about to copy the bytes to new memory
	}
	s.b = pieces.Append(s.b, b)
}

func (s *str) writeRDB(w *rdbenc.Writer) { w.String(s.b) }

func loadString(r *rdbReader) (value, error) {
	b, err := r.String()
	return &str{b: b}, err
}
