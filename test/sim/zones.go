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
