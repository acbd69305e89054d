package broadcast

import (
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// round is the publications that a node has sent in one RPC. It is also the unit in which nodes retain and fetch them.
// Its payload is:
//
//	{after: position} | first: position | (at: position | body s)...
//
// The part from first on is the payload of ForwardedBroadcasts, and the part behind first that of NumberedBroadcasts.
type round struct {
	retainedRound
	source   string
	after    []status.Position // the publications of other nodes that must precede the round
	messages []message
}

// encodedRound is the payload of a round, with the offsets at which the payloads for earlier releases begin.
type encodedRound struct {
	payload             []byte
	forwarded, numbered int
}

func encodeRound(after []status.Position, all []*message) (r encodedRound) {
	const positionBytes = 48 // room for a position and a length
	size := positionBytes * (len(after) + 1)
	for _, m := range all {
		size += positionBytes + len(m.body)
	}
	e := wire.Encoder{Buf: make([]byte, 0, size)}
	e.Uint(uint64(len(after)))
	for _, at := range after {
		encodePosition(&e, at)
	}
	r.forwarded = len(e.Buf)
	encodePosition(&e, all[0].via)
	r.numbered = len(e.Buf)
	for _, m := range all {
		encodePosition(&e, m.at)
		e.Bytes(m.body)
	}
	r.payload = e.Buf
	return r
}

// sender returns a sender that gives each node the kind of RPC that it knows.
func (r encodedRound) sender(all []*message) sender {
	return func(l *bus.Link, then func([]byte, error)) {
		switch supports := l.Peer.Supports(); {
		case supports >= fsm.VersionPublications:
			l.Send(rpc.Publications, r.payload, then)
		case supports >= fsm.VersionFleets:
			l.Send(rpc.ForwardedBroadcasts, r.payload[r.forwarded:], then)
		case supports >= fsm.VersionFullBus:
			l.Send(rpc.NumberedBroadcasts, r.payload[r.numbered:], then)
		default:
			sendSingly(l, all, then)
		}
	}
}

// decodeRound decodes a round that was first heard of at the given time. The round keeps the payload.
func decodeRound(payload []byte, heard time.Time) (*round, error) {
	d, r := wire.Decoder{Buf: payload}, &round{}
	for range d.Count() {
		r.after = append(r.after, decodePosition(&d))
	}
	via := decodePosition(&d)
	r.source, r.retainedRound = via.Source, retainedRound{first: via.Number, payload: payload, heard: heard}
	for ; d.Left() > 0 && d.Err == nil; via.Number++ {
		r.messages = append(r.messages, message{at: decodePosition(&d), via: via, body: d.Bytes()})
		r.last = via.Number
	}
	if r.first == 0 || r.last < r.first {
		d.Fail()
	}
	return r, d.Err
}

func encodePosition(e *wire.Encoder, at status.Position) {
	e.String(at.Source)
	e.Uint(at.Number)
}

func decodePosition(d *wire.Decoder) status.Position {
	return status.Position{Source: d.String(), Number: d.Uint()}
}
