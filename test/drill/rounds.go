package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/mattn/go-isatty"

	"holdfast/test/internal/loadgen"
	"holdfast/test/kit/harness"
)

const (
	watch        = time.Second      // least time to watch clients after a fault
	settle       = time.Second      // further time after a node's return, until the next fault
	readyTimeout = 90 * time.Second // enough for a node with millions of keys on a busy machine
	questions    = 30               // to a paused node
)

// drill is a cluster with its clients, and the measurements.
type drill struct {
	holdfast
	agents   []*harness.Node // see agents.go
	limps    *limps
	load     *loadgen.Load
	timeline *loadgen.Timeline
	total    int // number of rounds
	rest     time.Duration
	states   map[string]state // before a fault, by kind
	pauses   map[string]loadgen.Pauses
	returns  loadgen.Pauses // how long nodes took until they were ready again
	faults   []fault
	early    string // why it ended before the last fault; "": it did not
	screen   bool
}

// fault is a fault that was made. Times count from the beginning of the drill.
type fault struct {
	kind         string
	victim       string
	at, back     time.Duration // when the node was broken, and when its return began
	pause, after time.Duration // of clients of the other nodes
}

// drill runs the drill and reports whether all promises were kept.
func (o *options) drill(ctx context.Context, dir string, chosen []kind) (good bool, err error) {
	binary, err := harness.Build(dir)
	if err != nil {
		return false, err
	}
	d := &drill{
		total: o.rounds, rest: o.interval(), states: map[string]state{},
		pauses: map[string]loadgen.Pauses{}, screen: isatty.IsTerminal(os.Stdout.Fd()),
	}
	d.limps = newLimps()
	defer d.limps.close()
	base, _ := strconv.Atoi(os.Getenv("HOLDFAST_BASE"))
	d.holdfast, err = startHoldfast(binary, dir, base, o.seed, o.plain)
	defer d.close()
	if err == nil && chosen[0].isLimp() {
		err = d.limps.prepare(d.holdfast)
	}
	if err == nil && o.agents {
		err = d.startAgents()
	}
	if err != nil {
		return false, err
	}
	s := newSettings(o, binary)
	s.add("Sessions stored beforehand", "%s", thousands(o.stored))
	s.network(d.lan != nil)
	fmt.Printf("drill: three nodes, %s, %s, %s sessions, seed %d\n", o.crowd(), o.pace(), thousands(o.stored), o.seed)
	var estimate time.Duration
	for _, k := range chosen {
		estimate += k.lasts() * time.Duration(o.rounds)
		if k.name != calm && !k.silent && !k.planned { // the process reads its snapshot when it starts again
			estimate += time.Duration(o.stored*o.rounds) * 3 * time.Microsecond
		}
	}
	if err := d.fill(o.stored); err != nil {
		return false, err
	}
	ctx, cancel := o.limited(ctx, estimate)
	defer cancel()

	d.timeline = loadgen.NewTimeline()
	d.load = loadgen.Start(d.targets(), loadgen.Options{Clients: o.clients, Interval: o.interval(), Timeline: d.timeline, Dial: d.dial})
	if err := d.rounds(ctx, chosen); err != nil {
		d.load.Stop()
		fmt.Println(d.load.Findings())
		return false, err
	}
	r, err := d.finish()
	if err != nil {
		return false, err
	}
	r.settings, r.shortened, r.load, r.stored, r.agents = s, d.early, o.load, o.stored, o.agents
	r.print(os.Stdout)
	if o.report != "" {
		if err := writePage(o.report, r.page()); err != nil {
			return false, err
		}
		fmt.Println("report:", o.report)
	}
	return r.good(), nil
}

func (d *drill) dial(addr string) (loadgen.Conn, error) {
	if d.lan != nil {
		return d.lan.dial(addr)
	}
	return harness.Dial(addr)
}

// fill stores sessions.
func (d *drill) fill(sessions int) error {
	value := strings.Repeat("session+", 300/8)
	fill := func() error {
		return harness.Fill(d.Nodes[0].Addr, sessions, func(i int) []string {
			return []string{"SET", fmt.Sprintf("sess:%024d", i), value, "EX", "86400"}
		})
	}
	if d.lan != nil {
		return d.lan.places[0].enter(fill)
	}
	return fill()
}

// rounds makes each kind of fault once in each round, in random order.
func (d *drill) rounds(ctx context.Context, chosen []kind) error {
	time.Sleep(settle)
	for round := range d.total {
		for _, i := range d.rand.Perm(len(chosen)) {
			if d.early = shortened(ctx); d.early != "" {
				return nil
			}
			if err := d.fault(round, chosen[i]); err != nil {
				return fmt.Errorf("%s in round %d: %w", chosen[i].name, round+1, err)
			}
		}
	}
	if d.screen {
		fmt.Print("\r\x1b[K")
	}
	return nil
}

// fault breaks one node and mends it.
func (d *drill) fault(round int, k kind) error {
	if k.name == calm {
		pause, err := d.load.Measure(watch, func() error { return nil })
		d.note(round, calm, "", pause)
		return err
	}
	if k.isLimp() {
		return d.limp(round, k)
	}
	victim, err := d.victim(k.leader)
	if err != nil {
		return err
	}
	wait := 100*time.Millisecond + time.Duration(d.rand.IntN(100))*time.Millisecond
	if k.loaded {
		d.load.Rest(0)
		defer d.load.Rest(d.rest)
		wait += settle
	}
	if err := noteState(d.states, k, victim, wait); err != nil {
		return err
	}
	made := fault{kind: k.name, victim: victim.Name}
	if k.planned {
		return d.handOver(round, k, victim, made)
	}

	ask, broken := 0, watch
	if k.silent { // other nodes go on meanwhile, so that the node's state becomes outdated
		ask, broken = questions, watch+watch/4
	}
	asked, err := d.load.Prepare(victim.Addr, ask)
	if err != nil {
		return err
	}
	defer asked.Close()
	d.load.Down(victim.Addr)
	made.pause, err = d.load.Measure(broken, func() error {
		made.at = time.Since(d.timeline.Began)
		return k.breaks(d.holdfast, victim)
	})
	if err != nil {
		return err
	}
	d.note(round, k.name, victim.Name, made.pause)

	if err := asked.Ask(); err != nil {
		return err
	}
	made.after, err = d.load.Measure(watch+settle, func() error {
		made.back = time.Since(d.timeline.Began)
		if err := k.mends(d.holdfast, victim); err != nil {
			return err
		}
		err := victim.WaitReady(readyTimeout)
		d.returns = append(d.returns, time.Since(d.timeline.Began)-made.back)
		return err
	})
	if err != nil {
		return err
	}
	d.note(round, k.back(), victim.Name, made.after)
	if err := asked.Answers(); err != nil {
		return err
	}
	d.faults = append(d.faults, made)
	d.load.Up(victim.Addr)
	return nil
}

// handOver makes a fault that leaves nothing to mend, and excuses no client.
func (d *drill) handOver(round int, k kind, leader *harness.Node, made fault) (err error) {
	made.pause, err = d.load.Measure(watch+settle, func() error {
		made.at = time.Since(d.timeline.Began)
		err := k.breaks(d.holdfast, leader)
		made.back = time.Since(d.timeline.Began)
		return err
	})
	if err != nil {
		return err
	}
	d.note(round, k.name, leader.Name, made.pause)
	d.faults = append(d.faults, made)
	return nil
}

// note keeps a pause and prints it.
func (d *drill) note(round int, row, victim string, pause time.Duration) {
	d.pauses[row] = append(d.pauses[row], pause)
	line := fmt.Sprintf("%6.1fs  round %d of %d  %-18s %-2s  %8s ms", time.Since(d.timeline.Began).Seconds(), round+1, d.total, row, victim, ms(pause))
	if d.screen {
		fmt.Printf("\r\x1b[K%s", line)
	} else {
		fmt.Println(line)
	}
}

// finish stops the clients and checks the promises.
func (d *drill) finish() (*report, error) {
	lasted := time.Since(d.timeline.Began)
	d.load.Stop()
	moments := d.timeline.Moments()
	moments = moments[:min(len(moments), int(lasted/loadgen.Tick))] // without the last one, which is not over
	findings, err := d.load.Verify(d.Nodes[d.rand.IntN(len(d.Nodes))].Addr)
	if err != nil {
		return nil, err
	}
	return &report{pauses: d.pauses, returns: d.returns, faults: d.faults, moments: moments, findings: findings, differ: d.Agree(), lasted: lasted, states: d.states}, nil
}
