// Package checkup tries the cluster out, and gathers the facts that package health judges. It also says whether this
// node is ready.
package checkup

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/clock"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/fork"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/readindex"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/snapshot"
	"holdfast/cluster/internal/standing"
	"holdfast/cluster/internal/trial"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// Checker examines the cluster when it is asked to. It has no goroutine of its own.
type Checker struct {
	Deps

	testWrites testWrites
	wasReady   atomic.Bool                          // Ready has succeeded once; never returns to false
	describe   atomic.Pointer[func(*health.Report)] // nil until Describe
}

// Deps is what a Checker is given.
type Deps struct {
	*base.Env
	Dir       *datadir.Dir
	Bus       *bus.Bus
	Peers     *bus.Peers
	Group     *consensus.Group
	Leader    *route.Leader
	Distance  *route.Distance
	Replica   *replica.Replica
	Forks     *fork.Guard
	Standings *standing.Tracker
	Trials    *trial.Runner
	Clocks    *clock.Clock
	Snapshots *snapshot.Scheduler
	Index     Index
	Writer    Writer
	Formation Formation
	Machine   *fsm.Machine
	Outbox    *outbox.Outbox
	Status    func() status.Status

	// Settings, which cluster.Config describes.
	SegmentBytes    int
	MaxClockSkew    time.Duration
	DigestInterval  time.Duration
	BootstrapExpect int
}

// Index is the read index: see package readindex.
type Index interface {
	Current(ctx context.Context) (readindex.Point, error)
}

// Writer replicates this node's own commands.
type Writer interface {
	WriteCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error)
}

// Formation says what a node without a cluster or a leader waits for, and where it finds another cluster.
type Formation interface {
	String() string
	WhyNoMajority() string
	Strangers() []string
	Disagreement(joining ...bus.Hello) error
}

// New returns a Checker, and registers its messages with the bus.
func New(deps Deps) *Checker {
	c := &Checker{Deps: deps}
	c.Bus.Register(rpc.HealthReport, bus.Waits, c.handleHealthReport)
	return c
}

const (
	testWriteTimeout = 2 * time.Second         // several elections at the default timeout
	healthTimeout    = 2400 * time.Millisecond // of the whole check; the console's page waits for three seconds
	overdueTimeout   = 200 * time.Millisecond  // a member that is known to hang must not hold up every check
	examineInterval  = 20 * time.Millisecond
)

// Health tries the cluster out, and returns the facts for package health: it commits a write as a client of this node would,
// waits until each member has stored it, and collects the members' reports. It takes at most 2.4 s or eight round trips, unless
// a script holds the keyspace. Nothing is written while nobody asks.
func (c *Checker) Health(ctx context.Context) *health.Facts {
	ctx, cancel := context.WithTimeout(ctx, max(healthTimeout, 8*c.Distance.RoundTrip()))
	defer cancel()
	writeErr := c.testWrite(ctx)
	written := c.Standings.Milestone()
	reports := c.examineMembers(ctx, written)
	stored := c.awaitOwnLog(ctx, written)

	s := c.Status()
	f := c.KnownFacts(&s)
	c.describeKeyspace(f, &s)
	f.WriteError = errorText(writeErr)
	f.Waiting = c.Formation.String()
	if old := c.Dir.Superseded; old != nil && (strings.HasPrefix(old.Reason, member.OldCopy) || strings.HasPrefix(old.Reason, member.Outdated)) {
		f.OldCopy = old.Reason
	}
	for i := range f.Members {
		m := &f.Members[i]
		m.Report = reports[m.ID]
		if m.ID == f.Self {
			m.Report, m.Stores = c.healthReport(), stored
		}
		m.Diverged = m.Diverged || m.Quarantined
	}
	return f
}

// examineMembers asks all other members at once, and returns the reports of those that have sent one.
func (c *Checker) examineMembers(ctx context.Context, written standing.Milestone) map[string]health.Report {
	var mu sync.Mutex
	var asking sync.WaitGroup
	reports := map[string]health.Report{}
	for _, l := range c.Peers.Links(c.Group.MemberIDs()) {
		asking.Go(func() {
			report := c.examine(ctx, l, written)
			mu.Lock()
			defer mu.Unlock()
			reports[l.Peer.NodeID] = report
		})
	}
	asking.Wait()
	return reports
}

// examine renews the standing of a member, and returns its report. An earlier release has none.
func (c *Checker) examine(ctx context.Context, l *bus.Link, written standing.Milestone) (report health.Report) {
	patience := c.Scaled(healthTimeout)
	if standing.Of(l).Overdue(c.Env) {
		patience = c.Scaled(overdueTimeout) + 2*c.Clocks.RoundTrip(l.Peer.NodeID)
	}
	own, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, answer := range bus.CallAll(own, []*bus.Link{l}, rpc.HealthReport, c.askForReport()) {
		json.Unmarshal(answer, &report) // what cannot be read stays unknown
	}
	reached := retryUntil(own, func() bool {
		for _, answer := range bus.CallAll(own, []*bus.Link{l}, rpc.LogState, nil) {
			return standing.Of(l).Saw(answer, written)
		}
		return false
	})
	if !reached && !errors.Is(own.Err(), context.Canceled) { // a caller that has left proves nothing
		standing.Of(l).Missed(written)
	}
	return report
}

// awaitOwnLog reports whether this node has reached a milestone in time.
func (c *Checker) awaitOwnLog(ctx context.Context, m standing.Milestone) bool {
	return retryUntil(ctx, func() bool {
		state, err := c.Standings.Own()
		return err != nil || m.ReachedBy(state) // a node that has not joined has no log to wait for
	})
}

// retryUntil reports whether done has returned true before ctx ended. It calls done at least once.
func retryUntil(ctx context.Context, done func() bool) bool {
	for !done() {
		if !ctxtime.Sleep(ctx, examineInterval) {
			return false
		}
	}
	return true
}
