// Package healthcheck tests the cluster with a write, and gathers the facts that package health turns into findings. It
// also decides whether this node is ready.
package healthcheck

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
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
	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/probe"
	"holdfast/cluster/internal/readindex"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/slowness"
	"holdfast/cluster/internal/snapshot"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// Checker runs health and readiness checks on demand. It has no background goroutine.
type Checker struct {
	Deps

	testWrites testWrites
	wasReady   atomic.Bool                          // Ready has succeeded at least once; never reset
	describe   atomic.Pointer[func(*health.Report)] // adds the process's own facts to health reports; nil until Describe is called
	auditor    auditor
}

// Deps lists the dependencies of a Checker.
type Deps struct {
	*base.Env
	Dir        *datadir.Dir
	Bus        *bus.Bus
	Peers      *bus.Peers
	Group      *consensus.Group
	Leader     *route.Leader
	Distance   *route.Distance
	Replica    *replica.Replica
	Forks      *forkguard.Guard
	PeerStatus *peerstatus.Tracker
	Probes     *probe.Runner
	Clocks     *clock.Clock
	Slowness   *slowness.Watcher
	Snapshots  *snapshot.Scheduler
	Index      Index
	Writer     Writer
	Bootstrap  Bootstrap
	Machine    *fsm.Machine
	Outbox     *outbox.Outbox
	Status     func() status.Status
	Opponents  func() []string // the nodes with which this one is in dispute: see repair.Provenance

	// SegmentBytes and the following fields are the settings of the same names in cluster.Config.
	SegmentBytes    int
	MaxClockSkew    time.Duration
	DigestInterval  time.Duration
	BootstrapExpect int
}

// Index obtains a read index from the leader: see package readindex.
type Index interface {
	Current(ctx context.Context) (readindex.Point, error)
}

// Writer replicates a command that this node itself issues, and returns its reply.
type Writer interface {
	WriteCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error)
}

// Bootstrap explains what a node without a cluster or a leader is waiting for, and where it has found another cluster.
// bootstrap.Coordinator implements it.
type Bootstrap interface {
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
	testWriteTimeout = 2 * time.Second         // bounds the test write; long enough for several elections at the default election timeout
	healthTimeout    = 2400 * time.Millisecond // bounds the whole health check; the console's page waits three seconds for it
	overdueTimeout   = 200 * time.Millisecond  // short wait for a member that is known to hang, which must not delay every check
	examineInterval  = 20 * time.Millisecond
)

// Health tests the cluster, and returns the facts for package health. It commits a write as a client of this node
// would, waits until each member has stored it, and collects the members' reports. It takes at most 2.4 s or eight
// round trips, whichever is longer, unless a script holds the keyspace. Test writes happen only during calls of Health.
func (c *Checker) Health(ctx context.Context) *health.Facts {
	ctx, cancel := context.WithTimeout(ctx, max(healthTimeout, 8*c.Distance.RoundTrip()))
	defer cancel()
	writeErr := c.testWrite(ctx)
	written := c.PeerStatus.Milestone()
	reports := c.examineMembers(ctx, written)
	stored := c.awaitOwnLog(ctx, written)

	s := c.Status()
	f := c.KnownFacts(&s)
	c.describeKeyspace(f, &s)
	c.describeUpgrade(f, &s)
	f.WriteError = errorText(writeErr)
	f.Waiting = c.Bootstrap.String()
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
	f.Hints = slices.Concat(f.UpgradeHints(), f.Hints, f.AgentHints())
	return f
}

// examineMembers examines all connected members concurrently, and returns their health reports by node id. written is
// the recently committed index that each member's log must reach.
func (c *Checker) examineMembers(ctx context.Context, written peerstatus.Milestone) map[string]health.Report {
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

// examine fetches a member's health report, and polls the member until its log has reached written, a recently
// committed index. The polls also update the member's peer status. The report is the zero value if the member does not
// answer, or runs an earlier release that has none.
func (c *Checker) examine(ctx context.Context, l *bus.Link, written peerstatus.Milestone) (report health.Report) {
	timeout := c.Scaled(healthTimeout)
	if peerstatus.Of(l).Overdue(c.Env) {
		timeout = c.Scaled(overdueTimeout) + 2*c.Clocks.RoundTrip(l.Peer.NodeID)
	}
	own, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, answer := range bus.CallAll(own, []*bus.Link{l}, rpc.HealthReport, c.askForReport()) {
		json.Unmarshal(answer, &report) // errors are ignored: fields that cannot be decoded stay unknown
	}
	reached := retryUntil(own, func() bool {
		for _, answer := range bus.CallAll(own, []*bus.Link{l}, rpc.LogState, nil) {
			return peerstatus.Of(l).Saw(answer, written)
		}
		return false
	})
	if !reached && !errors.Is(own.Err(), context.Canceled) { // a check that the caller has cancelled proves nothing about the member
		peerstatus.Of(l).Missed(written)
	}
	return report
}

// awaitOwnLog waits until this node's own log has reached a milestone, and reports whether it did so before ctx ended.
func (c *Checker) awaitOwnLog(ctx context.Context, m peerstatus.Milestone) bool {
	return retryUntil(ctx, func() bool {
		state, err := c.PeerStatus.Own()
		return err != nil || m.ReachedBy(state) // a node that has not joined has no log to wait for
	})
}

// retryUntil polls done until it returns true or ctx ends, and reports whether done has returned true. It calls done at
// least once.
func retryUntil(ctx context.Context, done func() bool) bool {
	for !done() {
		if !ctxtime.Sleep(ctx, examineInterval) {
			return false
		}
	}
	return true
}
