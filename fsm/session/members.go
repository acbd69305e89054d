package session

import (
	"iter"

	"holdfast/fsm/wire"
)

// Members lists which user had which session in an Index at one moment. The zero value is empty.
type Members struct{ set setData[member] }

// Members returns the sessions that have a user. It copies nothing, so the result is valid only while the index does not
// change.
func (x *Index) Members() Members { return Members{x.members} }

// Len returns the number of sessions.
func (m *Members) Len() int { return m.set.len }

// Bytes returns the memory that the list takes, which is the same on every node.
func (m *Members) Bytes() int { return m.set.len * memberBytes }

// Of iterates over a user's sessions. It compares only 54 bits of the user's hash.
func (m *Members) Of(user User) iter.Seq[Position] {
	return func(yield func(Position) bool) {
		for one := range asSet(&m.set).from(member{user: user[0] &^ groupMask}) {
			if (one.user^user[0])&^groupMask != 0 || !yield(one.position()) {
				return
			}
		}
	}
}

// WithHandle iterates over the sessions with a handle, for which it visits all sessions.
func (m *Members) WithHandle(h Handle) iter.Seq[Position] {
	return func(yield func(Position) bool) {
		for _, c := range m.set.chunks {
			for _, one := range c.items {
				if one.handle == h && !yield(one.position()) {
					return
				}
			}
		}
	}
}

func (m member) position() Position { return Position{Group(m.user & groupMask), m.handle} }

// Encode writes the list in pieces of the form { user | handle }, which are valid only during the call of write.
func (m *Members) Encode(write func(piece []byte)) {
	e := encoder{write: write}
	for one := range asSet(&m.set).from(member{}) {
		e.hashes(one.user, uint64(one.handle))
		e.flush(pieceBytes)
	}
	e.flush(0)
}

// Decode adds the sessions in a piece that Encode has written.
func (m *Members) Decode(piece []byte) error {
	d := decoder{wire.Decoder{Buf: piece}}
	for d.Left() > 0 && d.Err == nil {
		asSet(&m.set).put(member{d.hash(), Handle(d.hash())})
	}
	return d.Err
}
