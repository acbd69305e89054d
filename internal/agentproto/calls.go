package agentproto

import (
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// EncodeCalls encodes a list of calls, without their NoTouch flags. The message of AGENT TOUCH is a concatenation of
// such lists, each with the pipeline of one client.
func EncodeCalls(calls []fsm.Call) []byte {
	e := wire.Encoder{Buf: make([]byte, 0, 64*len(calls))}
	fsm.AppendCalls(&e, calls)
	return e.Buf
}

// CallsMemory estimates how many bytes a node needs to decode and run the first list of calls in a message of AGENT
// TOUCH or AGENT CALL.
func CallsMemory(message []byte) int { return fsm.MemoryOfCalls(wire.Decoder{Buf: message}) }

// DecodeCalls decodes the first list of calls in a message of AGENT TOUCH, and returns the rest of the message. An
// empty list is malformed.
func DecodeCalls(message []byte) (calls []fsm.Call, rest []byte, err error) {
	d := wire.Decoder{Buf: message}
	calls = fsm.ReadCalls(&d)
	if len(calls) == 0 {
		d.Fail()
	}
	return calls, message[d.At:], d.Err
}

// Call is the message of AGENT CALL, which has a node run one command about itself or the cluster.
type Call struct {
	fsm.Call
	Client string // address of the client that has sent the command, or ""
}

// Encode returns the message of AGENT CALL.
func (m Call) Encode() []byte {
	e := wire.Encoder{Buf: EncodeCalls([]fsm.Call{m.Call})}
	if m.Client != "" {
		e.String(m.Client)
	}
	return e.Buf
}

// DecodeCall decodes the message of AGENT CALL, which is malformed unless it holds exactly one call.
func DecodeCall(message []byte) (Call, error) {
	calls, rest, err := DecodeCalls(message)
	if err != nil || len(calls) != 1 {
		return Call{}, wire.ErrMalformed
	}
	m, d := Call{Call: calls[0]}, wire.Decoder{Buf: rest}
	if d.Left() > 0 {
		m.Client = d.String()
	}
	return m, d.Err
}

// Replies is the answer to AGENT PUBLISH and to AGENT TOUCH. For the former it has one reply per publication. For the
// latter it has one encoded TouchAnswer per client pipeline, for a non-empty prefix of the pipelines.
type Replies []fsm.Reply

// Encode returns the answer to AGENT PUBLISH or AGENT TOUCH.
func (m Replies) Encode() []byte {
	var e wire.Encoder
	fsm.AppendReplies(&e, m)
	return e.Buf
}

// DecodeReplies decodes the answer to AGENT PUBLISH or AGENT TOUCH. The parameter least is the minimum number of
// replies in a well-formed answer.
func DecodeReplies(answer []byte, least int) (Replies, error) {
	return decodeReplies(&wire.Decoder{Buf: answer}, least)
}

func decodeReplies(d *wire.Decoder, least int) (Replies, error) {
	replies := fsm.ReadReplies(d)
	if d.Err != nil || len(replies) < least {
		return nil, wire.ErrMalformed
	}
	return replies, nil
}

// TouchAnswer is a node's answer to one client's pipeline in AGENT TOUCH. It is encoded as Logged, followed by the
// count of the replies and each reply as a string.
type TouchAnswer struct {
	Logged  int         // if Replies is empty, how many of the first commands have to go through the log
	Replies []fsm.Reply // replies to the first commands, which needed no log entry
}

// Encode returns one element of the Replies that answer AGENT TOUCH.
func (m TouchAnswer) Encode() []byte { return fsm.TouchAnswer(m.Logged, m.Replies) }

// DecodeTouchAnswer decodes one element of the Replies that answer AGENT TOUCH.
func DecodeTouchAnswer(element []byte) (m TouchAnswer, err error) {
	m.Logged, m.Replies, err = fsm.ReadTouchAnswer(element)
	return m, err
}
