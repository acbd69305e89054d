package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"holdfast/internal/drill"
	"holdfast/test/kit/harness"
)

const readyTimeout = 90 * time.Second // enough for a node with millions of keys on a busy machine

// trial is a cluster with its clients, and the measurements.
type trial struct {
	holdfast
	agents   []*harness.Node // see agents.go
	degrader *degrader
	run      *drill.Run
	total    int // number of rounds
	brief    bool
	rest     time.Duration
	states   map[string]state // before a fault, by kind
	early    string           // why it ended before the last fault; "": it did not
}

// drill runs the drill and reports whether all guarantees were kept.
func (o *options) drill(ctx context.Context, dir string, chosen []kind) (good bool, err error) {
	binary, err := harness.Build(dir)
	if err != nil {
		return false, err
	}
	d := &trial{total: o.rounds, brief: o.brief, rest: o.interval(), states: map[string]state{}}
	d.degrader = newDegrader()
	defer d.degrader.close()
	base, _ := strconv.Atoi(os.Getenv("HOLDFAST_BASE"))
	d.holdfast, err = startHoldfast(binary, dir, base, o)
	defer d.close()
	if err == nil && chosen[0].isDegradation() {
		err = d.degrader.prepare(d.holdfast)
	}
	if err == nil && o.agents {
		err = d.startAgents()
	}
	if err != nil {
		return false, err
	}
	s := newSettings(o, binary)
	s.Add("Sessions stored beforehand", "%s", drill.Thousands(o.stored))
	addNetwork(&s, d.lan != nil)
	fmt.Printf("drill: three nodes, %s, %s, %s sessions, seed %d\n", o.crowd(), o.pace(), drill.Thousands(o.stored), o.seed)
	var estimate time.Duration
	for _, k := range chosen {
		estimate += k.lasts() * time.Duration(o.rounds)
		if k.name != drill.NoFault && !k.silent && !k.planned { // the process reads its snapshot when it starts again
			estimate += d.loads() * time.Duration(o.rounds)
		}
	}
	if err := d.fill(); err != nil {
		return false, err
	}
	ctx, cancel := o.limited(ctx, estimate)
	defer cancel()

	d.run = drill.Begin(os.Stdout, d.targets(), drill.Options{Clients: o.clients, Interval: o.interval(), Dial: d.dial, Deliveries: true})
	if err := d.rounds(ctx, chosen); err != nil {
		d.run.Load.Stop()
		fmt.Println(d.run.Load.Findings())
		return false, err
	}
	r := d.run.Finish(d.Nodes[d.rand.IntN(len(d.Nodes))].Addr)
	r.Compared, r.Differ = true, d.Agree()
	r.Settings, r.Shortened = s, d.early
	r.Order = strings.Split(kindNames(), ",")
	r.Goals = o.goals(r, d.states)
	if o.agents {
		r.Served = "the agents"
	}
	printStatistics(r)
	return r.Good(), errors.Join(r.Unfinished, r.Publish(os.Stdout, o.report))
}

// dial connects a client to a node, from the node's own place. So a cut does not separate the two.
func (d *trial) dial(addr string) (drill.Conn, error) {
	var dialer drill.Dialer
	if d.lan != nil {
		dialer.From = d.lan.At(addr).DialContext
	}
	return dialer.Dial(addr)
}

// rounds makes each kind of fault once in each round, in random order.
func (d *trial) rounds(ctx context.Context, chosen []kind) error {
	time.Sleep(drill.Settle)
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
	return nil
}

// fault breaks one node and repairs it.
func (d *trial) fault(round int, k kind) error {
	d.run.Label = fmt.Sprintf("round %d of %d  ", round+1, d.total)
	if k.name == drill.NoFault {
		return d.run.MeasureBaseline()
	}
	if k.isDegradation() {
		return d.degrade(k)
	}
	if k.isBridge() {
		return d.cutLink(k)
	}
	victim, err := d.victim(k.leader)
	if err != nil {
		return err
	}
	wait := 100*time.Millisecond + time.Duration(d.rand.IntN(100))*time.Millisecond
	if k.loaded {
		d.run.Load.SetInterval(0)
		defer d.run.Load.SetInterval(d.rest)
		wait += drill.Settle
	}
	if err := noteState(d.states, k, victim, wait); err != nil {
		return err
	}
	step := drill.Step{Kind: k.name, Victim: victim.Name, Addr: victim.Addr, Break: func() error { return k.breaks(d.holdfast, victim) }}
	if !k.planned {
		step.IsBrief = d.brief
		step.Return = k.back()
		step.Repair = func() error { return k.repairs(d.holdfast, victim) }
		step.AwaitReady = func() error { return victim.WaitReady(readyTimeout) }
	}
	return d.run.Inject(step)
}
