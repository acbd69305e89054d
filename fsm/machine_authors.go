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

// Authors returns those of the keys of Changes. Reaping, eviction and the serving of blocked clients are the work of no request.
// The list is valid until the next Apply.
func (m *Machine) Authors() Authors { return m.authors }

// attribute names the author of the changes since its last call.
func (m *Machine) attribute(to RequestID) {
	for len(m.authors) < len(m.changes) {
		m.authors = append(m.authors, to)
	}
}
