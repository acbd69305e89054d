package failover

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"holdfast/internal/ctxtime"
	"holdfast/internal/drill"
	"holdfast/internal/timetext"
)

const (
	deployedClients = 2 // number of load clients per address

	// ttlMargin is added to --for to get the TTL of the drill's keys, so that no key expires before the final check,
	// even if repairing a node is slow.
	ttlMargin = time.Hour
)

func (c *Command) drillDeployed() (*drill.Report, error) {
	cluster, err := c.Resolve()
	if err != nil {
		return nil, err
	}
	const idLength = 8
	prefix := c.Prefix + strings.ToLower(rand.Text()[:idLength]) + ":" // random, so that two drills share no key
	s, err := openStore(cluster, prefix)
	if err != nil {
		return nil, err
	}
	for _, release := range s.releases {
		c.CompareRelease(release)
	}
	faults, err := c.newFaultInjector(s, cluster)
	if err != nil {
		return nil, err
	}
	fmt.Printf("drill: %d clients at each of %s for %s, with keys under %s\n",
		deployedClients, strings.Join(s.addrs(), ", "), timetext.Duration(c.For), prefix)
	if faults == nil {
		fmt.Println("drill: no fault is injected, so stop the leader yourself and bring it back; Ctrl-C ends the drill early")
	}
	if err := s.checkAllUp(s.servers[0].addr); err != nil {
		fmt.Println("drill: the cluster is not fully up yet, which it must be at the end:", drill.Printable(err.Error()))
	}
	report := c.observe(s, faults, prefix)
	report.Served = s.served()
	report.Settings.Add("Addresses", "%s, with %d clients at each", strings.Join(s.addrs(), ", "), deployedClients)
	report.Settings.Add("Keys", "%s*", prefix)
	c.addRemarks(report, s)
	return report, nil
}

// observe runs the load against a deployed store until --for has elapsed and every injected fault is repaired, and
// returns the report. faults is nil if the drill injects no faults.
func (c *Command) observe(s *store, faults *faultInjector, prefix string) *drill.Report {
	ctx, stop := interruptible()
	watching, endWatch := context.WithCancel(context.Background())
	failovers := s.watchLeader(watching)
	run := drill.Begin(os.Stdout, s.addrs(), drill.Options{
		Clients: deployedClients, Interval: roundInterval, Prefix: prefix, TTL: c.For + ttlMargin, Dial: s.dial, MayGoDown: s.nodes,
		Deliveries: s.kind == holdfastKind && s.undeliverable == nil,
	})
	shortened := announceInterrupt(ctx, run)
	var observer sync.WaitGroup
	observer.Go(func() { run.Observe(watching, failovers) })

	end := time.Now().Add(c.For)
	var err error
	if faults != nil {
		err = faults.repeat(ctx, run, end)
	}
	if err == nil {
		ctxtime.Sleep(ctx, time.Until(end))
	}
	missing := s.awaitAllUp(ctx, run, gracePeriod)
	why := shortened()
	stop() // nothing is left to repair, so another interrupt may terminate the process
	endWatch()
	observer.Wait()

	report := run.Finish(run.Serving())
	report.Missing = missing
	if report.Unfinished == nil {
		run.Load.Clear(run.Serving()) // if this fails or is skipped, the keys expire by their TTL
	}
	report.Unfinished, report.Shortened = errors.Join(err, report.Unfinished), why
	return report
}

// addRemarks adds caveats to the report that its counters do not show, for example that no failover happened. It also
// marks the drill as unfinished if --break never caused a failover.
func (c *Command) addRemarks(r *drill.Report, s *store) {
	remark := func(text string) { r.Remarks = append(r.Remarks, text) }
	if r.Missing == nil && r.Unfinished == nil {
		remark(allUpRemarks[s.kind])
	}
	switch {
	case s.kind == unknownKind:
		remark("The drill cannot tell whether there was a failover, nor an agent from a node, because INFO is not available to its user.")
	case len(r.Pauses(drill.Failover)) == 0:
		remark("The drill saw no failover, so this run does not show that the store survives one.")
		if c.Break != "" && s.kind == holdfastKind && r.Shortened == "" {
			r.Unfinished = cmp.Or(r.Unfinished, errors.New("--break has not made another node the leader"))
		}
	}
	if s.undeliverable != nil {
		remark("The drill has left out pub/sub messages and jobs: " + drill.Printable(s.undeliverable.Error()))
	}
	if r.Findings.Errors > 0 && s.kind == holdfastKind && len(s.servers) == 1 && len(s.nodes) == 1 {
		remark("Clients of a single node cannot fail over: name all nodes, or an agent.")
	}
	if r.Findings.Lost+r.Findings.Stale+r.Findings.BadJobs > 0 && s.hasEvicted() {
		remark("The store has evicted keys during the drill, which may explain the losses: it is short of memory.")
	}
}
