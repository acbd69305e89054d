package failover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"holdfast/internal/drill"
	"holdfast/internal/lan"
)

const ownClients = 10 // number of load clients per node

// ownFault describes how to break a node of the cluster that the drill has started, and how to repair it.
type ownFault struct {
	verb            string
	breaks, repairs func(*ownNode) error
	returnKind      string
}

var pause = ownFault{"pause", (*ownNode).pause, (*ownNode).resume, drill.Resume}

var ownFaults = []ownFault{
	{"kill", (*ownNode).kill, (*ownNode).start, drill.Restart},
	pause,
	{"cut", (*ownNode).cut, (*ownNode).rejoin, drill.Rejoin},
	{"stop", (*ownNode).stop, (*ownNode).start, drill.Restart},
}

// drillOwn starts a three-node cluster in a temporary directory and runs the drill against it. It keeps the directory,
// with the nodes' data and logs, only if something went wrong.
func (c *Command) drillOwn() (*drill.Report, error) {
	if err := lan.Isolate(); err != nil {
		fmt.Println("drill: skipping the network partitions, because", err)
	}
	ctx, stop := interruptible()
	defer stop()
	dir, err := os.MkdirTemp("", "holdfast-drill-")
	if err != nil {
		return nil, err
	}
	fmt.Printf("drill: three nodes of its own, %d clients at each, for about 50 s\n", ownClients)
	if len(c.nodeFlags) > 0 {
		fmt.Println("drill: the nodes also get the flags in HOLDFAST_FLAGS")
	}
	report, err := runOwn(ctx, dir, c.nodeFlags)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, errors.Join(errors.New("interrupted before the first fault"), os.RemoveAll(dir))
	case err != nil:
		return nil, fmt.Errorf("%w; the logs are in %s", err, dir)
	}
	report.Settings.Add("Cluster", "three nodes on this machine, with %d clients at each", ownClients)
	report.Settings.AddFlags(c.nodeFlags)
	if !report.Good() {
		report.Remarks = append(report.Remarks, "The nodes' data and logs are in "+dir+".")
		return report, nil
	}
	report.Remarks = append(report.Remarks, allUpRemarks[holdfastKind])
	return report, os.RemoveAll(dir)
}

func runOwn(ctx context.Context, dir string, flags []string) (*drill.Report, error) {
	cluster, err := newOwnCluster(dir, flags)
	if err != nil {
		return nil, err
	}
	defer cluster.close()
	if err := cluster.start(ctx); err != nil {
		return nil, err
	}
	fmt.Println("drill: a pause is the longest that any client of the surviving nodes waited for a reply")
	run := drill.Begin(os.Stdout, cluster.store.addrs(), drill.Options{
		Clients: ownClients, Interval: roundInterval, Dial: cluster.store.dial, Deliveries: true,
	})
	shortened := announceInterrupt(ctx, run)
	order, err := cluster.injectAll(ctx, run)
	missing := cluster.store.awaitAllUp(ctx, run, gracePeriod)
	report := run.Finish(run.Serving())
	report.Missing = missing
	report.Unfinished = errors.Join(err, report.Unfinished)
	report.Order, report.Shortened = order, shortened()
	return report, nil
}

// injectAll injects each fault that this machine supports, and returns the names of their kinds. If ctx ends, it
// finishes the fault in progress and stops.
func (c *ownCluster) injectAll(ctx context.Context, run *drill.Run) (made []string, err error) {
	if err := run.MeasureBaseline(); err != nil {
		return nil, err
	}
	made = []string{drill.NoFault}
	for _, plan := range c.plans() {
		leader, follower, err := c.roles(ctx)
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			return made, err
		}
		step := plan(leader, follower)
		made = append(made, step.Kind)
		if err := run.Inject(step); err != nil {
			return made, fmt.Errorf("%s: %w", step.Victim, err)
		}
	}
	return made, nil
}

// plan builds a drill step once the current leader and one of its followers are known.
type plan func(leader, follower *ownNode) drill.Step

func (c *ownCluster) plans() (all []plan) {
	for _, f := range ownFaults {
		if f.returnKind == drill.Rejoin && !lan.Inside() {
			continue
		}
		all = append(all,
			func(leader, _ *ownNode) drill.Step { return f.step("leader", leader) },
			func(_, follower *ownNode) drill.Step { return f.step("follower", follower) })
	}
	if lan.Inside() {
		all = append(all, c.cutFollowersLink, cutLeaderLink)
	}
	all = append(all, handOver)
	return append(all, slices.Repeat([]plan{pauseBriefly}, briefPauses())...)
}

func (c *ownCluster) cutFollowersLink(leader, follower *ownNode) drill.Step {
	other := c.nodes[slices.IndexFunc(c.nodes, func(n *ownNode) bool { return n != leader && n != follower })]
	cut := func(cut bool) error { return follower.place.CutFrom(other.place, cut) }
	return drill.LinkStep(drill.FollowersLink, follower.id+", "+other.id, cut, func() { time.Sleep(drill.LinkCut) })
}

func cutLeaderLink(leader, follower *ownNode) drill.Step {
	cut := func(cut bool) error { return follower.place.CutFrom(leader.place, cut) }
	return drill.LeaderLinkStep(follower.id, follower.addr, cut, func() error { return follower.awaitReady(context.Background()) })
}

func handOver(leader, follower *ownNode) drill.Step {
	return drill.Step{Kind: "failover-leader", Victim: leader.id, Break: follower.takeOver}
}

// briefPauses returns how many times the drill briefly freezes the leader, to look for stale reads when it resumes. The
// reads race with the messages that tell the resumed node of the new leader, and arrive first only about one time in
// three. A network partition has no such race, so fewer freezes suffice if the drill can create partitions.
func briefPauses() int {
	if lan.Inside() {
		return 4
	}
	return 12
}

func pauseBriefly(leader, _ *ownNode) drill.Step {
	step := pause.step("brief-leader", leader)
	step.IsBrief = true
	return step
}

func (f ownFault) step(role string, n *ownNode) drill.Step {
	return drill.Step{
		Kind: f.verb + "-" + role, Victim: n.id, Addr: n.addr, Return: f.returnKind,
		Break:      func() error { return f.breaks(n) },
		Repair:     func() error { return f.repairs(n) },
		AwaitReady: func() error { return n.awaitReady(context.Background()) },
	}
}
