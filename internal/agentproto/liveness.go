package agentproto

import (
	"math"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// Keepalive is the message of PULSE, the first request on a connection. It also tells the node that the agent speaks protocol 2 or later.
type Keepalive struct {
	Interval time.Duration  // time between two keepalives while a request runs, at most an hour; 0 asks for none
	Process  Process        // zero if the agent is of release 0.5.0 or earlier
	Client   string         // address of the client whose login or dump the connection is for, or ""
	Trouble  status.Trouble // why the agent is not ready, if it has no other way to say so; otherwise ""
}

// Process is what an agent says about itself, so that the nodes can name it to an operator.
type Process struct {
	Host    string // the name of the agent's host
	Port    uint16 // the agent's port for clients
	Release string // the agent's release of Holdfast
}

// Encode returns the message, with the interval in whole milliseconds.
func (m Keepalive) Encode() []byte {
	var e wire.Encoder
	e.Uint(uint64(m.Interval.Milliseconds()))
	if m.Process != (Process{}) || m.Client != "" || m.Trouble != "" {
		e.String(m.Process.Host)
		e.Uint(uint64(m.Process.Port))
		e.String(m.Process.Release)
	}
	if m.Client != "" || m.Trouble != "" {
		e.String(m.Client)
	}
	if m.Trouble != "" {
		e.String(string(m.Trouble))
	}
	return e.Buf
}

// DecodeKeepalive decodes the message of PULSE.
func DecodeKeepalive(message []byte) (Keepalive, error) {
	d := wire.Decoder{Buf: message}
	m := Keepalive{Interval: decodeDuration(&d, time.Millisecond)}
	if d.Left() > 0 {
		m.Process = Process{Host: d.String(), Port: uint16(decodeUpTo(&d, math.MaxUint16)), Release: d.String()}
	}
	if d.Left() > 0 {
		m.Client = d.String()
	}
	if d.Left() > 0 {
		m.Trouble = status.Trouble(d.String())
	}
	return m, d.Err
}

// Ping is the message of PING, with which an agent measures its round trip to a node.
type Ping struct {
	Distance time.Duration  // the agent's round-trip time to this node, at most an hour; 0 unless the agent uses the node
	Refused  uint32         // connections that the agent has refused since it reached max-clients; 0 if it has refused none lately
	Trouble  status.Trouble // why the agent is not ready; "" if it is
}

// Encode returns the message, with the distance in whole microseconds.
func (m Ping) Encode() []byte {
	var e wire.Encoder
	e.Uint(uint64(m.Distance.Microseconds()))
	if m.Refused > 0 || m.Trouble != "" {
		e.Uint(uint64(m.Refused))
	}
	if m.Trouble != "" {
		e.String(string(m.Trouble))
	}
	return e.Buf
}

// DecodePing decodes the message of PING.
func DecodePing(message []byte) (Ping, error) {
	d := wire.Decoder{Buf: message}
	m := Ping{Distance: decodeDuration(&d, time.Microsecond)}
	if d.Left() > 0 {
		m.Refused = uint32(decodeUpTo(&d, math.MaxUint32))
	}
	if d.Left() > 0 {
		m.Trouble = status.Trouble(d.String())
	}
	return m, d.Err
}

// decodeDuration reads a duration that is encoded as a multiple of unit. More than an hour is malformed.
func decodeDuration(d *wire.Decoder, unit time.Duration) time.Duration {
	return time.Duration(decodeUpTo(d, uint64(time.Hour/unit))) * unit
}

// decodeUpTo reads a number. One above limit is malformed.
func decodeUpTo(d *wire.Decoder, limit uint64) uint64 {
	n := d.Uint()
	if n > limit {
		d.Fail()
	}
	return n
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
