// Package probe takes the measurements that package degradation evaluates. In each round the leader sends every voter a
// Plan, and the voter returns a Report and probes its links to the other voters. A node also probes its own path to the
// leader on behalf of agents. Package degradation describes the whole mechanism.
package probe

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/singleflight"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Runner runs this node's probes, and remembers which nodes and links the leader last reported as slow or degraded.
type Runner struct {
	Deps

	// Separate connections for plans and reports, for the probes between voters, and for the probes on behalf of
	// agents. A padded message that the network drops can block its connection for good, so these uses must not share
	// one.
	forRounds, forProbes, forAgents *bus.SideLinks

	checking     atomic.Bool // a check that the data directory exists is running; a hung file system must block only one thread
	echoes       sync.Map    // member id -> *semaphore.Weighted that bounds the exchanges on behalf of agents
	appealing    atomic.Bool
	paddedEchoes singleflight.Group // merges concurrent padded exchanges with the same member, keyed by its id

	mu        sync.Mutex
	timers    map[string]*degradation.ProbeTimer // probe timer of the link to each other voter, by node id
	suspects  []degradation.Suspect
	plannedAt time.Time // when the leader's last plan arrived, which set the field suspects
}

// Deps lists the dependencies of a Runner.
type Deps struct {
	*base.Env
	Dir    *datadir.Dir
	Bus    *bus.Bus
	Peers  *bus.Peers
	Group  *consensus.Group
	Leader *route.Leader
}

// New returns a Runner, and registers its messages with the bus.
func New(deps Deps) *Runner {
	r := &Runner{Deps: deps, forRounds: deps.Peers.Side(), forProbes: deps.Peers.Side(), forAgents: deps.Peers.Side()}
	r.Bus.Register(rpc.Disk, bus.Queued, r.handleDisk)
	r.Bus.Register(rpc.Round, bus.Inline, r.handleRound)
	r.Bus.Register(rpc.Probe, bus.Inline, handleProbe)
	r.Bus.Register(rpc.Appeal, bus.Waits, r.handleAppeal)
	return r
}

// Round sends a plan to the voters in others, and executes it at this node too. It returns, by node id, this node's
// report and the reports that arrive within an election timeout.
func (r *Runner) Round(plan Plan, others []string) map[string]Report {
	reports := map[string]Report{r.NodeID: r.execute(plan)}
	answers := make(chan Report, len(others))
	for _, id := range others {
		go func() { answers <- r.ask(id, plan) }()
	}
	timeout := time.NewTimer(r.ElectionTimeout)
	defer timeout.Stop()
	for range others {
		select {
		case report := <-answers:
			if report.Link != nil {
				reports[report.Link.Peer.NodeID] = report
			}
		case <-timeout.C:
			return reports
		}
	}
	return reports
}

// ask sends a plan to one voter and returns its report. The report's Link is nil if no valid answer arrives.
func (r *Runner) ask(id string, plan Plan) Report {
	l, err := r.forRounds.Open(id)
	if err != nil {
		return Report{}
	}
	kind := rpc.Round
	if l.Peer.Supports() < fsm.VersionTrials {
		kind = rpc.Disk
	}
	answer, err := r.forRounds.Call(id, kind, plan.encode(), r.DeliveryTimeout())
	fields := wire.Decoder{Buf: answer}
	report := readReport(&fields)
	if err == nil && fields.Err == nil {
		report.Link = l
	}
	return report
}

func (r *Runner) handleRound(fields *wire.Decoder) bus.RespondFunc {
	plan := readPlan(fields)
	return func() ([]byte, error) { return r.execute(plan).encode(), nil }
}

// execute returns this node's report with the results of earlier probes. Unless the plan's term is outdated, it also
// stores the plan's suspects and starts its probes in the background.
func (r *Runner) execute(plan Plan) Report {
	report := Report{DiskReport: r.diskReport(), Gone: r.Dir.Health.Gone() != nil}
	report.Row = degradation.Row{Disk: r.Dir.Health.LatestWrites(), Links: map[string]time.Duration{}}
	if own := r.Group.Raft(); own == nil || plan.Term < own.CurrentTerm() {
		return report
	}
	report.Longest = r.Bus.TakeLongest()
	others, _ := r.Group.OtherVoters()
	timers := make(map[string]*degradation.ProbeTimer, len(others))
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range others {
		g := r.timers[id]
		if g == nil {
			g = &degradation.ProbeTimer{}
		}
		timers[id] = g
		report.Links[id] = g.Latency()
		if plan.Exchanges > 0 || g.AwaitsReply() {
			go g.Run(r.Ctx, max(plan.Exchanges, 1), plan.Padding, func(padding int) error {
				return r.exchange(r.forProbes, id, padding, 0)
			})
		}
		if l := r.Peers.Link(id); l != nil && l.IsLate(degradation.Round/10) {
			report.Late = append(report.Late, id)
		}
	}
	r.timers, r.suspects, r.plannedAt = timers, plan.Suspects, time.Now()
	return report
}

// exchange performs one round trip to a member. The two integers are the bytes of padding in the request and in the
// reply. It fails if the main link to the member is down, because real work needs that link.
func (r *Runner) exchange(links *bus.SideLinks, id string, there, back int) error {
	if r.Peers.Link(id) == nil {
		return bus.ErrLinkDown
	}
	var e wire.Encoder
	e.Uint(uint64(back))
	_, err := links.Call(id, rpc.Probe, append(e.Buf, make([]byte, there)...), r.DeliveryTimeout())
	return err
}

func handleProbe(fields *wire.Decoder) bus.RespondFunc {
	wanted := min(fields.Uint(), degradation.MaxPadding)
	return func() ([]byte, error) { return make([]byte, wanted), nil }
}

func (r *Runner) handleDisk(*wire.Decoder) bus.RespondFunc {
	return func() ([]byte, error) {
		if r.Group.Raft() != nil && !r.checking.Swap(true) {
			// Check that the data directory still exists before reporting on the disk. A node whose directory is gone
			// does not vote, and a leader must not hand over to such nodes.
			r.Dir.Storage.CheckPresence()
			r.checking.Store(false)
		}
		var e wire.Encoder
		r.diskReport().Encode(&e)
		return e.Buf, nil
	}
}

func (r *Runner) diskReport() rpc.DiskReport {
	number, _ := r.Dir.Health.Stalled()
	report := rpc.DiskReport{Full: r.Dir.Health.IsFull(), Stalled: number > 0, TypicalWrite: r.Dir.Health.TypicalWrite()}
	if own := r.Group.Raft(); own != nil && own.State() == raft.Leader && !report.Stalled {
		report.LeaderTerm = own.CurrentTerm()
	}
	return report
}

// verdictTTL is how long a node trusts the suspects in the leader's last plan. It is long enough to outlast an
// election.
const verdictTTL = 5 * time.Second

// Suspects returns the recently slow nodes and links according to the leader, or nil if no plan has arrived within
// verdictTTL. The caller must not modify the result.
func (r *Runner) Suspects() []degradation.Suspect {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.plannedAt) > r.Scaled(verdictTTL) {
		return nil
	}
	return r.suspects
}

// Degraded returns the nodes and links that the leader considers degraded.
func (r *Runner) Degraded() []degradation.Slowdown { return degradation.Verdict(r.Suspects()) }

// IsDegraded reports whether the leader considers a node or link degraded.
func (r *Runner) IsDegraded(subject degradation.Subject) bool {
	return slices.ContainsFunc(r.Degraded(), func(slowdown degradation.Slowdown) bool { return slowdown.Subject == subject })
}
