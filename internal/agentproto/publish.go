package agentproto

import "holdfast/fsm/wire"

// MaxPublications is the most publications that one AGENT PUBLISH message may hold.
const MaxPublications = 4096

// Publish is the message of AGENT PUBLISH. Its publications have consecutive numbers, by which the nodes drop those
// that an agent resends.
type Publish struct {
	Secret       []byte // random bytes whose hash identifies the publisher, as status.Position.Source
	First        uint64 // number of the first publication
	Count        int    // number of publications, at most MaxPublications
	Publications []byte // the publications, each encoded by Publication.Append
}

// Encode returns the message of AGENT PUBLISH.
func (m Publish) Encode() []byte {
	var e wire.Encoder
	e.Bytes(m.Secret)
	e.Uint(m.First)
	e.Uint(uint64(m.Count))
	return append(e.Buf, m.Publications...)
}

// DecodePublish decodes the message of AGENT PUBLISH, but leaves the publications to DecodePublication.
func DecodePublish(message []byte) (Publish, error) {
	d := wire.Decoder{Buf: message}
	m := Publish{Secret: d.Bytes(), First: d.Uint(), Count: d.Count()}
	if m.Count > MaxPublications {
		d.Fail()
	}
	m.Publications = message[d.At:]
	return m, d.Err
}

// Publication is one PUBLISH or SPUBLISH command of a client. It is encoded as Shard in one byte, followed by Channel
// and Payload as strings.
type Publication struct {
	Shard            bool // the command is SPUBLISH
	Channel, Payload []byte
}

// Append encodes the publication at the end of list, which becomes Publish.Publications.
func (p Publication) Append(list []byte) []byte {
	e := wire.Encoder{Buf: list}
	e.Bool(p.Shard)
	e.Bytes(p.Channel)
	e.Bytes(p.Payload)
	return e.Buf
}

// DecodePublication decodes the first publication of Publish.Publications, and returns the rest of that list.
func DecodePublication(list []byte) (p Publication, rest []byte, err error) {
	d := wire.Decoder{Buf: list}
	p = Publication{Shard: d.Bool(), Channel: d.Bytes(), Payload: d.Bytes()}
	return p, list[d.At:], d.Err
}
