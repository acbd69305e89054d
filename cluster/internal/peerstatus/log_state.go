package peerstatus

import (
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/loghistory"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// LogState says how far a node's log and state machine have come, and whether the node can lead.
type LogState struct {
	Term, LastTerm, LastIndex, Applied uint64

	Campaigning bool // the node is a candidate or the leader in Term
	Unfit       bool // the node should not lead: see Tracker.Unfit

	committed loghistory.Position // last log position that the node knows to be committed; zero from a release before cluster version 4
}

// Before reports whether a voter with the log t would refuse its vote to a node with the log s
// (Raft, section 5.4.1).
func (s LogState) Before(t LogState) bool {
	if s.LastTerm != t.LastTerm {
		return s.LastTerm < t.LastTerm
	}
	return s.LastIndex < t.LastIndex
}

// BetterThan reports whether the node with state s is a better candidate for an election than the node with state t. A
// fit node beats an unfit one; next the more up-to-date log wins, and then the clearly smaller backlog of unapplied
// entries. On a tie, it returns the value of its parameter named first.
func (s LogState) BetterThan(t LogState, first bool) bool {
	if s.Unfit != t.Unfit {
		return t.Unfit
	}
	if s.Before(t) || t.Before(s) {
		return t.Before(s)
	}
	if a, b := s.backlog(), t.backlog(); a != b {
		return a < b // a leader with unapplied entries keeps all clients waiting
	}
	return first
}

// backlog returns how many entries of its log a node has yet to apply, in coarse steps: up to replica.BehindEntries
// count as 0.
func (s LogState) backlog() uint64 {
	return (s.LastIndex - min(s.Applied, s.LastIndex)) / (replica.BehindEntries + 1)
}

// Ask asks the node at the other end of a link for the state of its log.
func Ask(l *bus.Link, timeout time.Duration) (LogState, error) {
	answer, err := l.Call(rpc.LogState, nil, timeout)
	if err != nil {
		return LogState{}, err
	}
	return Decode(answer)
}

// Response returns an RPC responder that calls get and answers with the encoded LogState.
func Response(get func() (LogState, error)) bus.RespondFunc {
	return func() ([]byte, error) {
		s, err := get()
		return s.Encode(), err
	}
}

// Encode returns the wire form of the state, in which it answers rpc.LogState and similar RPCs.
func (s LogState) Encode() []byte {
	var e wire.Encoder
	e.Uint(s.Term)
	e.Uint(s.LastTerm)
	e.Uint(s.LastIndex)
	e.Uint(s.Applied)
	e.Bool(s.Campaigning)
	e.Bool(s.Unfit)
	s.committed.Encode(&e)
	return e.Buf
}

// Decode parses the result of LogState.Encode, also in the shorter form of earlier releases.
func Decode(b []byte) (LogState, error) {
	d := wire.Decoder{Buf: b}
	s := readLogState(&d)
	return s, d.Err
}

func readLogState(d *wire.Decoder) LogState {
	s := LogState{Term: d.Uint(), LastTerm: d.Uint(), LastIndex: d.Uint(), Applied: d.Uint(), Campaigning: d.Bool(), Unfit: d.Bool()}
	if d.Left() > 0 {
		s.committed = loghistory.DecodePosition(d)
	}
	return s
}
