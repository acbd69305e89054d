package leadership

import (
	"context"
	"slices"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/pace"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/standing"
)

// Which voter should lead next? There are two cases:
//
//   - An election is needed, because the leader is gone or has stalled. A voter refuses
//     its vote to a node whose log is behind its own. So the node with the best log has to stand:
//     see standing.LogState.BetterThan.
//   - The leader hands over. Raft waits until the next leader has the whole log, so other criteria
//     come first: see successor.

// successorTimeout bounds the wait for further answers once a voter that is fit has answered.
const successorTimeout = 100 * time.Millisecond

// successor returns which of these voters should take over from this node, or "" if none can. The
// criteria are, in this order:
//
//   - It is fit to lead.
//   - It would not hand over again.
//   - It has the longest log.
func (t *Transfer) successor(ids []string) string {
	ctx, cancel := context.WithTimeout(t.Ctx, t.ElectionTimeout)
	defer cancel()
	var best standing.LogState
	var bestID string
	var bestStays bool
	for l, answer := range bus.CallAll(ctx, t.Peers.Links(ids), rpc.LogState, nil) {
		id := l.Peer.NodeID
		stays := t.wouldStay(id)
		state, err := standing.Decode(answer)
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

// wouldStay reports whether a voter's clock is right, and it does not limp.
func (t *Transfer) wouldStay(id string) bool {
	return t.Clocks.IsRight(id) && !t.Trials.IsLimping(pace.Subject{Node: id})
}

// lastingSuccessor is successor, except that one extra node avoids another, which may be stopping too.
func (t *Transfer) lastingSuccessor(voters []string) string {
	if t.Scale.IsExtra(t.NodeID) {
		if id := t.successor(slices.DeleteFunc(slices.Clone(voters), t.Scale.IsExtra)); id != "" {
			return id
		}
	}
	return t.successor(voters)
}
