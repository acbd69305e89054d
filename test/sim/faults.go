package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"holdfast/test/internal/faults"
	"holdfast/test/kit/virtual"
)

// action does a fault of package faults to a simulated cluster. Repair ends it.
type action = func(w *world, victims []*host, dice *rand.Rand)

var actions = map[string]action{
	"kill":        each(func(h *host) { h.kill(false) }),
	"power":       each(func(h *host) { h.kill(true) }),
	"stop":        each(func(h *host) { h.world.running.Go(h.stop) }),
	"pause":       each((*host).pause),
	"crash":       crash,
	"voter-crash": crashVoter,
	"failover":    transferLeadership,
	"failovers":   transferLeadership,
	"full":        each(func(h *host) { h.setFull(true) }),
	"slow-disk":   slowDisks,
	"hung-disk":   hangDisks,
	"throttle":    throttle,
	"firewall":    degradeWires("firewall"),
	"mtu":         degradeWires("mtu"),
	"thin":        degradeWires("thin"),
	"cut":         cut("cut"),
	"deaf":        cut("deaf"),
	"mute":        cut("mute"),
	"split":       cut("split"),
	"bridge":      cut("bridge"),
	"ring":        cut("ring"),
	"flap":        flap,
	"delay":       func(w *world, _ []*host, dice *rand.Rand) { w.network.SetSlow(upTo(dice, 150*time.Millisecond)) },
	"resets":      func(w *world, _ []*host, dice *rand.Rand) { w.network.BreakConns(0.2 + 0.8*dice.Float64()) },
	"snapshots":   takeSnapshots,
	"jump":        jumpClocks,
	"hour":        setClockWrong,
	"empty":       func(_ *world, victims []*host, _ *rand.Rand) { victims[0].empty() },
	"damage":      func(w *world, victims []*host, dice *rand.Rand) { w.damage(victims[0], dice) },
	"leave":       func(w *world, victims []*host, dice *rand.Rand) { w.forget(victims[0], dice) },
	"swap":        swapAddresses,
	"reuse":       reuseAddress,
	"late-volume": mountLate,
	"old-copy":    restoreCopy,
	"new-id":      changeID,
	"flags":       mistype,
	"release":     changeRelease,
	"resize":      resizeCluster,
}

func (w *world) Members() (nodes []*host, leader *host) { return w.hosts, w.leading() }

func (w *world) Do(fault string, victims []*host, dice *rand.Rand) { actions[fault](w, victims, dice) }

// Repair ends all faults, but leaves the clocks as they were set.
func (w *world) Repair() {
	for _, undo := range slices.Backward(w.undo) {
		undo()
	}
	w.undo = nil
	for _, h := range w.hosts {
		h.resume()
		h.setFull(false)
		h.spare()
	}
	w.mu.Lock()
	w.lasting = nil
	w.mu.Unlock()
	w.network.Repair()
	for _, h := range w.hosts {
		w.revive(h)
	}
}

func upTo(dice *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(dice.Int64N(int64(most)))
}

func each(do func(*host)) action {
	return func(_ *world, victims []*host, _ *rand.Rand) {
		for _, h := range victims {
			do(h)
		}
	}
}

// crash cuts the power of the victims at one of their next fsyncs, and again while they start.
func crash(_ *world, victims []*host, dice *rand.Rand) {
	for _, h := range victims {
		h.crashAgain(60)
	}
	time.Sleep(upTo(dice, 200*time.Millisecond))
}

// crashVoter lets two candidates that do not reach each other ask the same node for its vote. The
// node crashes each time that it has written something down, and may have forgotten its vote.
func crashVoter(w *world, victims []*host, dice *rand.Rand) {
	cut("bridge")(w, victims, dice)
	victims[0].crashAgain(12)
	time.Sleep(time.Millisecond + upTo(dice, 20*time.Millisecond))
}

// slowDisks lets fsyncs take several round trips. A victim then confirms and serves reads while it lacks the latest entries.
func slowDisks(w *world, victims []*host, dice *rand.Rand) {
	w.slowDisks(victims, upTo(dice, 100*time.Millisecond))
}

func (w *world) slowDisks(victims []*host, latency time.Duration) {
	for _, h := range victims {
		if p := h.alive(); p != nil {
			before := p.disk.Pace.Swap(int64(latency))
			w.atRepair(func() { p.disk.Pace.Store(before) })
		}
	}
}

// cut cuts the wires that a fault is about until the next Repair.
func cut(fault string) action {
	return func(w *world, victims []*host, _ *rand.Rand) {
		wires := w.wires(fault, victims)
		w.mu.Lock()
		w.lasting = append(w.lasting, wires...)
		w.mu.Unlock()
		w.network.SetCut(true, wires...)
	}
}

func flap(w *world, victims []*host, dice *rand.Rand) {
	for _, cut := range []bool{true, false} {
		w.setCut(cut, "cut", victims)
		time.Sleep(upTo(dice, 300*time.Millisecond))
	}
}

// setCut cuts or repairs the wires that a fault is about, except those that a lasting fault has cut. To repair a part of these
// would let a mute node lead, and serve its own clients, while no agent hears it.
func (w *world) setCut(cut bool, fault string, victims []*host) {
	wires := w.wires(fault, victims)
	w.mu.Lock()
	wires = slices.DeleteFunc(wires, func(wire virtual.Wire) bool { return slices.Contains(w.lasting, wire) })
	w.mu.Unlock()
	w.network.SetCut(cut, wires...)
}

// wires returns the wires that a fault is about: see faults.CutWires.
func (w *world) wires(fault string, victims []*host) (wires []virtual.Wire) {
	var agents []string
	for _, h := range w.agents {
		agents = append(agents, h.ip)
	}
	if extra := w.extra; extra != nil { // or it would keep nodes serving that no agent can reach
		agents = append(agents, extra.setupNow().ip)
	}
	for _, ends := range faults.CutWires(fault, addresses(w.hosts), agents, addresses(victims)) {
		wires = append(wires, virtual.Wire{From: ends[0], To: ends[1]})
	}
	return wires
}

func addresses(hosts []*host) (ips []string) {
	for _, h := range hosts {
		ips = append(ips, h.setupNow().ip)
	}
	return ips
}

func transferLeadership(w *world, _ []*host, dice *rand.Rand) {
	if leader := w.leading(); leader != nil {
		if node := leader.node(); node != nil {
			ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
			defer cancel()
			node.TransferLeadership(ctx)
		}
	}
	time.Sleep(upTo(dice, 100*time.Millisecond))
}

func takeSnapshots(w *world, _ []*host, dice *rand.Rand) {
	for _, h := range w.hosts {
		if node := h.node(); node != nil {
			w.running.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
				defer cancel()
				node.Save(ctx)
			})
		}
	}
	time.Sleep(50*time.Millisecond + upTo(dice, 200*time.Millisecond))
}

// maxSkew is the largest difference between two clocks that are right.
const maxSkew = 200 * time.Millisecond

func jumpClocks(w *world, _ []*host, dice *rand.Rand) {
	for _, h := range w.hosts {
		h.offset.Store(upTo(dice, maxSkew).Milliseconds())
	}
}

// setClockWrong sets a clock an hour ahead or behind. It is always the clock of the same node,
// because most clocks have to be right.
func setClockWrong(w *world, _ []*host, dice *rand.Rand) {
	off := time.Hour
	if dice.IntN(2) == 0 {
		off = -off
	}
	wrong := w.hosts[w.seed%uint64(len(w.hosts))]
	w.Note("the clock of %v is off by %v", wrong, off)
	wrong.setClockWrong(off)
}
