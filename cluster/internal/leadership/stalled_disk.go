package leadership

import (
	"context"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// handOverForStalledDisk has another voter campaign while a write to this leader's log is stalled. The other voters may
// then receive no entries to write, so they are asked for a test write, which shows whether their disks are any better.
func (m *monitor) handOverForStalledDisk(r consensus.Raft, voters []*bus.Link, need int) error {
	write, _ := m.Dir.Health.Stalled()
	successor := m.bestCandidate(voters, need)
	still, stalledFor := m.Dir.Health.Stalled()
	isOver := write == 0 || still != write
	if successor == nil || isOver || r.State() != raft.Leader || r.CurrentTerm() != m.rounds.term {
		return nil
	}
	m.Timeline.HandingOver(diskStalled, stalledFor, successor)
	_, err := successor.Call(rpc.Campaign, consensus.Leadership{Leader: m.NodeID, Term: m.rounds.term}.Encode(), m.ElectionTimeout)
	return err
}

// bestCandidate asks the voters behind links for a test write to their disks. Among those that complete it, are in this
// leader's term and are fit to lead, it returns the link to the one with the most up-to-date log. It returns nil unless
// those voters form a majority without this node, whose Raft may be unable to vote. need is the number of other voters
// that form a majority with this node.
func (m *monitor) bestCandidate(links []*bus.Link, need int) (best *bus.Link) {
	ctx, cancel := context.WithTimeout(m.Ctx, m.ElectionTimeout)
	defer cancel()
	var bestState peerstatus.LogState
	fit := 0
	for l, answer := range bus.CallAll(ctx, links, rpc.LogAfterProbe, nil) {
		state, err := peerstatus.Decode(answer)
		if err != nil || state.Unfit || state.Term != m.rounds.term {
			continue
		}
		fit++
		if best == nil || state.BetterThan(bestState, false) {
			best, bestState = l, state
		}
	}
	if fit <= need {
		return nil
	}
	return best
}

func (m *monitor) handleLogAfterProbe(*wire.Decoder) bus.RespondFunc {
	return peerstatus.Response(func() (peerstatus.LogState, error) {
		if m.Group.Raft() == nil {
			return peerstatus.LogState{}, base.ErrNotLeader
		}
		if err := m.Dir.Storage.Probe(); err != nil {
			return peerstatus.LogState{}, err
		}
		return m.PeerStatus.Own()
	})
}
