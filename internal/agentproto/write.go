package agentproto

import (
	"encoding/binary"

	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/overlap"
)

// Write is the message of WRITE: one batch from an agent's outbox.
type Write struct {
	Secret  []byte      // the secret under which the agent has registered
	Again   bool        // some of the requests were sent before, perhaps to another node
	Section fsm.Section // the requests with their ids, as the outbox has encoded them
}

// Encode returns the message of WRITE, which shares no memory with m.
func (m Write) Encode() []byte {
	const numbers = 5 // varints in the message: two lengths, and the incarnation, low-water mark and request count
	e := wire.Encoder{Buf: make([]byte, 0, len(m.Secret)+1+len(m.Section.Requests)+numbers*binary.MaxVarintLen64)}
	e.Bytes(m.Secret)
	fsm.AppendAgentGroup(&e, m.Again, m.Section)
	return e.Buf
}

// WriteMemory estimates how many bytes a node needs to decode and run the message of WRITE. It decodes no request.
func WriteMemory(message []byte) int {
	d := wire.Decoder{Buf: message}
	d.Bytes()
	return fsm.MemoryOfAgentGroup(d)
}

// DecodeWrite decodes the message of WRITE with its requests, of which there must be at least one. It leaves group.Agent empty.
func DecodeWrite(message []byte) (secret []byte, group fsm.AgentGroup, err error) {
	d := wire.Decoder{Buf: message}
	secret, group = d.Bytes(), fsm.ReadAgentGroup(&d)
	if len(group.Requests) == 0 {
		d.Fail()
	}
	return secret, group, d.Err
}

// WriteAnswer is the answer to WRITE.
type WriteAnswer struct {
	Replies  []fsm.Reply  // replies to the first requests of the batch; the later requests have not run
	Outcomes fsm.Fates    // one for each reply; nil before protocol 3, when fsm.Fate.Or derives them from the replies
	Plan     overlap.Plan // the node's current Welcome.Plan, which changes with the load
	HasPlan  bool         // the answer includes Plan; if not, the agent keeps the plan that it has
}

// Encode returns the answer to WRITE.
func (m WriteAnswer) Encode() []byte {
	var e wire.Encoder
	fsm.AppendReplies(&e, m.Replies)
	fsm.AppendFates(&e, m.Outcomes)
	if m.HasPlan {
		m.Plan.Encode(&e)
	}
	return e.Buf
}

// DecodeWriteAnswer decodes the answer to WRITE. After an error, the replies before the malformed field are valid, and
// the later replies are empty.
func DecodeWriteAnswer(answer []byte) (WriteAnswer, error) {
	d := wire.Decoder{Buf: answer}
	m := WriteAnswer{Replies: fsm.ReadReplies(&d), Outcomes: fsm.ReadFates(&d)}
	if d.Left() > 0 {
		m.Plan, m.HasPlan = overlap.DecodePlan(&d), true
	}
	return m, d.Err
}
