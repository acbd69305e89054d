package delay

import (
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/test/internal/seccomp"
)

// Disk delays every fsync and fdatasync of some processes, which may be any program. It needs Linux 5.19.
type Disk struct {
	listener *os.File
	timer    *Timer
	closed   chan struct{}
	delay    atomic.Int64 // a time.Duration
	hung     atomic.Bool
	running  sync.WaitGroup
}

// heldSync is a system call that waits to be resumed.
type heldSync struct {
	call seccomp.Call
	due  time.Time
}

// OpenDisk calls start, and adds a delay to each sync of the processes that start creates from its own goroutine.
func OpenDisk(delay time.Duration, start func() error) (*Disk, error) {
	timer, err := NewTimer()
	if err != nil {
		return nil, err
	}
	d := &Disk{timer: timer, closed: make(chan struct{})}
	d.SetDelay(delay)
	started := make(chan error)
	d.running.Go(func() {
		runtime.LockOSThread() // never unlocked, because a thread cannot shed its filter
		started <- d.run(start)
		<-d.closed // the end of this thread would send its children their Pdeathsig
	})
	err = <-started
	if err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// SetDelay changes the delay of the syncs that begin from now on.
func (d *Disk) SetDelay(delay time.Duration) { d.delay.Store(int64(delay)) }

// SetHung holds all syncs, or lets them go on.
func (d *Disk) SetHung(hung bool) { d.hung.Store(hung) }

// Close makes further syncs fail, so end the processes first.
func (d *Disk) Close() {
	d.SetHung(false)
	close(d.closed)
	d.listener.Close()
	d.running.Wait()
	d.timer.Close()
}

func (d *Disk) run(start func() error) (err error) {
	d.listener, err = seccomp.Intercept(seccomp.Thread, unix.SYS_FSYNC, unix.SYS_FDATASYNC)
	if err != nil {
		return fmt.Errorf("intercept fsync with seccomp: %w", err)
	}
	held := make(chan heldSync, maxInflight)
	d.running.Go(func() { d.hold(held) })
	d.running.Go(func() { d.release(held) })
	return start()
}

// hold accepts syncs while earlier ones wait, so that their delays overlap as on separate disks.
func (d *Disk) hold(held chan<- heldSync) {
	defer close(held)
	for {
		call, err := seccomp.Next(d.listener)
		if err != nil {
			return
		}
		held <- heldSync{call, time.Now().Add(time.Duration(d.delay.Load()))}
	}
}

// release resumes each sync when it is due.
func (d *Disk) release(held <-chan heldSync) {
	for s := range held {
		err := d.timer.SleepUntil(s.due)
		if err != nil {
			d.listener.Close() // failing syncs are better than measuring a wrong delay
		}
		for d.hung.Load() {
			time.Sleep(time.Millisecond) // wall time: only the pace of polling
		}
		seccomp.Resume(d.listener, s.call)
	}
}
