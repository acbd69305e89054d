package sim

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/test/internal/consistency"
)

// bursting is a world whose faults strike in the middle of bursts, which are too short to meet many by chance.
type bursting struct {
	*world
	trip   time.Duration
	cue    chan struct{}
	struck atomic.Bool // since the last Repair
}

// startBursts starts clients that send without waiting, at every port, until stop is closed. The agents' ports
// must be open: see startAtPorts.
func (w *bursting) startBursts(running *sync.WaitGroup, stop <-chan struct{}) consistency.Workload {
	var ports []consistency.Port
	for _, p := range w.ports() {
		open := func(role string) func() consistency.Stream { return w.keepOpen(p, role, running, stop) }
		ports = append(ports, consistency.Port{Name: p.name, Writer: open("writer"), Reader: open("reader"), Prober: open("prober")})
	}
	load := consistency.Bursts(ports, w.trip, w.cue)
	for _, p := range w.ports() {
		c := w.book.NewClient(p.name, p.direct)
		running.Go(func() { c.Live(load, 100*time.Millisecond, stop) })
	}
	return load
}

func (w *bursting) Do(fault string, victims []*host, dice *rand.Rand) {
	if !w.struck.Swap(true) {
		for range w.ports() {
			select {
			case w.cue <- struct{}{}:
			default:
			}
		}
		time.Sleep(upTo(dice, 4*w.trip))
	}
	w.world.Do(fault, victims, dice)
}

func (w *bursting) Repair() {
	w.struck.Store(false)
	w.world.Repair()
}
