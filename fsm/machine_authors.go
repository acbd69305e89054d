package fsm

// RequestID identifies a request in the whole cluster. The zero value is that of no request.
type RequestID struct {
	Incarnation uint64 // of the node or agent that received the request
	Seq         uint64 // the request's number there
}

// Authors has the request that made each of a list of changes, in the same order.
type Authors []RequestID

// At returns the author of a change, which is no request if the list is too short.
func (a Authors) At(i int) RequestID {
	if i >= len(a) {
		return RequestID{}
	}
	return a[i]
}

// Authors returns those of the keys of Changes. Expiry, eviction, the ending of sessions and the serving of blocked clients are the
// work of no request. The list is valid until the next Apply.
func (m *Machine) Authors() Authors { return m.authors }

// touchUnasked is touch for a change that the client of the present request may not know of, so that NOLOOP must not hide it.
func (m *Machine) touchUnasked(db int, key []byte) {
	first := len(m.authors)
	m.touch(db, key)
	clear(m.authors[first:])
}
