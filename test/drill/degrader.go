package main

import (
	"errors"
	"time"

	"holdfast/internal/drill"
	"holdfast/test/internal/delay"
	"holdfast/test/kit/harness"
)

// degrader makes the faults that leave a node alive. Clients may then never be without a reply for long, and still be served badly, so
// the figure of such a fault is not the pause but the time to recover.
type degrader struct {
	disks map[*harness.Node]*delay.Disk
	ended map[string]time.Time // the last fault, by store
}

const (
	throttledFor = 140 * time.Millisecond // and then the process runs for runsFor
	runsFor      = 10 * time.Millisecond

	badWait        = 100 * time.Millisecond
	recoveredIn    = 3 * time.Second  // without such a wait
	maxDegradation = 30 * time.Second // the figure of a store that does not recover

	// degradationsApart lets each fault count as a first one. Holdfast delays a handover that closely follows another.
	degradationsApart = 70 * time.Second
)

func newDegrader() *degrader {
	return &degrader{disks: map[*harness.Node]*delay.Disk{}, ended: map[string]time.Time{}}
}

// prepare restarts the nodes of a store, so that their fsyncs can be held.
func (l *degrader) prepare(s store) error {
	for _, n := range s.nodes() {
		if _, err := s.leader(); err != nil {
			return err
		}
		if err := n.Kill(); err != nil {
			return err
		}
		disk, err := delay.OpenDisk(0, n.Start)
		if err != nil {
			return err
		}
		l.disks[n] = disk
	}
	_, err := s.leader()
	return err
}

func (l *degrader) close() {
	for _, disk := range l.disks {
		disk.Close()
	}
}

// rest waits until a store may get its next degradation.
func (l *degrader) rest(s store) { time.Sleep(time.Until(l.ended[s.name()].Add(degradationsApart))) }

// measure degrades a node until the clients have recovered, and returns how long that took.
func (l *degrader) measure(s store, k kind, victim *harness.Node, load *drill.Load) (recovery time.Duration, err error) {
	began := time.Now()
	end := k.degrades(l, victim)
	for time.Since(began) < recovery+recoveredIn && recovery < maxDegradation {
		load.Watch()
		time.Sleep(badWait)
		if wait, err := load.Pause(maxDegradation); err != nil || wait >= badWait {
			recovery = min(time.Since(began), maxDegradation)
		}
	}
	l.ended[s.name()] = time.Now()
	return recovery, s.repair(victim, end)
}

func (l *degrader) hangDisk(n *harness.Node) (end func() error) {
	l.disks[n].SetHung(true)
	return func() error {
		l.disks[n].SetHung(false)
		return nil
	}
}

// throttle stops and continues a process, as a CPU quota does.
func (*degrader) throttle(n *harness.Node) (end func() error) {
	ended := make(chan error)
	go func() {
		var err error
		for {
			err = errors.Join(err, n.Pause())
			time.Sleep(throttledFor)
			err = errors.Join(err, n.Resume())
			select {
			case ended <- err:
				return
			case <-time.After(runsFor):
			}
		}
	}()
	return func() error { return <-ended }
}

// degrade is trial.fault for a degradation. Clients that are connected directly to that node stay slow, so they do not count.
func (d *trial) degrade(k kind) error {
	d.degrader.rest(d.holdfast)
	victim, err := d.victim(true)
	if err != nil {
		return err
	}
	began := time.Now()
	d.run.Load.Down(victim.Addr)
	defer d.run.Load.Up(victim.Addr)
	recovery, err := d.degrader.measure(d.holdfast, k, victim, d.run.Load)
	if err != nil {
		return err
	}
	d.run.Record(k.name, victim.Name, began, recovery)
	return victim.WaitReady(readyTimeout)
}
