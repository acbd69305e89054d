package fsm

// slot is a key in the keyspace. What is looked at or changes often is here, and not in the object: so that it is
// next to that of other keys in memory, and a snapshot need not copy the object because of it.
type slot struct {
	hash     uint64
	object   *object // nil if there is no key
	deadline Millis  // 0 means never
	used     uint32  // when the key was last used, in Unix seconds
	uses     uint8   // how often, on the scale of Redis's LFU counter
	shared   bool    // a snapshot may hold the object: it must be copied before it changes
}

func (s *slot) missing() bool { return s.object == nil }

func (s *slot) key() string      { return s.object.key() }
func (s *slot) keyBytes() []byte { return s.object.keyBytes() }
func (s *slot) value() value     { return s.object.value() }

// fieldDeadlinesOf returns the deadlines of a hash's fields, or nil if there are none.
func fieldDeadlinesOf(o *object) *fieldDeadlines {
	if o.isBoxed {
		if h, ok := o.box().value.(*hash); ok {
			return h.deadlines
		}
	}
	return nil
}

// expiry returns when the key expires: at its deadline, or together with the last field of a hash. 0 means
// never.
func (s *slot) expiry() Millis {
	if t := fieldDeadlinesOf(s.object); t != nil && t.latest != 0 && (s.deadline == 0 || t.latest < s.deadline) {
		return t.latest
	}
	return s.deadline
}

// timedHash is a hash whose fields have deadlines. It is ordered by the earliest of them.
type timedHash struct {
	hash   uint64 // of the key
	object *object
}

func (a timedHash) Before(b timedHash) bool {
	at, bt := fieldDeadlinesOf(a.object).earliest, fieldDeadlinesOf(b.object).earliest
	switch {
	case at != bt:
		return at < bt
	case a.hash != b.hash:
		return a.hash < b.hash
	}
	return a.object.key() < b.object.key()
}

func (a timedHash) HeapIndex() *int32 { return &fieldDeadlinesOf(a.object).heapPos }
