package agentproto

import (
	"time"

	"holdfast/fsm/wire"
)

// Keepalive is the message of PULSE, the first request on a connection. It also tells the node that the agent speaks protocol 2 or later.
type Keepalive struct {
	Interval time.Duration // time between two keepalives while a request runs, at most an hour; 0 asks for none
}

// Encode returns the message, with the interval in whole milliseconds.
func (m Keepalive) Encode() []byte { return Number(m.Interval.Milliseconds()).Encode() }

// DecodeKeepalive decodes the message of PULSE.
func DecodeKeepalive(message []byte) (Keepalive, error) {
	interval, err := decodeDuration(message, time.Millisecond)
	return Keepalive{interval}, err
}

// Ping is the message of PING, with which an agent measures its round trip to a node.
type Ping struct {
	Distance time.Duration // the agent's round-trip time to this node, at most an hour; 0 unless the agent uses the node
}

// Encode returns the message, with the distance in whole microseconds.
func (m Ping) Encode() []byte { return Number(m.Distance.Microseconds()).Encode() }

// DecodePing decodes the message of PING.
func DecodePing(message []byte) (Ping, error) {
	distance, err := decodeDuration(message, time.Microsecond)
	return Ping{distance}, err
}

// decodeDuration decodes a message that holds a duration as a multiple of unit. More than an hour is malformed.
func decodeDuration(message []byte, unit time.Duration) (time.Duration, error) {
	d := wire.Decoder{Buf: message}
	units := d.Uint()
	if units > uint64(time.Hour/unit) {
		d.Fail()
	}
	return time.Duration(units) * unit, d.Err
}

// Probe is the message of TRIAL, with which an agent times the path through a node to the leader and back.
type Probe struct {
	OnlyNode bool   // the agent has no working path through another node
	Padding  []byte // echoed by the node; if it is not empty, the node pads its own probe of the leader too
}

// Encode returns the message of TRIAL.
func (m Probe) Encode() []byte {
	var e wire.Encoder
	e.Bool(m.OnlyNode)
	e.Bytes(m.Padding)
	return e.Buf
}

// DecodeProbe decodes the message of TRIAL.
func DecodeProbe(message []byte) (Probe, error) {
	d := wire.Decoder{Buf: message}
	m := Probe{OnlyNode: d.Bool(), Padding: d.Bytes()}
	return m, d.Err
}
