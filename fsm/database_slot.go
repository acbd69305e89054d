package fsm

// slot is a key's entry in a bucket. Fields that are often read or changed live here rather than in the object, so that
// they are adjacent in memory for neighbouring keys, and so that changing them does not copy an object that a snapshot
// holds.
type slot struct {
	hash     uint64
	object   *object // nil in an empty slot, which stands for a missing key
	deadline Millis  // when the key expires; 0 means never
	used     uint32  // time of the last access, in seconds of the steady clock (see state.steady); 0 if unknown
	uses     uint8   // access frequency, on the scale of Redis's LFU counter
	shared   bool    // a snapshot may hold the object, so the object must be copied before it is changed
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

// expiry returns when the key expires: at its own deadline, or, for a hash, when its last field expires if that is
// earlier. 0 means never.
func (s *slot) expiry() Millis {
	if t := fieldDeadlinesOf(s.object); t != nil && t.latest != 0 && (s.deadline == 0 || t.latest < s.deadline) {
		return t.latest
	}
	return s.deadline
}

// timedHash is an element of database.timedHashes: a Redis hash whose fields have deadlines. The heap is ordered by
// each hash's earliest field deadline.
type timedHash struct {
	hash   uint64 // the hash code of the key: see hashOf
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
