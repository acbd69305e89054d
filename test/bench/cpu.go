package main

import (
	"syscall"
	"time"

	"holdfast/test/kit/harness"
)

// cpuTimes shows how much of the machine other processes used. A ratio that was measured beside a
// busy process means little.
type cpuTimes struct {
	at      time.Time
	total   time.Duration // all CPUs: busy or stolen time
	servers time.Duration
	each    map[*harness.Node]time.Duration // of the servers
	clients time.Duration                   // this process, and its children that have ended
}

func (s *servers) cpuTimes() (t cpuTimes, err error) {
	t.at = time.Now()
	if t.total, err = harness.BusyCPU(); err != nil {
		return t, err
	}
	t.each = map[*harness.Node]time.Duration{}
	for _, n := range s.all() {
		if !n.Running() {
			continue
		}
		used, err := harness.CPU(n.PID())
		if err != nil {
			return t, err
		}
		t.each[n] = used
		t.servers += used
	}
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} { // RUSAGE_CHILDREN has only children that have ended
		var usage syscall.Rusage
		if err := syscall.Getrusage(who, &usage); err != nil {
			return t, err
		}
		t.clients += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	return t, nil
}

// others returns how many CPUs other processes used since an earlier moment.
func (t cpuTimes) others(since cpuTimes) float64 {
	theirs := (t.total - since.total) - (t.servers - since.servers) - (t.clients - since.clients)
	return max(0, theirs.Seconds()/t.at.Sub(since.at).Seconds())
}
