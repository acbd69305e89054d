package fsm

import (
	"holdfast/fsm/internal/pieces"
	"holdfast/fsm/internal/rdbenc"
)

// maxStringBytes is the length of the longest string (Redis: proto-max-bulk-len).
const maxStringBytes = 512 << 20

// str is a long string. For short ones see object. value.go says how clones share their bytes.
type str struct {
	b      []byte
	shared bool // another string uses the same bytes: copy them before changing them
}

func (s *str) kind() string { return "string" }

func (s *str) rdbType() byte { return rdbString }

func (s *str) clone() value { return &str{b: s.b[:len(s.b):len(s.b)], shared: true} }

// own copies the bytes if another string uses them.
func (s *str) own() {
	if s.shared {
		s.b, s.shared = pieces.Grow(s.b, 0), false
	}
}

// append appends to the string. Shared bytes have no room for more, so they are copied.
func (s *str) append(b []byte) {
	if len(s.b)+len(b) > cap(s.b) {
		s.shared = false // Append copies
	}
	s.b = pieces.Append(s.b, b)
}

func (s *str) writeRDB(w *rdbenc.Writer) { w.String(s.b) }

func loadString(r *rdbReader) (value, error) {
	b, err := r.String()
	return &str{b: b}, err
}
