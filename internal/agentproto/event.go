package agentproto

import (
	"slices"

	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// EventKind is the first byte of an Event.
type EventKind byte

// These are the kinds of an Event. An agent of protocol 1 knows only EventMessage and EventPositions, so a node
// disconnects it instead of sending another kind.
const (
	EventMessage   EventKind = iota + 1 // a message for the clients of one subscription
	EventPositions                      // confirms one LISTEN
	EventLoss                           // messages of one subscription were dropped, as at the output buffer limit
	EventRefusal                        // the node does not serve a subscription, and sends no more messages for it
)

// Event is what a node pushes after LISTEN. Its kind decides which fields follow, shown in the notation of the package
// comment:
//
//	EventMessage    position, subscription kind, name s, payload s, [authors s]
//	EventPositions  {position}
//	EventLoss       as EventMessage, with an empty payload
//	EventRefusal    subscription kind, name s, payload s
type Event struct {
	Kind EventKind
	At   status.Position // identifies the message; its Source is "" for changes of keys, which are never replayed
	To   Subscription

	// Payload is the RESP push that the subscribed clients get, or the payload of KeyChanges for a subscription ToChanges. In an
	// EventRefusal it is the error reply.
	Payload []byte

	// Authors encodes which requests have changed the keys (see KeyChanges.Encode), or is nil if that is unknown.
	// Agents of release 0.2.0 ignore it.
	Authors []byte

	// Positions has the number of the last message of each source (publisher) that has published since the previous
	// EventPositions on this connection.
	Positions []status.Position
}

// Encode returns the string that the node pushes.
func (m Event) Encode() []byte {
	e := wire.Encoder{Buf: []byte{byte(m.Kind)}}
	switch m.Kind {
	case EventPositions:
		encodePositions(&e, m.Positions)
		return e.Buf
	case EventMessage, EventLoss:
		encodePosition(&e, m.At)
	}
	m.To.encode(&e)
	e.Bytes(m.Payload)
	if m.Authors != nil {
		e.Bytes(m.Authors)
	}
	return e.Buf
}

// DecodeEvent decodes a string that a node has pushed after LISTEN. An unknown kind is malformed.
func DecodeEvent(pushed []byte) (Event, error) {
	d := wire.Decoder{Buf: pushed}
	m := Event{Kind: EventKind(d.Byte())}
	switch m.Kind {
	case EventMessage, EventLoss:
		m.At, m.To, m.Payload = decodePosition(&d), decodeSubscription(&d), d.Bytes()
		if m.To.Kind == ToChanges && d.Left() > 0 {
			m.Authors = d.Bytes()
		}
	case EventPositions:
		m.Positions = decodePositions(&d)
	case EventRefusal:
		m.To, m.Payload = decodeSubscription(&d), d.Bytes()
	default:
		d.Fail()
	}
	return m, d.Err
}

// Body returns what an agent delivers for an EventMessage: Authors, if there are any, followed by Payload. See
// DecodeKeyChanges.
func (m Event) Body() []byte {
	if m.Authors == nil {
		return m.Payload
	}
	return slices.Concat(m.Authors, m.Payload)
}
