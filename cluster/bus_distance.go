package cluster

import (
	"slices"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
)

// distance is the round trip of a link: the shortest of the last half minute, so that a busy node does not seem far away.
type distance struct {
	shortest atomic.Int64 // a time.Duration; 0 until there are enough samples

	// Only the goroutine that reads the link uses these.
	samples [30 * time.Second / clockInterval]time.Duration
	count   int
}

// fewestSamples keeps the slow answers of a node that has just started from counting alone.
const fewestSamples = 3

func (d *distance) add(roundTrip time.Duration) {
	d.samples[d.count%len(d.samples)] = roundTrip
	d.count++
	if d.count >= fewestSamples {
		d.shortest.Store(int64(slices.Min(d.samples[:min(d.count, len(d.samples))])))
	}
}

// updateDistance stores the round trip that this node's requests depend on: at the leader that to the nearest quorum, and elsewhere
// that to the leader. Without the links for it, the last value stays.
func (n *Node) updateDistance() {
	ids, need := n.otherVoters()
	if leader, _ := n.leader.current(); leader != n.identity.NodeID {
		ids, need = []string{leader}, 1
	}
	known := []int64{0} // this node
	for _, l := range n.peers.links(ids) {
		if shortest := l.distance.shortest.Load(); shortest > 0 {
			known = append(known, shortest)
		}
	}
	slices.Sort(known)
	if need < len(known) {
		n.distance.Store(known[need])
	}
}

// overlap returns how many entries, batches or read indexes this node may have in flight.
func (n *Node) overlap() int { return outbox.Overlap(time.Duration(n.distance.Load())) }

// entryOverlap is overlap for the leader's entries. A disk syncs one after the other, so more of them than fit into a round trip
// would only queue there, where one larger entry needs one fsync.
func (n *Node) entryOverlap() int {
	fsync := max(n.quorumWrite.Load(), 1)
	return int(min(int64(n.overlap()), 1+n.distance.Load()/fsync))
}

// updateQuorumWrite stores how long a write takes on the slowest disk of the fastest quorum, if that is known. need others make a
// majority with the leader.
func (n *Node) updateQuorumWrite(need int, reports []diskReport) {
	var known []time.Duration
	for _, report := range reports {
		if report.typicalWrite > 0 {
			known = append(known, report.typicalWrite)
		}
	}
	slices.Sort(known)
	if need > 0 && need <= len(known) {
		n.quorumWrite.Store(int64(max(known[need-1], n.logHealth.TypicalWrite())))
	}
}
