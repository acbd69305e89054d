package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"holdfast/internal/drill"
	"holdfast/internal/lan"
	"holdfast/test/kit/harness"
)

// store is a replicated store with three nodes: Holdfast, or one that it is compared with.
type store interface {
	name() string
	nodes() []*harness.Node
	// leader waits until all nodes serve and agree, and returns the leader.
	leader() (*harness.Node, error)
	// crowds returns the groups of clients when this node will be broken.
	crowds(victim *harness.Node) []crowd
	// dial returns a client with its usual behaviour after errors.
	dial(addr string) (drill.Conn, error)
	// stop ends a node in the recommended way. repair brings a broken node back; start is the
	// function that starts or resumes it.
	stop(n *harness.Node) error
	repair(n *harness.Node, start func() error) error
	// deadlines reports whether one command can set a value with a deadline.
	deadlines() bool
	// heals estimates the time from a fault until all nodes agree again.
	heals() time.Duration
	// equal returns an error if the states of the nodes differ. Stores that cannot tell return
	// nil.
	equal() error
	close()
}

// crowd is a group of clients that see a fault in the same way.
type crowd struct {
	name  string
	addrs []string
	share int // number of clients at each address, in thirds of all
}

const (
	warmUp       = 300 * time.Millisecond // between the first replies to new clients and the fault
	watchPeers   = 600 * time.Millisecond // least time to watch clients after the fault
	serveTimeout = 60 * time.Second       // how long clients may be without any reply
	healTimeout  = 90 * time.Second       // how long a store may take until all its nodes agree again

	commandTimeout = 3 * time.Second // for all clients; the default of go-redis
)

// comparison breaks several stores in turn.
type comparison struct {
	peers    []store // Holdfast is the first
	holdfast holdfast
	degrader *degrader
	clients  int
	interval time.Duration
	rounds   int
	shared   int // rounds with all stores; the others have only Holdfast
	rand     *rand.Rand
	began    time.Time
	results  map[result]*outcome
	states   map[string]state // of Holdfast before a fault, by kind
	faults   map[string]int   // by store
	early    string           // why it ended before the last fault; "": it did not
}

// result identifies a measurement: a kind of fault, and the clients that saw it.
type result struct {
	kind, crowd string
}

type outcome struct {
	peer     string
	pauses   drill.Pauses
	findings drill.Findings
}

// compare runs the comparison and reports whether Holdfast kept its guarantees.
func (o *options) compare(ctx context.Context, dir string, chosen []kind) (good bool, err error) {
	chosen = slices.DeleteFunc(slices.Clone(chosen), func(k kind) bool { return !k.leader && k.name != drill.NoFault })
	if len(chosen) == 0 {
		return false, errors.New("of these kinds of fault none breaks a leader")
	}
	c := &comparison{
		clients: o.clients, interval: o.interval(), rounds: o.rounds, shared: o.others, rand: rand.New(rand.NewPCG(o.seed, 0)),
		results: map[result]*outcome{}, states: map[string]state{}, faults: map[string]int{},
	}
	c.degrader = newDegrader()
	defer c.degrader.close()
	redis.SetLogger(noLog{})
	binary, err := harness.Build(dir)
	if err != nil {
		return false, err
	}
	s := newSettings(o, binary)
	defer func() {
		for _, p := range c.peers {
			p.close()
		}
	}()
	for _, start := range []func(dir string) (store, drill.Settings, error){
		func(dir string) (store, drill.Settings, error) {
			h, err := startHoldfast(binary, dir, 0, o)
			return h, drill.Settings{{Name: "Holdfast in the comparison", Value: "three nodes; clients are go-redis with its defaults and three addresses, of which each begins at its own"}}, err
		}, startSentinel, startEtcd,
	} {
		p, how, err := start(filepath.Join(dir, fmt.Sprintf("store%d", len(c.peers)+1)))
		if p != nil {
			c.peers = append(c.peers, p)
		}
		if err == nil && chosen[0].isDegradation() {
			err = c.degrader.prepare(p)
		}
		if err != nil {
			return false, err
		}
		s = append(s, how...)
	}
	c.holdfast = c.peers[0].(holdfast)
	if err := c.holdfast.fill(); err != nil {
		return false, err
	}
	s.Add("Sessions stored beforehand", "%s in Holdfast, and none in the others", drill.Thousands(o.stored))
	addNetwork(&s, lan.Inside())
	fmt.Printf("drill: three stores of three nodes, %d clients of each, %s, seed %d\n", 3*o.clients, o.pace(), o.seed)
	ctx, cancel := o.limited(ctx, c.estimate(chosen))
	defer cancel()
	c.began = time.Now()
	failed := c.run(ctx, chosen)
	if failed != nil { // the report still has what was done before
		c.early = "ended by an error"
	}
	r := &comparisonReport{kinds: chosen, results: c.results, faults: c.faults, lasted: time.Since(c.began), settings: s, shortened: c.early, states: c.states, load: o.load}
	for _, p := range c.peers {
		if failed != nil {
			break // a node may still be broken
		}
		if err := p.equal(); err != nil {
			r.differ = append(r.differ, fmt.Errorf("%s: %w", p.name(), err))
		}
	}
	r.print(os.Stdout)
	if o.report != "" {
		if err := drill.WritePage(o.report, r.page()); err != nil {
			return false, err
		}
		fmt.Println("report:", o.report)
	}
	return r.good(), failed
}

// estimate returns the expected time, from experience with the stores.
func (c *comparison) estimate(chosen []kind) (total time.Duration) {
	for _, k := range chosen {
		for _, p := range c.peers {
			rounds := c.shared
			switch {
			case !c.takes(p, k):
				continue
			case p == c.holdfast && k.name != drill.NoFault:
				rounds = c.rounds
			}
			each := warmUp + watchPeers + 500*time.Millisecond
			if k.name != drill.NoFault {
				each += p.heals()
			}
			if k.isDegradation() {
				each += degradationsApart / 3
			}
			total += each * time.Duration(rounds)
		}
	}
	return total
}

// takes reports whether a store gets a kind of fault. Only Holdfast is cut off, or told to change
// its leader while all nodes run.
func (c *comparison) takes(p store, k kind) bool {
	return p == c.holdfast || !k.cut && !k.planned
}

// together reports whether a round has all stores. Such rounds are spread evenly.
func (c *comparison) together(round int) bool {
	return (round+1)*c.shared/c.rounds > round*c.shared/c.rounds
}

func (c *comparison) run(ctx context.Context, chosen []kind) error {
	for round := range c.rounds {
		turns := c.peers
		if !c.together(round) {
			turns = c.peers[:1]
		}
		for _, i := range c.rand.Perm(len(chosen)) {
			k := chosen[i]
			if k.name == drill.NoFault && !c.together(round) {
				continue
			}
			for j := range turns { // the order changes, so that no store always follows the same one
				p := turns[(j+round+i)%len(turns)]
				if c.early = shortened(ctx); c.early != "" {
					return nil
				}
				if !c.takes(p, k) {
					continue
				}
				if err := c.fault(p, k, round); err != nil {
					return fmt.Errorf("%s, %s in round %d: %w", p.name(), k.name, round+1, err)
				}
				if k.name != drill.NoFault {
					c.faults[p.name()]++
				}
			}
		}
	}
	return nil
}

// crowds returns the groups of clients for a fault. Clients of a silent node wait for their own
// time limit, which is some seconds. To save time they are there only in rounds with all stores.
// Clients of a node that is cut off are left out: they could go nowhere. Nor would those of a degraded node.
func (c *comparison) crowds(p store, k kind, victim *harness.Node, round int) []crowd {
	crowds := p.crowds(victim)
	switch {
	case k.planned: // no node breaks: all clients are in one group
		all := crowds[0]
		all.addrs = append(all.addrs, victim.Addr)
		return []crowd{all}
	case k.cut, k.isDegradation(), k.silent && !c.together(round):
		return crowds[:1]
	}
	return crowds
}

// fault starts new clients, breaks the leader, waits until all clients are served again, repairs the
// node and checks the guarantees. At the end it removes the clients' keys, so that every fault finds
// the same store.
func (c *comparison) fault(p store, k kind, round int) error {
	c.degrader.rest(p)
	victim, err := p.leader()
	if err != nil {
		return err
	}
	interval := c.interval
	if k.loaded {
		interval = 0
	}
	crowds := c.crowds(p, k, victim, round)
	var loads []*drill.Load
	for i, crowd := range crowds {
		loads = append(loads, drill.Start(crowd.addrs, drill.Options{
			Clients: crowd.share * c.clients, Interval: interval, Dial: p.dial,
			Prefix:      fmt.Sprintf("%d.%s.%d.", round, k.name, i),
			NoDeadlines: !p.deadlines(),
		}))
	}
	defer func() {
		for _, load := range loads {
			load.Stop()
		}
	}()
	for _, load := range loads {
		if err := load.Served(serveTimeout); err != nil {
			return err
		}
	}
	wait := warmUp + time.Duration(c.rand.IntN(100))*time.Millisecond
	if p != c.holdfast {
		time.Sleep(wait)
	} else if err := noteState(c.states, k, victim, wait); err != nil {
		return err
	}

	pauses, err := c.measure(p, k, victim, loads)
	if err != nil {
		return err
	}
	for i, pause := range pauses {
		o := c.outcome(p, k, crowds[i].name)
		o.pauses = append(o.pauses, pause)
		fmt.Printf("%6.1fs  round %d  %-18s %-42s %9s ms\n", time.Since(c.began).Seconds(), round+1, k.name, crowds[i].name, drill.Millis(pause))
	}
	if k.repairs != nil {
		if err := k.repairs(p, victim); err != nil {
			return err
		}
	}
	if _, err := p.leader(); err != nil {
		return err
	}
	time.Sleep(watchPeers / 4)
	for i, load := range loads {
		load.Stop()
		findings, err := load.Verify(crowds[i].addrs[0])
		if err != nil {
			return err
		}
		if findings.Writes == 0 {
			return fmt.Errorf("%s: nobody was served at all", crowds[i].name)
		}
		c.outcome(p, k, crowds[i].name).add(findings)
		if f := findings; f.Bad() {
			fmt.Printf("%6.1fs  round %d  %-18s %-42s %d errors, %d lost, %d duplicated, %d stale\n",
				time.Since(c.began).Seconds(), round+1, k.name, crowds[i].name, f.Errors, f.Lost, f.Duplicated, f.Stale)
		}
		if err := load.Clear(crowds[i].addrs[0]); err != nil {
			return err
		}
	}
	return nil
}

// measure breaks a node, and returns the pause of each load.
func (c *comparison) measure(p store, k kind, victim *harness.Node, loads []*drill.Load) (pauses []time.Duration, err error) {
	if k.isDegradation() {
		recovery, err := c.degrader.measure(p, k, victim, loads[0])
		return []time.Duration{recovery}, err
	}
	for _, load := range loads {
		load.Watch()
	}
	if k.breaks != nil {
		if err := k.breaks(p, victim); err != nil {
			return nil, err
		}
	}
	time.Sleep(watchPeers)
	for _, load := range loads {
		pause, err := load.Pause(serveTimeout)
		if err != nil { // it counts as a minute
			pause = serveTimeout
		}
		pauses = append(pauses, pause)
	}
	return pauses, nil
}

func (c *comparison) outcome(p store, k kind, crowd string) *outcome {
	at := result{k.name, crowd}
	if c.results[at] == nil {
		c.results[at] = &outcome{peer: p.name()}
	}
	return c.results[at]
}

func (o *outcome) add(f drill.Findings) {
	sum := &o.findings
	sum.Writes, sum.Reads = sum.Writes+f.Writes, sum.Reads+f.Reads
	sum.Errors, sum.Unknown = sum.Errors+f.Errors, sum.Unknown+f.Unknown
	sum.Lost, sum.Duplicated, sum.Stale = sum.Lost+f.Lost, sum.Duplicated+f.Duplicated, sum.Stale+f.Stale
	sum.Details = append(sum.Details, f.Details...)
	sum.Details = sum.Details[:min(len(sum.Details), 20)]
}
