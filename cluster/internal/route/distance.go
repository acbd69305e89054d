package route

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/internal/overlap"
)

// Distance measures the path that this node's requests depend on (round-trip time, fsync time and load), and maintains
// the overlap.Plan that follows from it.
type Distance struct {
	DistanceDeps

	plan        atomic.Pointer[overlap.Plan] // the current plan; never nil
	quorumWrite atomic.Int64                 // time.Duration from SetQuorumWrite; 0 if unknown or this node does not lead

	mu    sync.Mutex // guards path and meter, and serializes updates of plan
	path  overlap.Path
	meter overlap.Meter
}

// DistanceDeps holds the dependencies of a Distance.
type DistanceDeps struct {
	*base.Env
	Peers  *bus.Peers
	Group  *consensus.Group
	Leader *Leader

	OwnWrite func() time.Duration                        // returns the typical duration of a write to this node's log; 0 if unknown
	Wakeups  func() (count int, run, wait time.Duration) // returns thread scheduling statistics: see cluster.Config.Wakeups
}

// NewDistance returns a Distance whose plan allows no overlapping messages until the path has been measured.
func NewDistance(deps DistanceDeps) *Distance {
	if deps.Wakeups == nil {
		deps.Wakeups = func() (int, time.Duration, time.Duration) { return 0, 0, 0 }
	}
	d := &Distance{DistanceDeps: deps, path: overlap.Path{Wakeup: overlap.UsualWakeup()}}
	d.plan.Store(&overlap.Plan{Path: d.path})
	return d
}

// Update refreshes the measurements of the path, and the plan with them. A value that cannot be measured at present
// stays as it was. Only one goroutine may call Update.
func (d *Distance) Update() {
	if trip, known := d.measureTrip(); known {
		d.Set(trip)
	}
	if !d.Leader.IsSelf() {
		d.quorumWrite.Store(0)
	}
	fsync := max(d.OwnWrite(), time.Duration(d.quorumWrite.Load()))
	count, run, wait := d.Wakeups()
	d.change(func(path *overlap.Path) {
		path.Fsync = cmp.Or(fsync, path.Fsync)
		path.Wakeup = d.meter.Wakeup(count, run, wait)
		path.Rate = d.meter.Rate(0, time.Now())
	})
}

// NoteApplied adds the number of requests in an applied entry to the measured request rate.
func (d *Distance) NoteApplied(requests int) {
	d.change(func(path *overlap.Path) { path.Rate = d.meter.Rate(requests, time.Now()) })
}

// Set records the round-trip time of the path, and updates the plan.
func (d *Distance) Set(trip time.Duration) {
	d.change(func(path *overlap.Path) { path.Trip = trip })
}

// change applies edit to the measured path, and recomputes the plan if the path has changed.
func (d *Distance) change(edit func(*overlap.Path)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	edit(&d.path)
	if plan := d.Plan(); plan.Path != d.path {
		d.plan.Store(new(plan.Next(d.path)))
	}
}

// measureTrip returns a follower's round-trip time to the leader, or the leader's round-trip time to its nearest
// quorum. It returns false if too few links have been measured.
func (d *Distance) measureTrip() (time.Duration, bool) {
	ids, need := d.Group.OtherVoters()
	if leader, _ := d.Leader.Current(); leader != d.NodeID {
		ids, need = []string{leader}, 1
	}
	known := []time.Duration{0} // this node, which counts toward the quorum with a round trip of 0
	for _, l := range d.Peers.Links(ids) {
		if shortest := l.ShortestRoundTrip(); shortest > 0 {
			known = append(known, shortest)
		}
	}
	slices.Sort(known)
	if need >= len(known) {
		return 0, false
	}
	return known[need], true
}

// Plan returns the current decision on how many messages may be in flight.
func (d *Distance) Plan() overlap.Plan { return *d.plan.Load() }

// RoundTrip returns a follower's round-trip time to the leader, or the leader's round-trip time to its nearest quorum.
// It is 0 while unknown.
func (d *Distance) RoundTrip() time.Duration { return d.Plan().Trip }

// SetQuorumWrite records, at the leader, how long a log write takes on the slowest disk of the fastest quorum.
func (d *Distance) SetQuorumWrite(took time.Duration) { d.quorumWrite.Store(int64(took)) }
