package agentproto

import (
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Await is the message of AWAIT, which makes the node push an Unblocked on this connection whenever one of the agent's
// blocked clients is served.
type Await struct {
	Secret      []byte // the secret under which the agent has registered
	Incarnation uint64 // the agent's incarnation, as REGISTER has returned it
}

// Encode returns the message of AWAIT.
func (m Await) Encode() []byte {
	var e wire.Encoder
	e.Bytes(m.Secret)
	e.Uint(m.Incarnation)
	return e.Buf
}

// DecodeAwait decodes the message of AWAIT.
func DecodeAwait(message []byte) (Await, error) {
	d := wire.Decoder{Buf: message}
	m := Await{Secret: d.Bytes(), Incarnation: d.Uint()}
	return m, d.Err
}

// Unblocked is what a node pushes after AWAIT when a blocking command such as BLPOP has been served.
type Unblocked struct {
	Client uint64    // the number under which the agent's client is blocked
	Reply  fsm.Reply // the command's reply, or fsm.Dropped if the agent has to ask for it again
}

// Encode returns the string that the node pushes.
func (m Unblocked) Encode() []byte {
	var e wire.Encoder
	e.Uint(m.Client)
	e.Bytes(m.Reply)
	return e.Buf
}

// DecodeUnblocked decodes a string that a node has pushed after AWAIT.
func DecodeUnblocked(pushed []byte) (Unblocked, error) {
	d := wire.Decoder{Buf: pushed}
	m := Unblocked{Client: d.Uint(), Reply: d.Bytes()}
	return m, d.Err
}
