package fsm

import (
	"math"
	"strconv"

	"holdfast/fsm/internal/rdbenc"
)

// Redis holds a small collection in a compact encoding, and a larger one in another. OBJECT ENCODING names it. The
// limits are settings. Here the encoding is only a name: it follows from the content and the present limits, as in a
// Redis that has just loaded the value. The forms that collections have in memory have limits of their own, which
// never change, so that a change of a setting costs nothing.
//
// Two limits do change values: those of the blocks of streams, and of sparse HyperLogLogs.
type encodingLimits struct {
	hashEntries, hashValue        int // fields; bytes of a name or a value
	setInts, setEntries, setValue int
	zsetEntries, zsetValue        int
	listSize                      int // elements; or negative for a number of bytes: see listpackBytes
	streamEntries, streamBytes    int // of a block
	sparseBytes                   int // of a HyperLogLog
}

// encodingSettings are the settings with the limits, the values that Redis begins with, and where the limits are.
var encodingSettings = []struct {
	name     string
	standard int
	limit    func(*encodingLimits) *int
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

// EncodingSetting returns the value that a setting about encodings has before any CONFIG SET. ok is false for other settings.
func EncodingSetting(name string) (standard string, ok bool) {
	for _, s := range encodingSettings {
		if s.name == name {
			return strconv.Itoa(s.standard), true
		}
	}
	return "", false
}

// maxStreamBlockBytes is the longest block of a stream that a setting can allow. To find an entry, its block is read
// from the beginning.
const maxStreamBlockBytes = 64 << 10

func (s settings) encodingLimits() (l encodingLimits) {
	for _, e := range encodingSettings {
		limit := e.limit(&l)
		*limit = e.standard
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
		return "listpackex" // of Redis 7.4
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
	case s.notInts == 0: // Redis makes no listpack of many integers
	case s.n <= l.setEntries && !s.hasLonger(l.setValue):
		return "listpack" // of Redis 7.2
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
	const safeBytes = 8 << 10 // with a limit for the elements
	elements, bytes := max(1, limits.listSize), safeBytes
	if limits.listSize < 0 {
		elements, bytes = math.MaxInt, 2<<10<<min(-limits.listSize, 5)
	}
	if l.n > elements || l.bytes/3 > bytes || l.listpackBytes() > bytes {
		return "quicklist"
	}
	return "listpack" // of Redis 7.2
}

// listpackBytes returns how long the list is as one listpack.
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

// stringEncoding depends only on the present bytes. Redis also answers "raw" after APPEND.
func stringEncoding(b []byte) string {
	switch {
	case len(b) <= 20 && isInt(b):
		return "int"
	case len(b) <= 44:
		return "embstr"
	}
	return "raw"
}
