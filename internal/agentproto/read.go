package agentproto

import (
	"encoding/binary"
	"math"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Read is the message of AGENT READ: commands that only read, and that all see the same state.
type Read struct {
	Local bool          // read the node's own copy, which may be stale, as after READONLY
	Scope fsm.ReadScope // whether the calls form a transaction, or else the size limit of their replies
	Calls []fsm.Call    // at least one command; NoTouch flags are sent only if any is set, and older nodes ignore them
}

// Encode returns the message of AGENT READ.
func (m Read) Encode() []byte {
	e := wire.Encoder{Buf: ReadPart(m.Calls)}
	fsm.AppendNoTouch(&e, m.Calls)
	return m.EncodeParts(len(m.Calls), e.Buf)
}

// ReadPart encodes one client's calls without their count and their NoTouch flags, so that the parts of several clients can be
// concatenated for Read.EncodeParts.
func ReadPart(calls []fsm.Call) []byte {
	list := EncodeCalls(calls)
	_, countBytes := binary.Uvarint(list)
	return list[countBytes:]
}

// EncodeParts returns the message of AGENT READ for count calls that ReadPart has encoded. It ignores m.Calls.
func (m Read) EncodeParts(count int, parts []byte) []byte {
	e := wire.Encoder{Buf: make([]byte, 0, 32+len(parts))}
	e.Bool(m.Local)
	e.Uint(uint64(m.Scope.Limit()))
	e.Uint(uint64(count))
	return append(e.Buf, parts...)
}

// PeekRead returns Read.Local of a message of AGENT READ, and an estimate of the bytes that a node needs to decode and
// run its calls.
func PeekRead(message []byte) (local bool, memory int) {
	d := wire.Decoder{Buf: message}
	local = d.Bool()
	d.Uint()
	return local, fsm.MemoryOfCalls(d)
}

// DecodeRead decodes the message of AGENT READ.
func DecodeRead(message []byte) (Read, error) {
	d := wire.Decoder{Buf: message}
	m := Read{Local: d.Bool(), Scope: fsm.ScopeOf(int(min(d.Uint(), math.MaxInt))), Calls: fsm.ReadCalls(&d)}
	fsm.ReadNoTouch(&d, m.Calls)
	if len(m.Calls) == 0 {
		d.Fail()
	}
	return m, d.Err
}

// ReadAnswer is the answer to AGENT READ.
type ReadAnswer struct {
	Replies  []fsm.Reply // replies to the first calls, at least one; to all calls of a transaction
	Outcomes fsm.Fates   // one for each reply; nil from a node before protocol 3
	Index    uint64      // log index of the state that the calls have seen; 0 if unknown
	HasIndex bool        // the answer includes Index; false from an older node, or if the node has refused every call
}

// Encode returns the answer to AGENT READ.
func (m ReadAnswer) Encode() []byte {
	var e wire.Encoder
	fsm.AppendReplies(&e, m.Replies)
	fsm.AppendFates(&e, m.Outcomes)
	if m.HasIndex {
		e.Uint(m.Index)
	}
	return e.Buf
}

// DecodeReadAnswer decodes the answer to AGENT READ. Only malformed or missing replies are an error. If an optional
// field is malformed, it and all later fields are zero.
func DecodeReadAnswer(answer []byte) (m ReadAnswer, err error) {
	d := wire.Decoder{Buf: answer}
	m.Replies, err = decodeReplies(&d, 1)
	m.Outcomes = fsm.ReadFates(&d)
	if d.Left() > 0 {
		m.Index, m.HasIndex = d.Uint(), true
	}
	return m, err
}
