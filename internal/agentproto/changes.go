package agentproto

import (
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// KeyChanges is the content of an EventMessage for a subscription of kind ToChanges. It travels in two fields of the
// Event, shown in the notation of the package comment:
//
//	payload  all b, key s...
//	authors  authorsTag b, {incarnation, sequence number}
type KeyChanges struct {
	All     bool // every key may have changed
	Keys    []string
	Authors fsm.Authors // the request that changed each key, which CLIENT TRACKING NOLOOP needs; may be empty
}

// authorsTag is the first byte of the encoded KeyChanges.Authors. A payload begins with a boolean, 0 or 1, so the first
// byte of an Event.Body shows whether authors precede the payload.
const authorsTag = 2

// Encode returns Event.Payload and Event.Authors.
func (m KeyChanges) Encode() (payload, authors []byte) {
	var e wire.Encoder
	e.Bool(m.All)
	for _, key := range m.Keys {
		e.String(key)
	}
	if len(m.Authors) == 0 {
		return e.Buf, nil
	}
	by := wire.Encoder{Buf: []byte{authorsTag}}
	by.Uint(uint64(len(m.Authors)))
	for _, id := range m.Authors {
		by.Uint(id.Incarnation)
		by.Uint(id.Seq)
	}
	return e.Buf, by.Buf
}

// DecodeKeyChanges decodes an Event.Body. If the body is empty or malformed it sets All, because invalidating every key is always safe.
func DecodeKeyChanges(body []byte) (m KeyChanges) {
	d := wire.Decoder{Buf: body}
	if len(body) > 0 && body[0] == authorsTag {
		d.Byte()
		m.Authors = make(fsm.Authors, d.Count())
		for i := range m.Authors {
			m.Authors[i] = fsm.RequestID{Incarnation: d.Uint(), Seq: d.Uint()}
		}
	}
	m.All = len(body) == 0 || d.Bool()
	for d.Left() > 0 && d.Err == nil {
		m.Keys = append(m.Keys, d.String())
	}
	m.All = m.All || d.Err != nil
	return m
}
