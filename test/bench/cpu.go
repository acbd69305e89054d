package main

import (
	"fmt"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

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
		used, err := cpuOf(n)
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

// cpuOf returns the processor time that some processes have used. It reads their clocks, because the ticks of harness.CPU
// are too coarse for a short run under a light load.
func cpuOf(processes ...*harness.Node) (used time.Duration, err error) {
	for _, p := range processes {
		own, err := cpuOfProcess(p.PID())
		if err != nil {
			return 0, fmt.Errorf("read the processor time of %s: %w", p, err)
		}
		used += own
	}
	return used, nil
}

func cpuOfProcess(pid int) (time.Duration, error) {
	clock := int32(^pid<<3 | 2) // what clock_getcpuclockid(3) returns on Linux
	var now unix.Timespec
	err := unix.ClockGettime(clock, &now)
	return time.Duration(now.Nano()), err
}

// cpuDuring calls run, and returns the processor time that some processes used meanwhile.
func cpuDuring(processes []*harness.Node, run func() error) (time.Duration, error) {
	begin, err := cpuOf(processes...)
	if err != nil {
		return 0, err
	}
	err = run()
	if err != nil {
		return 0, err
	}
	end, err := cpuOf(processes...)
	return end - begin, err
}

// awaitRest returns when some processes have ended the work that a load has left them, such as a garbage collection or a
// snapshot, or after a minute.
func awaitRest(processes ...*harness.Node) error {
	const interval = 25 * time.Millisecond
	for range time.Minute / interval {
		used, err := cpuDuring(processes, func() error { time.Sleep(interval); return nil })
		if err != nil || used < interval/5 {
			return err
		}
	}
	return nil
}

// others returns how many CPUs other processes used since an earlier moment.
func (t cpuTimes) others(since cpuTimes) float64 {
	theirs := (t.total - since.total) - (t.servers - since.servers) - (t.clients - since.clients)
	return max(0, theirs.Seconds()/t.at.Sub(since.at).Seconds())
}
