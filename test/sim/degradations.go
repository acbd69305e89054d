package sim

import (
	"math/rand/v2"
	"time"

	"holdfast/test/kit/virtual"
)

// wireDegradations are the ways in which a wire fails by halves, each at a random severity that is several times worse than a sound wire.
var wireDegradations = map[string]func(*rand.Rand) virtual.Degradation{
	"firewall": func(*rand.Rand) virtual.Degradation { return virtual.Degradation{Firewall: true} },
	"mtu":      func(dice *rand.Rand) virtual.Degradation { return virtual.Degradation{MTU: 1400 + dice.IntN(7100)} },
	"thin": func(dice *rand.Rand) virtual.Degradation {
		return virtual.Degradation{Rate: 50_000 + dice.IntN(200_000)}
	},
	"lossy": func(dice *rand.Rand) virtual.Degradation {
		return virtual.Degradation{Loss: 0.15 + 0.15*dice.Float64()}
	},
	"far": func(dice *rand.Rand) virtual.Degradation {
		return virtual.Degradation{Delay: 25*time.Millisecond + upTo(dice, 150*time.Millisecond)}
	},
}

// between returns the wires from some hosts to others, without those back.
func between(from, to []string) (wires []virtual.Wire) {
	for _, a := range from {
		for _, b := range to {
			if a != b {
				wires = append(wires, virtual.Wire{From: a, To: b})
			}
		}
	}
	return wires
}

func bothWays(these, those []string) []virtual.Wire {
	return append(between(these, those), between(those, these)...)
}

// degradeWires degrades the wires between the first victim and the other nodes.
func degradeWires(kind string) action {
	return func(w *world, victims []*host, dice *rand.Rand) {
		w.network.Degrade(wireDegradations[kind](dice), between(addresses(victims[:1]), addresses(w.hosts))...)
	}
}

func throttle(w *world, victims []*host, dice *rand.Rand) {
	quota := virtual.Throttle{
		Runs:   5*time.Millisecond + upTo(dice, 5*time.Millisecond),
		Period: 100*time.Millisecond + upTo(dice, 100*time.Millisecond),
	}
	w.Note("%v run by %+v", victims, quota)
	for _, ip := range addresses(victims) {
		w.network.SetThrottle(ip, quota)
	}
}

func hangDisks(w *world, victims []*host, _ *rand.Rand) {
	for _, h := range victims {
		if p := h.alive(); p != nil {
			p.disk.Hung.Store(true)
			w.atRepair(func() { p.disk.Hung.Store(false) })
		}
	}
}
