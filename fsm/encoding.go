package fsm

import (
	"math"
	"strconv"

	"holdfast/fsm/internal/rdbenc"
)

// encodingLimits holds the settings, such as hash-max-listpack-entries, up to which Redis keeps a collection in a
// compact encoding.
//
// In Holdfast the encoding is only the name that OBJECT ENCODING reports. It follows from the content and the current
// limits, as in a Redis that has just loaded the value. The in-memory forms of collections have fixed limits of their
// own, so changing a setting converts no data.
//
// The exceptions are the limits for stream blocks and for sparse HyperLogLogs, which do affect the stored values.
type encodingLimits struct {
	hashEntries, hashValue        int // limits of a listpack hash: number of fields, and bytes of one field name or value
	setInts, setEntries, setValue int
	zsetEntries, zsetValue        int
	listSize                      int // maximum elements of a listpack list; -1 to -5 limit its size instead, to 4 to 64 KiB
	streamEntries, streamBytes    int // limits of one stream block: number of entries, and bytes
	sparseBytes                   int // maximum bytes of a HyperLogLog in the sparse form
}

// encodingSettings lists the encoding limits: each setting's name, its default in Redis, and its field in
// encodingLimits.
var encodingSettings = []struct {
	name         string
	defaultValue int
	limit        func(*encodingLimits) *int
}{
	{"hash-max-listpack-entries", 512, func(l *encodingLimits) *int { return &l.hashEntries }},
	{"hash-max-listpack-value", 64, func(l *encodingLimits) *int { return &l.hashValue }},
	{"hll-sparse-max-bytes", 3000, func(l *encodingLimits) *int { return &l.sparseBytes }},
	{"list-max-listpack-size", -2, func(l *encodingLimits) *int { return &l.listSize }},
	{"set-max-intset-entries", 512, func(l *encodingLimits) *int { return &l.setInts }},
	{"set-max-listpack-entries", 128, func(l *encodingLimits) *int { return &l.setEntries }},
	{"set-max-listpack-value", 64, func(l *encodingLimits) *int { return &l.setValue }},
	{"stream-node-max-bytes", 4096, func(l *encodingLimits) *int { return &l.streamBytes }},
	{"stream-node-max-entries", 100, func(l *encodingLimits) *int { return &l.streamEntries }},
	{"zset-max-listpack-entries", 128, func(l *encodingLimits) *int { return &l.zsetEntries }},
	{"zset-max-listpack-value", 64, func(l *encodingLimits) *int { return &l.zsetValue }},
}

// EncodingSetting returns the default value of an encoding limit such as hash-max-listpack-entries. ok is false if name
// is not such a setting.
func EncodingSetting(name string) (defaultValue string, ok bool) {
	for _, s := range encodingSettings {
		if s.name == name {
			return strconv.Itoa(s.defaultValue), true
		}
	}
	return "", false
}

// maxStreamBlockBytes caps the setting stream-node-max-bytes, because finding an entry scans its block from the
// beginning.
const maxStreamBlockBytes = 64 << 10

func (s settings) encodingLimits() (l encodingLimits) {
	for _, e := range encodingSettings {
		limit := e.limit(&l)
		*limit = e.defaultValue
		if i, found := s.find(e.name); found {
			if n, err := strconv.Atoi(s[i].value); err == nil {
				*limit = n
			}
		}
	}
	if l.streamBytes == 0 || l.streamBytes > maxStreamBlockBytes {
		l.streamBytes = maxStreamBlockBytes
	}
	if l.streamEntries == 0 {
		l.streamEntries = math.MaxInt
	}
	return l
}

// trimLimit returns how many entries XADD and XTRIM delete at most with "~", unless there is a LIMIT.
func (l *encodingLimits) trimLimit() int64 {
	const usual, most = 10000, 1000000
	if l.streamEntries == math.MaxInt {
		return usual
	}
	return 100 * int64(min(l.streamEntries, most/100))
}

func (h *hash) encoding(l *encodingLimits) string {
	switch {
	case h.len() > l.hashEntries || h.hasLonger(l.hashValue):
		return "hashtable"
	case h.deadlines != nil:
		return "listpackex" // Redis 7.4's encoding of a small hash with field deadlines
	}
	return "listpack"
}

func (h *hash) hasLonger(bytes int) bool {
	for f := range h.all() {
		if len(f.name) > bytes || len(f.value) > bytes {
			return true
		}
	}
	return false
}

func (s *set) encoding(l *encodingLimits) string {
	switch {
	case s.notInts == 0 && s.n <= l.setInts:
		return "intset"
	case s.notInts == 0: // Redis converts an intset that is too large straight to a hashtable
	case s.n <= l.setEntries && !s.hasLonger(l.setValue):
		return "listpack" // Redis has this encoding for sets from 7.2 on
	}
	return "hashtable"
}

func (s *set) hasLonger(bytes int) (longer bool) {
	s.each(func(m []byte) bool {
		longer = len(m) > bytes
		return !longer
	})
	return longer
}

func (z *zset) encoding(l *encodingLimits) string {
	if z.len() > l.zsetEntries {
		return "skiplist"
	}
	for e := range z.all() {
		if len(e.member) > l.zsetValue {
			return "skiplist"
		}
	}
	return "listpack"
}

func (l *list) encoding(limits *encodingLimits) string {
	const safeBytes = 8 << 10 // byte limit of a listpack when the setting limits the number of elements
	elements, bytes := max(1, limits.listSize), safeBytes
	if limits.listSize < 0 {
		elements, bytes = math.MaxInt, 2<<10<<min(-limits.listSize, 5)
	}
	if l.n > elements || l.bytes/3 > bytes || l.listpackBytes() > bytes {
		return "quicklist"
	}
	return "listpack" // Redis has this encoding for lists from 7.2 on
}

// listpackBytes returns the size that the list would have if it were encoded as one listpack.
func (l *list) listpackBytes() int {
	const frame = 6 + 1
	size, buf := frame, []byte(nil)
	l.forward(0, func(_ int, element []byte) bool {
		buf = rdbenc.AppendListpack(buf[:0], element)
		size += len(buf)
		return true
	})
	return size
}

func (s *stream) encoding(*encodingLimits) string { return "stream" }

func (s *str) encoding(*encodingLimits) string  { return stringEncoding(s.b) }
func (s short) encoding(*encodingLimits) string { return stringEncoding(s.shortBytes()) }

// stringEncoding returns what OBJECT ENCODING reports for a string. The result depends only on the content, whereas
// Redis also reports "raw" for a short string after APPEND.
func stringEncoding(b []byte) string {
	switch {
	case len(b) <= 20 && isInt(b):
		return "int"
	case len(b) <= 44:
		return "embstr"
	}
	return "raw"
}
