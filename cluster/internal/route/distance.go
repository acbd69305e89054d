package route

import (
	"slices"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/outbox"
)

// Distance is the round trip that this node's requests depend on. It decides how many of them overlap.
type Distance struct {
	DistanceDeps

	trip        atomic.Int64 // a time.Duration; 0 until it is known
	quorumWrite atomic.Int64 // a time.Duration; 0 until it is known
}

// DistanceDeps is what a Distance is given.
type DistanceDeps struct {
	*base.Env
	Peers  *bus.Peers
	Group  *consensus.Group
	Leader *Leader
}

// NewDistance returns a Distance.
func NewDistance(deps DistanceDeps) *Distance {
	return &Distance{DistanceDeps: deps}
}

// Update stores the round trip that this node's requests depend on: at the leader that to the nearest quorum, and elsewhere
// that to the leader. Without the links for it, the last value stays.
func (d *Distance) Update() {
	ids, need := d.Group.OtherVoters()
	if leader, _ := d.Leader.Current(); leader != d.NodeID {
		ids, need = []string{leader}, 1
	}
	known := []time.Duration{0} // this node
	for _, l := range d.Peers.Links(ids) {
		if shortest := l.ShortestRoundTrip(); shortest > 0 {
			known = append(known, shortest)
		}
	}
	slices.Sort(known)
	if need < len(known) {
		d.Set(known[need])
	}
}

// Overlap returns how many read indexes this node may ask for at a time. It is 1 unless the other nodes are distant.
func (d *Distance) Overlap() int { return outbox.Overlap(d.RoundTrip()) }

// EntryOverlap returns how many entries the leader may have in flight. A disk syncs one after the other, so more of them than fit into a round trip
// would only queue there, where one larger entry needs one fsync.
func (d *Distance) EntryOverlap() int {
	fsync := max(d.quorumWrite.Load(), 1)
	return int(min(int64(outbox.Window(d.Overlap())), 1+d.trip.Load()/fsync))
}

// RoundTrip returns the distance.
func (d *Distance) RoundTrip() time.Duration { return time.Duration(d.trip.Load()) }

// Set records the distance.
func (d *Distance) Set(trip time.Duration) { d.trip.Store(int64(trip)) }

// SetQuorumWrite records how long a write takes on the slowest disk of the fastest quorum.
func (d *Distance) SetQuorumWrite(took time.Duration) { d.quorumWrite.Store(int64(took)) }
