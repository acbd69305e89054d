package fsm

// RequestID identifies a request across the whole cluster. The zero value stands for no request.
type RequestID struct {
	Incarnation uint64 // incarnation of the node or agent that sent the request
	Seq         uint64 // the request's sequence number within that incarnation
}

// Authors holds, for each element of a list of changed keys, the id of the request that changed the key.
type Authors []RequestID

// At returns the id of the request that made change i, or the zero RequestID if the list is too short.
func (a Authors) At(i int) RequestID {
	if i >= len(a) {
		return RequestID{}
	}
	return a[i]
}

// Authors returns the request that changed each key of Changes. The id is zero for changes made by expiry, eviction,
// the ending of sessions and the serving of blocked clients. The list is valid until the next Apply.
func (m *Machine) Authors() Authors { return m.authors }

// signalModifiedByStore is signalModified for a change that the store makes on its own, such as an expiry. It
// attributes the change to no request: the current request's client may not know of the change, so CLIENT TRACKING's
// option NOLOOP must not suppress the invalidation.
func (m *Machine) signalModifiedByStore(db int, key []byte) {
	first := len(m.authors)
	m.changesByStore = true
	m.signalModified(db, key)
	m.changesByStore = false
	clear(m.authors[first:])
}
