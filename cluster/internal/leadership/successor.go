package leadership

import (
	"context"
	"slices"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/standing"
)

// Which voter should lead next? There are two cases:
//
//   - An election is needed, because the leader is gone or its disk has stalled. A voter refuses
//     its vote to a node whose log is behind its own. So the node with the best log has to stand:
//     see standing.LogState.BetterThan.
//   - The leader hands over. Raft waits until the next leader has the whole log, so other criteria
//     come first: see successor.

// successorTimeout bounds the wait for the answers of the other voters.
const successorTimeout = 100 * time.Millisecond

// successor returns which of these voters should take over from this node, or "" if none can. The
// criteria are, in this order:
//
//   - It is fit to lead.
//   - Its clock is right. A leader whose clock is off would hand over again.
//   - It has the longest log.
func (t *Transfer) successor(ids []string) string {
	ctx, cancel := context.WithTimeout(t.Ctx, successorTimeout)
	defer cancel()
	var best standing.LogState
	var bestID string
	var bestClock bool
	for l, answer := range bus.CallAll(ctx, t.Peers.Links(ids), rpc.LogState, nil) {
		id := l.Peer.NodeID
		clock := t.Clocks.IsRight(id)
		state, err := standing.Decode(answer)
		switch {
		case err != nil || state.Unfit:
			continue
		case bestID == "":
		case clock != bestClock:
			if bestClock {
				continue
			}
		case !state.BetterThan(best, id < bestID):
			continue
		}
		best, bestID, bestClock = state, id, clock
	}
	return bestID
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
