package priority

import (
	"os/exec"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Only the functions that run calls have the low priority. The calling thread keeps its own.
func TestLowPriorityThread(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	usual := priority(t)
	low := max(usual-niceness, 1) // 1 is the lowest
	var worker Thread
	for range 3 {
		for range 3 {
			thread, got := 0, 0
			worker.Run(func() { thread, got = unix.Gettid(), priority(t) })
			if thread == unix.Gettid() || got != low {
				t.Errorf("priority %d on thread %d, want %d, not on %d", got, thread, low, unix.Gettid())
			}
		}
		worker.End()
		worker.End()
	}
	if got := priority(t); got != usual {
		t.Errorf("priority %d, it was %d", got, usual)
	}
}

// BenchmarkStopTheWorld measures how long all goroutines wait for a low-priority thread while other processes use every processor.
func BenchmarkStopTheWorld(b *testing.B) {
	for range runtime.NumCPU() {
		busy := exec.CommandContext(b.Context(), "sh", "-c", "while :; do :; done")
		if err := busy.Start(); err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { busy.Wait() })
	}
	go Low(func() {
		for b.Context().Err() == nil {
		}
	})
	for b.Loop() {
		b.StopTimer()
		time.Sleep(30 * time.Millisecond)
		b.StartTimer()
		runtime.ReadMemStats(new(runtime.MemStats))
	}
}

// priority returns the priority of the calling thread: see getpriority(2).
func priority(t *testing.T) int {
	t.Helper()
	p, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		t.Error(err)
	}
	return p
}
