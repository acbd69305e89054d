// Package slowness notices that a node's disk, network or processor is slow by absolute limits. Package degradation
// only compares the nodes, so it finds nothing when all are equally slow.
//
// Each node judges itself about twice a second, logs each episode of slowness, and adds it to the timeline. Package health
// combines the nodes' episodes into findings. These rules apply:
//
//  1. An episode needs 11 slow samples among 16 (see degradation.Record), and a write or a pause counts in only one
//     sample. Otherwise a single hiccup would raise a warning.
//  2. Only the node's own work is timed, never a client's command. Otherwise blocked or slow clients would count.
//  3. A node that waits for a processor measures every disk and link as slow, so its recent waits are subtracted.
//  4. The watcher writes no log entry. An idle node times a write to a scratch file instead.
//  5. Nothing but the reports depends on the result: neither leadership nor readiness. Moving away from a fault that all
//     nodes have would only add pauses.
//
// TestDetector, TestSamples, TestSlowEverywhere in test/sim and TestBlindDiagnosis in test/e2e guard these rules. See
// docs/operate/monitor.md#slow-clusters.
package slowness

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/clock"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/events"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/internal/ctxtime"
)

// Watcher measures this node's resources, and keeps their episodes of slowness. It is safe for concurrent use.
type Watcher struct {
	Deps

	mu                       sync.Mutex
	disk, network, processor detector
	work                     work      // since the last round
	applying                 time.Time // when the entry that is being applied began; zero if there is none

	// Only the goroutine of the method watch uses the fields below.
	writes, commits status.Histogram // the totals at the last round
	measured        time.Time        // when the last round ended
	wrote           time.Time        // when a write to the disk was last timed
	lateness        time.Duration    // moving average of measurements.late
	shortest        map[string]usualTrip
	greedy          health.Greedy
	greedyFound     time.Time // when the field greedy was set
}

// usualTrip is the shortest round trip to one process of another node. A node that has restarted may have moved, so its
// round trip is learned again.
type usualTrip struct {
	boot uint64
	took time.Duration
}

// Deps lists the dependencies of a Watcher.
type Deps struct {
	*base.Env
	Dir      *datadir.Dir
	Peers    *bus.Peers
	Group    *consensus.Group
	Replica  *replica.Replica
	Timeline *events.SharedTimeline
	Clocks   *clock.Clock
	Outbox   *outbox.Outbox

	Writes, Commits func() status.Histogram // the times of all log writes and commits so far
	Greedy          func() health.Greedy    // asks all nodes for their load

	// ProbeIdleDisk is the setting of the same name in cluster.Config.
	ProbeIdleDisk bool
}

// New returns a Watcher that has found nothing slow.
func New(deps Deps) *Watcher {
	w := &Watcher{Deps: deps}
	w.disk.slowness.Resource = health.Disk
	w.network.slowness.Resource = health.Network
	w.processor.slowness.Resource = health.Processor
	return w
}

// Start begins to measure, until the node closes.
func (w *Watcher) Start() { go w.watch() }

// BeginApply is called before the entry at index is applied, and EndApply afterwards. The time between them includes the
// wait for running reads. It does not count at a node that is catching up, which applies entries at a low priority and
// keeps no client waiting.
func (w *Watcher) BeginApply(index uint64) {
	if w.Replica.Behind(index) || w.Replica.Loading() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.applying = time.Now()
}

// EndApply ends what BeginApply has begun. bytes is the entry's size.
func (w *Watcher) EndApply(bytes int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.applying.IsZero() {
		w.work.add(time.Since(w.applying), bytes)
		w.applying = time.Time{}
	}
}

// Slow returns the open episodes.
func (w *Watcher) Slow() (slow []health.Slowness) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, d := range []*detector{&w.disk, &w.network, &w.processor} {
		if d.open {
			slow = append(slow, d.describe(time.Now()))
		}
	}
	return slow
}

const (
	idleProbeInterval = 5 * time.Second // how often an idle disk is timed while nothing is suspicious
	greedyInterval    = 5 * time.Second // how often the nodes are asked for their load during an episode

	maxLateness = 200 * time.Millisecond // caps a round's part in the moving average, so that one pause hides nothing for long
	noiseFactor = 4                      // how many waits for a processor a write or a round trip may include
)

func (w *Watcher) watch() {
	probe := w.Dir.Storage.NewWriteTimer()
	defer probe.Close()
	w.measured, w.wrote = time.Now(), time.Now()
	for {
		// The length of a round is random, so that rounds do not run in step with the period of a CPU quota.
		pause := degradation.Round/2 + rand.N(degradation.Round)
		due := time.Now().Add(pause)
		if !ctxtime.Sleep(w.Ctx, pause) {
			return
		}
		m := w.measure(time.Since(due))
		if m.write == 0 && w.ProbeIdleDisk && (w.disk.isSuspicious() || time.Since(w.wrote) >= idleProbeInterval) {
			m.write = probe.Time()
			w.wrote = time.Now()
		}
		w.judge(&w.disk, m.disk())
		w.judge(&w.network, m.network())
		w.judge(&w.processor, m.processor())
	}
}

// measure ends a round, whose timer was noticed with the given delay.
func (w *Watcher) measure(late time.Duration) measurements {
	now, writes, commits := time.Now(), w.Writes(), w.Commits()
	w.lateness += (min(late, maxLateness) - w.lateness) / 4
	m := measurements{
		length: now.Sub(w.measured), late: late, noise: noiseFactor * w.lateness,
		write: mean(writes.Since(w.writes)), commit: mean(commits.Since(w.commits)), pending: w.Outbox.LongestWait(),
		electionTimeout: w.ElectionTimeout,
	}
	w.measured, w.writes, w.commits = now, writes, commits
	if m.write > 0 {
		w.wrote = now
	}
	w.measureTrips(&m)
	w.mu.Lock()
	defer w.mu.Unlock()
	m.work, w.work = w.work, work{}
	if !w.applying.IsZero() {
		m.applying = now.Sub(w.applying)
	}
	return m
}

func mean(h status.Histogram) time.Duration { return h.Sum / time.Duration(max(h.Count(), 1)) }

// measureTrips adds to m the round trips to the other voters, which the comparison of the clocks measures anyway.
func (w *Watcher) measureTrips(m *measurements) {
	voters, need := w.Group.OtherVoters()
	shortest := make(map[string]usualTrip, len(voters))
	for _, id := range voters {
		usual := w.shortest[id]
		if l, trip := w.Peers.Link(id), w.Clocks.RoundTrip(id); l != nil && l.ShortestRoundTrip() > 0 {
			if recent := l.ShortestRoundTrip(); usual.boot != l.Peer.Boot || recent < usual.took {
				usual = usualTrip{l.Peer.Boot, recent}
			}
			m.trips, m.usualTrips = append(m.trips, trip), append(m.usualTrips, usual.took)
		}
		shortest[id] = usual
	}
	w.shortest, m.need = shortest, need
}

// judge passes a sample to a detector, and announces the beginning or the end of an episode.
func (w *Watcher) judge(d *detector, s sample) {
	next := *d // only this goroutine changes d, so readers need not wait while the other nodes are asked
	change := next.add(s, time.Now())
	if s.slow && next.record.Degraded {
		next.slowness.Greedy = w.findGreedy()
	}
	w.mu.Lock()
	*d = next
	w.mu.Unlock()
	if change != unchanged {
		w.announce(d, change)
	}
}

func (w *Watcher) findGreedy() health.Greedy {
	if time.Since(w.greedyFound) >= greedyInterval {
		w.greedy, w.greedyFound = w.Greedy(), time.Now()
	}
	return w.greedy
}

// announce logs the beginning or the end of a detector's episode, and records it in the timeline.
func (w *Watcher) announce(d *detector, change change) {
	s := d.slowness
	// An event needs an id, which is random so that those of different nodes differ.
	event := status.Event{At: d.began, Kind: status.Slow, Node: w.NodeID, Index: uint64(rand.Uint32()), Cause: string(s.Resource), Detail: s.Describe(w.NodeID)}
	attributes := []any{"resource", string(s.Resource), "takes", s.Takes.Round(time.Millisecond)}
	if s.Greedy.User != "" {
		attributes = append(attributes, "greedy_user", s.Greedy.User)
	}
	if change == begun {
		w.Log.Warn("this node is slow", attributes...)
	} else {
		event.At, event.Kind, event.Waited = d.lastSlow, status.SlowEnded, d.lastSlow.Sub(d.began)
		event.Detail = fmt.Sprintf("The %s is fast again at %s.", s.Resource, w.NodeID)
		w.Log.Info("slowness ended", append(attributes, "lasted", event.Waited.Round(time.Second))...)
	}
	w.Timeline.Record(event)
}
