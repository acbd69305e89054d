package route

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/internal/overlap"
)

// Distance measures the path that this node's requests depend on, and keeps the overlap rule's plan for it.
type Distance struct {
	DistanceDeps

	plan        atomic.Pointer[overlap.Plan] // never nil
	quorumWrite atomic.Int64                 // a time.Duration; 0 until it is known
	requests    atomic.Int64                 // applied since the last Update
	meter       overlap.Meter                // only Update uses it
}

// DistanceDeps is what a Distance is given.
type DistanceDeps struct {
	*base.Env
	Peers  *bus.Peers
	Group  *consensus.Group
	Leader *Leader

	OwnWrite func() time.Duration                        // of this node's log; 0 if unknown
	Wakeups  func() (count int, run, wait time.Duration) // see cluster.Config
}

// NewDistance returns a Distance.
func NewDistance(deps DistanceDeps) *Distance {
	d := &Distance{DistanceDeps: deps}
	d.plan.Store(&overlap.Plan{Path: overlap.Path{Wakeup: overlap.UsualWakeup()}})
	return d
}

// Update measures the path again. What cannot be measured at present keeps its last value. One goroutine calls it, at
// bus.RoundTripInterval.
func (d *Distance) Update() {
	path := d.Plan().Path
	path.Trip = cmp.Or(d.measureTrip(), path.Trip)
	path.Fsync = cmp.Or(d.OwnWrite(), path.Fsync)
	if d.Leader.IsSelf() {
		path.Fsync = max(path.Fsync, time.Duration(d.quorumWrite.Load()))
	}
	if d.Wakeups != nil {
		path.Wakeup = d.meter.Wakeup(d.Wakeups())
	}
	path.Rate = d.meter.Rate(int(d.requests.Swap(0)), bus.RoundTripInterval)
	d.plan.Store(new(d.Plan().Next(path)))
}

// measureTrip returns the round trip to the leader, or from there to the nearest quorum. It is 0 without the links for it.
func (d *Distance) measureTrip() time.Duration {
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
	if need >= len(known) {
		return 0
	}
	return known[need]
}

// Plan returns how much overlaps at present.
func (d *Distance) Plan() overlap.Plan { return *d.plan.Load() }

// RoundTrip returns the distance.
func (d *Distance) RoundTrip() time.Duration { return d.Plan().Trip }

// Set replaces the distance until the next Update. It is for tests.
func (d *Distance) Set(trip time.Duration) {
	plan := d.Plan()
	plan.Trip = trip
	d.plan.Store(new(plan.Next(plan.Path)))
}

// SetQuorumWrite records how long a write takes on the slowest disk of the fastest quorum.
func (d *Distance) SetQuorumWrite(took time.Duration) { d.quorumWrite.Store(int64(took)) }

// NoteApplied counts the requests of an entry.
func (d *Distance) NoteApplied(requests int) { d.requests.Add(int64(requests)) }
