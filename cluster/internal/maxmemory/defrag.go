package maxmemory

import (
	"math/rand/v2"
	"runtime"
	"time"

	"holdfast/cluster/tick"
)

const (
	defragInterval = 200 * time.Millisecond

	// Unless it is urgent, an attempt waits this many times as long as the last survey took.
	defragRest = 20
)

// watchFragmentation runs until the node closes. It defragments the keyspace whenever that wastes more than is tolerated.
func (l *Limiter) watchFragmentation() {
	var d defragSchedule
	var notBefore time.Time
	for {
		select {
		case <-tick.Next(defragInterval):
		case <-l.Ctx.Done():
			return
		}
		unused, tolerated := l.Fragmentation()
		if unused <= tolerated || time.Now().Before(notBefore) {
			continue
		}
		began := time.Now()
		defrag := l.Machine.Defragment(rand.Uint64())
		l.takeSteps(defrag.Survey)
		wasted := defrag.Wasted()
		rest := d.restAfter(wasted, tolerated, time.Since(began))
		if wasted > tolerated {
			l.takeSteps(defrag.Move)
			runtime.GC() // frees the emptied pages, and the holes for the next attempt
			l.LimitedLog.Info("memory defragmented", "wasted", wasted, "duration", time.Since(began))
		}
		notBefore = time.Now().Add(rest)
	}
}

// defragSchedule keeps a busy node from spending its time on holes that its garbage opens again and again, or that moving the
// keys does not close.
type defragSchedule struct {
	urgent int64 // the wasted bytes of the last survey, if it allowed no rest; otherwise 0
}

// restAfter returns how long to wait for the next attempt, after a survey that took the given time. There is no rest while far
// too much is wasted, as long as the attempts make a difference.
func (d *defragSchedule) restAfter(wasted, tolerated int64, took time.Duration) time.Duration {
	wasInVain := wasted > d.urgent*15/16 && wasted < d.urgent*17/16
	if wasted < tolerated*3/2 || wasInVain {
		d.urgent = 0
		return defragRest * took
	}
	d.urgent = wasted
	return 0
}

// takeSteps calls step until it returns false or the node closes. Clients get their turn at the keyspace between two steps.
func (l *Limiter) takeSteps(step func() (more bool)) {
	for !l.IsClosing() && step() {
		runtime.Gosched()
	}
}
