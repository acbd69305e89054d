package peerstatus

import (
	"cmp"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/fsm/wire"
)

// Unfit returns why this node should not lead, or nil if it may. The reasons are a quarantine, a disk that is full,
// failing, stalled or gone, and a log that has forked from the leader's.
func (t *Tracker) Unfit() error {
	if t.Replica.Quarantined() {
		return base.ErrDiverged
	}
	return cmp.Or(t.Dir.Health.Unfit(), t.Forks.Forked())
}

// Own returns this node's LogState, whose LastIndex counts only entries that are on disk. It returns an error until
// Raft has started.
func (t *Tracker) Own() (LogState, error) {
	r := t.Group.Raft()
	if r == nil {
		return LogState{}, base.ErrNotLeader
	}
	s := LogState{Term: r.CurrentTerm(), LastIndex: min(r.LastIndex(), t.Dir.Storage.Durable()), Applied: t.Machine.Index(), Unfit: t.Unfit() != nil}
	s.Campaigning = r.State() == raft.Candidate || r.State() == raft.Leader
	_, s.committed = t.Dir.Storage.History()
	var l raft.Log
	if err := t.Dir.Storage.Log.GetLog(s.LastIndex, &l); err == nil {
		s.LastTerm = l.Term
	} else if snapshots, err := t.Dir.Storage.Snapshots.List(); err == nil && len(snapshots) > 0 && snapshots[0].Index == s.LastIndex {
		s.LastTerm = snapshots[0].Term
	}
	return s, nil
}

func (t *Tracker) handleLogState(*wire.Decoder) bus.RespondFunc {
	return func() ([]byte, error) {
		state, err := t.Own()
		unheard := t.Unheard()
		e := wire.Encoder{Buf: state.Encode()}
		e.Uint(uint64(len(unheard)))
		for _, id := range unheard {
			e.String(id)
		}
		t.Peers.OwnMemory().Encode(&e)
		return e.Buf, err
	}
}

func (t *Tracker) handleTerm(*wire.Decoder) bus.RespondFunc {
	return func() ([]byte, error) {
		r := t.Group.Raft()
		if r == nil {
			return nil, base.ErrNotLeader
		}
		var e wire.Encoder
		e.Uint(r.CurrentTerm())
		e.Uint(r.LastIndex())
		return e.Buf, nil
	}
}
