//go:build long

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"holdfast/test/kit/harness"
)

// machineWatch times what the machine itself does for a test: its wakeups, and syncs beside the nodes' directories. It also
// counts the processor time of other programs, because the scheduler wakes a sleeping goroutine promptly even on a busy machine.
type machineWatch struct {
	patient     *patient
	began       time.Time
	othersBegan time.Duration // othersCPU at that time

	mu             sync.Mutex
	wakeups, syncs []time.Duration
}

const machineWatchInterval = 200 * time.Millisecond

func watchMachine(p *patient) *machineWatch {
	t := p.T
	file, err := os.Create(filepath.Join(t.TempDir(), "watch"))
	must(t, err)
	w := &machineWatch{patient: p, began: time.Now(), othersBegan: p.othersCPU()}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		defer file.Close()
		for t.Context().Err() == nil {
			due := time.Now().Add(machineWatchInterval)
			time.Sleep(machineWatchInterval)
			woken := time.Now()
			file.WriteAt([]byte{1}, 0)
			file.Sync()
			w.mu.Lock()
			w.wakeups, w.syncs = append(w.wakeups, woken.Sub(due)), append(w.syncs, time.Since(woken))
			w.mu.Unlock()
		}
	})
	return w
}

// othersCPU returns the processor time that the machine has spent outside the test, its nodes and its agent.
func (p *patient) othersCPU() time.Duration {
	others, err := harness.BusyCPU()
	must(p.T, err)
	pids := []int{os.Getpid(), p.agent.PID()}
	for _, n := range p.Nodes {
		pids = append(pids, n.PID())
	}
	for _, pid := range pids {
		used, err := harness.CPU(pid)
		must(p.T, err)
		others -= used
	}
	return others
}

// slowness says how the machine was slow, or returns "". Its limits on times are half of a node's, and a quarter of
// the samples of any 8 s suffices.
func (w *machineWatch) slowness() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	available := time.Since(w.began) * time.Duration(runtime.NumCPU())
	othersShare := float64(w.patient.othersCPU()-w.othersBegan) / float64(available)
	switch {
	case othersShare > 0.25:
		return fmt.Sprintf("other programs took %.0f%% of the processors", 100*othersShare)
	case oftenReach(w.wakeups, 10*time.Millisecond):
		return "the test itself had to wait for a processor"
	case oftenReach(w.syncs, 25*time.Millisecond):
		return "the machine's own disk was slow"
	}
	return ""
}

func oftenReach(times []time.Duration, limit time.Duration) bool {
	const window = int(8 * time.Second / machineWatchInterval)
	for i := range times {
		long := slices.DeleteFunc(slices.Clone(times[i:min(i+window, len(times))]), func(d time.Duration) bool { return d < limit })
		if len(long) >= window/4 {
			return true
		}
	}
	return false
}
