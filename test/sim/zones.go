package sim

import (
	"time"

	"holdfast/test/kit/virtual"
)

// The least delays of a wire, one way. Each packet takes up to twice as long.
const (
	withinZone  = 75 * time.Microsecond
	acrossZones = 2 * time.Millisecond
)

// agentHaste lets agents move in the short calm between two faults: see agent.Config.
const agentHaste = 50

// place puts the host with an address into one zone with some nodes, and far from the others.
func (w *world) place(ip string, far time.Duration, near ...*host) {
	set := func(latency time.Duration, hosts []*host) {
		for _, other := range addresses(hosts) {
			w.network.SetLatency(latency, virtual.Wire{From: ip, To: other}, virtual.Wire{From: other, To: ip})
		}
	}
	set(far, w.hosts)
	set(withinZone, near)
}

// spread sets the distance between all present and future nodes, and returns about their round trip. Two seeds in
// three give distant nodes, whose shortest round trips are 1 to 20 ms. Leaders then offer commits, and a connection's
// commands overlap.
func (w *world) spread() (trip time.Duration, distant bool) {
	dice := w.dice(4)
	distant = w.seed%3 == 1 || dice.IntN(2) == 0 // always for the first cluster of TestSim
	switch {
	case distant:
		trip = []time.Duration{2, 5, 10, 20}[dice.IntN(4)] * time.Millisecond
	case dice.IntN(2) == 0:
		trip = 4 * withinZone
	default:
		return acrossZones, false // the network's own mix of short and long wires
	}
	w.network.SetLatencyRange(trip/4, trip/2)
	return trip, distant
}

// drift changes the distances between the nodes, their disks and their processors every few seconds, until stop is closed. It returns
// how often the overlap rule of a running node has switched to each mode. Distant nodes come no nearer than 1 ms, and keep their offers.
func (w *world) drift(trip time.Duration, distant bool, stop <-chan struct{}) map[string]int {
	trips := []time.Duration{200 * time.Microsecond, 600 * time.Microsecond, 2 * time.Millisecond}
	if distant {
		trips = []time.Duration{trip, trip, max(trip/4, 2*time.Millisecond)}
	}
	dice := w.dice(40)
	switches, modes := map[string]int{}, map[*process]string{}
	for {
		select {
		case <-time.After(time.Second + upTo(dice, 3*time.Second)):
		case <-stop:
			return switches
		}
		least := trips[dice.IntN(len(trips))] / 4
		for _, h := range w.hosts {
			w.place(h.setupNow().ip, least+upTo(dice, least))
			h.wakeup.Store(int64(dice.IntN(2)) * int64(slowWakeup))
			fsync := upTo(dice, soundFsync)
			p := h.alive()
			if p == nil {
				continue
			}
			if was := p.disk.Pace.Load(); was < int64(soundFsync) { // otherwise a fault has set it
				p.disk.Pace.CompareAndSwap(was, int64(fsync))
			}
			if n := h.node(); n != nil {
				plan, _ := n.OverlapPlan()
				if was := modes[p]; was != "" && was != plan.Mode() {
					switches[plan.Mode()]++
				}
				modes[p] = plan.Mode()
			}
		}
	}
}

const (
	slowWakeup = 50 * time.Microsecond
	soundFsync = 2 * time.Millisecond
)

// shuffleZones puts each agent beside a random node every few seconds, until stop is closed. So agents move during all faults.
func (w *world) shuffleZones(stop <-chan struct{}) {
	dice := w.dice(3)
	for {
		for _, h := range w.agents {
			w.place(h.ip, acrossZones, w.hosts[dice.IntN(len(w.hosts))])
		}
		select {
		case <-time.After(2*time.Second + upTo(dice, 4*time.Second)):
		case <-stop:
			return
		}
	}
}

// moves counts how often agents have left a working node.
func (w *world) moves() (sum int64) {
	for _, h := range w.agents {
		sum += h.agent.Health().Moves
	}
	return sum
}
