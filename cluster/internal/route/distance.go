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

// Distance measures the path that this node's requests depend on, and keeps the overlap rule's plan for it.
type Distance struct {
	DistanceDeps

	plan        atomic.Pointer[overlap.Plan] // never nil
	quorumWrite atomic.Int64                 // a time.Duration; 0 until it is known

	mu    sync.Mutex // also serializes the changes of plan
	path  overlap.Path
	meter overlap.Meter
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
	if deps.Wakeups == nil {
		deps.Wakeups = func() (int, time.Duration, time.Duration) { return 0, 0, 0 }
	}
	d := &Distance{DistanceDeps: deps, path: overlap.Path{Wakeup: overlap.UsualWakeup()}}
	d.plan.Store(&overlap.Plan{Path: d.path})
	return d
}

// Update measures the path again. What cannot be measured at present keeps its last value. One goroutine calls it.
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

// NoteApplied counts the requests of an entry.
func (d *Distance) NoteApplied(requests int) {
	d.change(func(path *overlap.Path) { path.Rate = d.meter.Rate(requests, time.Now()) })
}

// Set records the distance.
func (d *Distance) Set(trip time.Duration) {
	d.change(func(path *overlap.Path) { path.Trip = trip })
}

// change edits the path, and applies the rule to it.
func (d *Distance) change(edit func(*overlap.Path)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	edit(&d.path)
	if plan := d.Plan(); plan.Path != d.path {
		d.plan.Store(new(plan.Next(d.path)))
	}
}

// measureTrip returns the round trip to the leader, or from there to the nearest quorum, if there are the links for it.
func (d *Distance) measureTrip() (time.Duration, bool) {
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
		return 0, false
	}
	return known[need], true
}

// Plan returns how much overlaps at present.
func (d *Distance) Plan() overlap.Plan { return *d.plan.Load() }

// RoundTrip returns the distance.
func (d *Distance) RoundTrip() time.Duration { return d.Plan().Trip }

// SetQuorumWrite records how long a write takes on the slowest disk of the fastest quorum.
func (d *Distance) SetQuorumWrite(took time.Duration) { d.quorumWrite.Store(int64(took)) }
