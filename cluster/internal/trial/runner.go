// Package trial measures what package pace judges. In each round the leader sends every voter an Order, and gets its Report. For an
// agent, a node tries its own way to the leader.
package trial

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
	"holdfast/cluster/internal/pace"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Runner runs this node's trials, and remembers the leader's verdict.
type Runner struct {
	Deps

	// Ballast can stop a link for good, so no other use shares one with it.
	forRounds, forOrders, forAgents *bus.SideLinks

	checking  atomic.Bool // the presence of the directory; a hung file system must hold only one thread
	echoes    sync.Map    // a semaphore for each member
	appealing atomic.Bool
	ballasted singleflight.Group // by member

	mu      sync.Mutex
	gauges  map[string]*pace.Gauge // by voter
	cases   []pace.Case
	ordered time.Time // when they came
}

// Deps is what a Runner is given.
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
	r := &Runner{Deps: deps, forRounds: deps.Peers.Side(), forOrders: deps.Peers.Side(), forAgents: deps.Peers.Side()}
	r.Bus.Register(rpc.Disk, bus.Queued, r.handleDisk)
	r.Bus.Register(rpc.Round, bus.Inline, r.handleRound)
	r.Bus.Register(rpc.Trial, bus.Inline, handleTrial)
	r.Bus.Register(rpc.Appeal, bus.Waits, r.handleAppeal)
	return r
}

// Round sends an order to some voters, and returns by id the reports that come within an election timeout, with this node's own.
func (r *Runner) Round(order Order, others []string) map[string]Report {
	reports := map[string]Report{r.NodeID: r.follow(order)}
	answers := make(chan Report, len(others))
	for _, id := range others {
		go func() { answers <- r.ask(id, order) }()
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

// ask returns a report without a link if there is no answer.
func (r *Runner) ask(id string, order Order) Report {
	l, err := r.forRounds.Open(id)
	if err != nil {
		return Report{}
	}
	kind := rpc.Round
	if l.Peer.Supports() < fsm.VersionTrials {
		kind = rpc.Disk
	}
	answer, err := r.forRounds.Call(id, kind, order.encode(), r.DeliveryTimeout())
	fields := wire.Decoder{Buf: answer}
	report := readReport(&fields)
	if err == nil && fields.Err == nil {
		report.Link = l
	}
	return report
}

func (r *Runner) handleRound(fields *wire.Decoder) bus.RespondFunc {
	order := readOrder(fields)
	return func() ([]byte, error) { return r.follow(order).encode(), nil }
}

// follow reports the results so far, and begins the trials of an order unless that comes from a deposed leader.
func (r *Runner) follow(order Order) Report {
	report := Report{DiskReport: r.diskReport(), Gone: r.Dir.Health.Gone() != nil}
	report.Row = pace.Row{Disk: r.Dir.Health.LatestWrites(), Links: map[string]time.Duration{}}
	if own := r.Group.Raft(); own == nil || order.Term < own.CurrentTerm() {
		return report
	}
	report.Longest = r.Bus.TakeLongest()
	others, _ := r.Group.OtherVoters()
	gauges := make(map[string]*pace.Gauge, len(others))
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range others {
		g := r.gauges[id]
		if g == nil {
			g = &pace.Gauge{}
		}
		gauges[id] = g
		report.Links[id] = g.Read()
		if order.Exchanges > 0 || g.Owes() {
			go g.Try(r.Ctx, max(order.Exchanges, 1), order.Ballast, func(ballast int) error {
				return r.exchange(r.forOrders, id, ballast, 0)
			})
		}
		if l := r.Peers.Link(id); l != nil && l.IsLate(pace.Round/10) {
			report.Late = append(report.Late, id)
		}
	}
	r.gauges, r.cases, r.ordered = gauges, order.Cases, time.Now()
	return report
}

// exchange sends some bytes to a member, and has it send some back. Work needs the ordinary link, so a trial fails without that.
func (r *Runner) exchange(links *bus.SideLinks, id string, there, back int) error {
	if r.Peers.Link(id) == nil {
		return bus.ErrLinkDown
	}
	var e wire.Encoder
	e.Uint(uint64(back))
	_, err := links.Call(id, rpc.Trial, append(e.Buf, make([]byte, there)...), r.DeliveryTimeout())
	return err
}

func handleTrial(fields *wire.Decoder) bus.RespondFunc {
	wanted := min(fields.Uint(), pace.MaxBallast)
	return func() ([]byte, error) { return make([]byte, wanted), nil }
}

func (r *Runner) handleDisk(*wire.Decoder) bus.RespondFunc {
	return func() ([]byte, error) {
		if r.Group.Raft() != nil && !r.checking.Swap(true) {
			r.Dir.Storage.CheckPresence() // a leader must not hand over to nodes that cannot vote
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

// verdictLasts spans an election.
const verdictLasts = 5 * time.Second

// Cases returns those of the leader, or none if this node has not heard them lately. The caller must not change them.
func (r *Runner) Cases() []pace.Case {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.ordered) > r.Scaled(verdictLasts) {
		return nil
	}
	return r.cases
}

// Limps returns the leader's verdict.
func (r *Runner) Limps() []pace.Limp { return pace.Verdict(r.Cases()) }

// IsLimping reports whether Limps has a subject.
func (r *Runner) IsLimping(subject pace.Subject) bool {
	return slices.ContainsFunc(r.Limps(), func(limp pace.Limp) bool { return limp.Subject == subject })
}
