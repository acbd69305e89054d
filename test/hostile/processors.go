package hostile

import (
	"runtime"
	"syscall"
	"time"

	"holdfast/test/kit/harness"
)

// processors is how long the processors were busy, how long with this test, that is with the nodes and
// their clients, and how long with each node.
type processors struct {
	busy, own time.Duration
	nodes     []time.Duration
}

func (a *arena) processors() (p processors) {
	p.busy, _ = harness.BusyCPU()
	var mine syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &mine) == nil {
		p.own = time.Duration(mine.Utime.Nano() + mine.Stime.Nano())
	}
	for _, n := range a.Nodes {
		theirs, _ := harness.CPU(n.PID())
		p.own += theirs
		p.nodes = append(p.nodes, theirs)
	}
	return p
}

// most returns the largest processor time that a node has used between two measurements.
func most(before, now processors) (used time.Duration) {
	for i := range now.nodes {
		used = max(used, now.nodes[i]-before.nodes[i])
	}
	return used
}

// limit returns how long another client may wait, given the time for a machine that has nothing else to do. Other programs
// make everything slower: if they use half of the processors, a client may wait twice as long. So do nodes
// that have to share a processor.
func limit(alone time.Duration, before, now processors, elapsed time.Duration) time.Duration {
	others := (now.busy - before.busy) - (now.own - before.own)
	left := 1 - float64(others)/float64(elapsed*time.Duration(runtime.NumCPU()))
	sharing := max(1, float64(len(now.nodes))/float64(runtime.NumCPU()))
	return time.Duration(sharing * float64(alone) / min(1, max(left, 0.1)))
}
