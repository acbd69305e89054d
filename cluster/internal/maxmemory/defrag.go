package maxmemory

import (
	"math/rand/v2"
	"runtime"
	"time"

	"holdfast/cluster/tick"
)

const (
	defragInterval = 200 * time.Millisecond

	// After an attempt that had little to gain, the next waits this many times as long as its survey took.
	defragRest = 20
)

// watchFragmentation runs until the node closes. It defragments the keyspace whenever that wastes more than is tolerated.
func (l *Limiter) watchFragmentation() {
	var d defragSchedule
	for {
		select {
		case <-tick.Next(defragInterval):
		case <-l.Ctx.Done():
			return
		}
		unused, tolerated := l.Fragmentation()
		if unused <= tolerated || time.Now().Before(d.notBefore) {
			continue
		}
		began := time.Now()
		defrag := l.Machine.Defragment(rand.Uint64())
		l.takeSteps(defrag.Survey)
		wasted := defrag.Wasted()
		if d.shouldMove(wasted, tolerated, time.Since(began)) {
			l.takeSteps(defrag.Move)
			runtime.GC() // frees the emptied pages, and the holes for the next attempt
			l.LimitedLog.Info("memory defragmented", "wasted", wasted, "duration", time.Since(began))
		}
	}
}

// defragSchedule keeps a node from spending its time on holes that moving the keys does not close, such as those that garbage
// leaves.
type defragSchedule struct {
	notBefore time.Time
	wasted    int64 // what the last survey has found, if a move has followed it; otherwise 0
}

// shouldMove reports whether a survey, which took the given time, has found enough wasted bytes to move keys. If the last move
// has not helped, the next one waits.
func (d *defragSchedule) shouldMove(wasted, tolerated int64, took time.Duration) bool {
	wasInVain := d.wasted > 0 && wasted > d.wasted*15/16 && wasted < d.wasted*17/16
	if wasted < tolerated*3/4 || wasInVain {
		d.notBefore, d.wasted = time.Now().Add(defragRest*took), 0
		return false
	}
	d.wasted = wasted
	return true
}

// takeSteps calls step until it returns false or the node closes. Clients get their turn at the keyspace between two steps.
func (l *Limiter) takeSteps(step func() (more bool)) {
	for !l.IsClosing() && step() {
		runtime.Gosched()
	}
}
