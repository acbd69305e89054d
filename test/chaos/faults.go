//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"holdfast/test/internal/faults"
	"holdfast/test/internal/host"
	"holdfast/test/kit/harness"
)

// action does a fault of package faults to a cluster of real processes. Repair ends it.
type action = func(a *arena, victims []*harness.Node, dice *rand.Rand) error

var actions = map[string]action{
	"kill":      each((*harness.Node).Kill),
	"stop":      each((*harness.Node).Stop),
	"pause":     each((*harness.Node).Pause),
	"power":     func(a *arena, victims []*harness.Node, _ *rand.Rand) error { return a.cutPower(victims) },
	"crash":     crash,
	"restarts":  restartLeader,
	"failover":  failOver,
	"failovers": failOver,
	"full":      fillDisks,
	"slow-disk": slowDisks,
	"cut":       cut("cut"),
	"deaf":      cut("deaf"),
	"mute":      cut("mute"),
	"split":     cut("split"),
	"bridge":    cut("bridge"),
	"ring":      cut("ring"),
	"flap":      flap,
	"delay":     weather(func(dice *rand.Rand) host.Weather { return host.Weather{Delay: upTo(dice, 100*time.Millisecond)} }),
	"jitter": weather(func(dice *rand.Rand) host.Weather {
		return host.Weather{Delay: upTo(dice, 5*time.Millisecond), Jitter: upTo(dice, 60*time.Millisecond)}
	}),
	"loss":      weather(func(dice *rand.Rand) host.Weather { return host.Weather{Loss: 0.01 + 0.3*dice.Float64()} }),
	"duplicate": weather(func(dice *rand.Rand) host.Weather { return host.Weather{Duplicate: 0.1 + 0.8*dice.Float64()} }),
	"reorder": weather(func(dice *rand.Rand) host.Weather {
		return host.Weather{Delay: upTo(dice, 20*time.Millisecond), Reorder: 0.25 + 0.5*dice.Float64()}
	}),
	"storm": weather(func(dice *rand.Rand) host.Weather {
		return host.Weather{
			Delay: upTo(dice, 20*time.Millisecond), Jitter: upTo(dice, 40*time.Millisecond),
			Loss: 0.1 * dice.Float64(), Duplicate: 0.2 * dice.Float64(), Reorder: 0.2 * dice.Float64(),
		}
	}),
	"snapshots": takeSnapshots,
	"jump":      jumpClocks,
	"drift":     driftClocks,
	"hour":      setClockWrong,
	"empty":     emptyDisk,
	"damage":    damageDisk,
	"leave":     leave,
	"join":      join,
}

func (a *arena) Members() (nodes []*harness.Node, leader *harness.Node) { return a.Nodes, a.leader() }

func (a *arena) Do(fault string, victims []*harness.Node, dice *rand.Rand) {
	if err := actions[fault](a, victims, dice); err != nil {
		a.find("%s of %v: %v", fault, victims, err)
	}
}

// Repair ends all faults. If a node has ended by itself, that is a finding, unless its disk was
// full.
func (a *arena) Repair() {
	var errs []error
	for _, n := range a.Nodes {
		n.Resume() // an error means that the node does not run: see below
		disk := a.hostOf(n).Disk
		errs = append(errs, disk.Fast(), disk.Free(), a.setClock(n, 0))
	}
	a.repairWires()
	for _, n := range a.Nodes {
		if n.Crashed() {
			a.Note("%v has ended: %s", n, tail(n.Log()))
			if !a.isExempt(n) {
				a.find("%v has ended by itself:\n%s", n, tail(n.Log()))
			}
		}
		if !n.Running() {
			errs = append(errs, n.Start())
		}
		a.setExempt(n, false)
	}
	if err := errors.Join(errs...); err != nil {
		a.find("repair: %v", err)
	}
}

// recovery is how long the cluster may take to be ready once everything is repaired.
const recovery = 90 * time.Second

func (a *arena) Ready() bool {
	begun := time.Now()
	err := a.WaitReady(recovery)
	a.longestRecovery = max(a.longestRecovery, time.Since(begun))
	if err != nil {
		a.find("not ready: %v", err)
	}
	a.setAway(nil)
	return err == nil
}

func upTo(dice *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(dice.Int64N(int64(most)))
}

// all does something to each node. It goes on after an error.
func all(nodes []*harness.Node, do func(*harness.Node) error) error {
	var errs []error
	for _, n := range nodes {
		if err := do(n); err != nil {
			errs = append(errs, fmt.Errorf("%v: %w", n, err))
		}
	}
	return errors.Join(errs...)
}

func each(do func(*harness.Node) error) action {
	return func(_ *arena, victims []*harness.Node, _ *rand.Rand) error { return all(victims, do) }
}

// cutPower kills nodes, and their disks lose what was not fsynced.
func (a *arena) cutPower(nodes []*harness.Node) error {
	if err := all(nodes, (*harness.Node).Kill); err != nil {
		return err
	}
	return all(nodes, func(n *harness.Node) error {
		disk := a.hostOf(n).Disk
		return errors.Join(disk.Fast(), disk.CutPower()) // a frozen file system cannot be unmounted
	})
}

// crash kills the victims and starts them again. The next call kills them while they start.
func crash(a *arena, victims []*harness.Node, dice *rand.Rand) error {
	for _, n := range victims {
		if err := n.Kill(); err != nil && !a.isExempt(n) {
			return err
		}
	}
	err := all(victims, (*harness.Node).Start)
	time.Sleep(20*time.Millisecond + upTo(dice, 600*time.Millisecond))
	return err
}

// restartLeader stops the leader, which hands leadership over first, and starts it again.
func restartLeader(a *arena, _ []*harness.Node, _ *rand.Rand) error {
	leader := a.leader()
	if leader == nil {
		time.Sleep(50 * time.Millisecond)
		return nil
	}
	if err := leader.Stop(); err != nil && !a.isExempt(leader) {
		return fmt.Errorf("stop %v: %w", leader, err)
	}
	if err := leader.Start(); err != nil {
		return err
	}
	for range 20 {
		if leader.Ready() == nil {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil
}

// failOver sends CLUSTER FAILOVER to a node that does not lead. When nothing else is broken,
// leadership moves several times a second.
func failOver(a *arena, _ []*harness.Node, dice *rand.Rand) error {
	if leader := a.leader(); leader != nil {
		others := a.Others(leader)
		command(others[dice.IntN(len(others))], time.Second, "CLUSTER", "FAILOVER")
	}
	time.Sleep(50 * time.Millisecond)
	return nil
}

func takeSnapshots(a *arena, _ []*harness.Node, _ *rand.Rand) error {
	for _, n := range a.Nodes {
		command(n, 200*time.Millisecond, "BGSAVE")
	}
	time.Sleep(50 * time.Millisecond)
	return nil
}

// command sends a command to a node that may be broken. The reply does not matter.
func command(n *harness.Node, timeout time.Duration, args ...string) {
	if c, err := n.Dial(); err == nil {
		c.SetDeadline(time.Now().Add(timeout))
		c.Do(args...)
		c.Close()
	}
}

// fillDisks leaves no room, or less than a megabyte. Nodes with a full disk may end by themselves.
func fillDisks(a *arena, victims []*harness.Node, dice *rand.Rand) error {
	leave := int64(0)
	if dice.IntN(2) == 0 {
		leave = dice.Int64N(1 << 20)
	}
	return all(victims, func(n *harness.Node) error {
		a.setExempt(n, true)
		return a.hostOf(n).Disk.Fill(leave)
	})
}

func (a *arena) setExempt(n *harness.Node, yes bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.exempt[n] = yes
}

func (a *arena) isExempt(n *harness.Node) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.exempt[n]
}

func slowDisks(a *arena, victims []*harness.Node, dice *rand.Rand) error {
	stall := 20*time.Millisecond + upTo(dice, 600*time.Millisecond)
	return all(victims, func(n *harness.Node) error {
		return a.hostOf(n).Disk.Slow(stall, 20*time.Millisecond, time.Minute)
	})
}

// cut cuts the wires that a fault is about: see faults.CutWires.
func cut(fault string) action {
	return func(a *arena, victims []*harness.Node, _ *rand.Rand) error {
		hosts := a.network.Hosts
		var broken []*host.Host
		for _, n := range victims {
			broken = append(broken, a.hostOf(n))
		}
		for _, ends := range faults.CutWires(fault, hosts[:len(a.Nodes)], []*host.Host{a.outside}, broken) {
			a.network.Wire(slices.Index(hosts, ends[0]), slices.Index(hosts, ends[1])).Cut(true)
		}
		return nil
	}
}

func flap(a *arena, victims []*harness.Node, dice *rand.Rand) error {
	cut("cut")(a, victims, dice)
	time.Sleep(upTo(dice, 600*time.Millisecond))
	a.network.Wires(func(_, _ int, w *host.Wire) { w.Cut(false) })
	time.Sleep(upTo(dice, 600*time.Millisecond))
	return nil
}

// weather changes the wires to and from the victims.
func weather(choose func(*rand.Rand) host.Weather) action {
	return func(a *arena, victims []*harness.Node, dice *rand.Rand) error {
		weather := choose(dice)
		a.Note("%+v", weather)
		a.network.Wires(func(from, to int, w *host.Wire) {
			if slices.ContainsFunc(victims, func(n *harness.Node) bool { return a.index(n) == from || a.index(n) == to }) {
				w.SetWeather(weather)
			}
		})
		return nil
	}
}

// repairWires ends what cut and weather have done.
func (a *arena) repairWires() {
	a.network.Wires(func(_, _ int, w *host.Wire) {
		w.Cut(false)
		w.SetWeather(host.Weather{})
	})
}
