package leadership

import (
	"context"
	"slices"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
)

// The choice of the next leader depends on how leadership changes:
//
//   - In an election, because the leader is gone or has stalled, a voter refuses its vote to a node whose log is behind
//     its own. The node with the best log therefore has to campaign: see peerstatus.LogState.BetterThan.
//   - In a leadership transfer, Raft waits until the next leader has the whole log, so other criteria come first: see
//     Transfer.successor.

// successorTimeout bounds the wait for further voters' log states once one fit voter has answered.
const successorTimeout = 100 * time.Millisecond

// successor returns which of the given voters should take over from this leader, or "" if none answers and is fit to
// lead. Among the fit voters it prefers those that would not hand over again (see wouldStay), and then the best log.
func (t *Transfer) successor(ids []string) string {
	ctx, cancel := context.WithTimeout(t.Ctx, t.ElectionTimeout)
	defer cancel()
	var best peerstatus.LogState
	var bestID string
	var bestStays bool
	for l, answer := range bus.CallAll(ctx, t.Peers.Links(ids), rpc.LogState, nil) {
		id := l.Peer.NodeID
		stays := t.wouldStay(id)
		state, err := peerstatus.Decode(answer)
		switch {
		case err != nil || state.Unfit:
			continue
		case bestID == "":
			late := time.AfterFunc(successorTimeout, cancel)
			defer late.Stop()
		case stays != bestStays:
			if bestStays {
				continue
			}
		case !state.BetterThan(best, id < bestID):
			continue
		}
		best, bestID, bestStays = state, id, stays
	}
	return bestID
}

// wouldStay reports whether a voter would keep leadership if it got it: its clock is known to be correct, and it is not
// degraded.
func (t *Transfer) wouldStay(id string) bool {
	return t.Clocks.IsRight(id) && !t.Probes.IsDegraded(degradation.Subject{Node: id})
}

// lastingSuccessor chooses a successor like Transfer.successor. But if scaling down can remove this node
// (member.Scale.IsExtra), it prefers a voter that scaling down cannot remove, because the other removable nodes may be
// stopping too.
func (t *Transfer) lastingSuccessor(voters []string) string {
	if t.Scale.IsExtra(t.NodeID) {
		if id := t.successor(slices.DeleteFunc(slices.Clone(voters), t.Scale.IsExtra)); id != "" {
			return id
		}
	}
	return t.successor(voters)
}
