package main

import (
	"errors"
	"slices"
	"sync"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// fleetWriteRate is the writes per second of a whole fleet. It is the same for every size, so that only the number of
// agents differs.
const fleetWriteRate = 50

// timedWrite is one write of a fleet's load.
type timedWrite struct {
	sent   time.Time
	waited time.Duration
	failed bool
}

// underLoad calls run while the fleet's clients write in turn, and returns their writes once all have been answered.
func (f *fleet) underLoad(run func() error) ([]timedWrite, error) {
	const gap = time.Second / fleetWriteRate
	interval := time.Duration(len(f.clients)) * gap
	begin := time.Now()
	stop := make(chan struct{})
	writes := make([][]timedWrite, len(f.clients))
	var writers sync.WaitGroup
	for i, conn := range f.clients {
		first := begin.Add(time.Duration(i) * gap)
		writers.Go(func() { writes[i] = writeEvery(conn, sessions.Express.Create(i)[0], first, interval, stop) })
	}
	err := run()
	close(stop)
	writers.Wait()
	return slices.Concat(writes...), err
}

// writeEvery sends a command at regular intervals, until stop is closed or the connection breaks. It skips the turns that
// pass during a wait, so that the clients keep their spacing and a fault is not followed by a burst.
func writeEvery(conn *harness.Conn, command []string, due time.Time, interval time.Duration, stop <-chan struct{}) (writes []timedWrite) {
	for {
		select {
		case <-stop:
			return writes
		case <-time.After(time.Until(due)):
		}
		sent := time.Now()
		conn.SetDeadline(sent.Add(wait.Timeout))
		_, err := conn.Do(command...)
		writes = append(writes, timedWrite{sent, time.Since(sent), err != nil})
		if _, isReply := errors.AsType[harness.Error](err); err != nil && !isReply {
			return writes
		}
		due = due.Add(time.Since(due).Truncate(interval) + interval)
	}
}

// waitsDuring returns the milliseconds that each write waited which was in flight at some time between two moments. A
// write that was sent earlier counts too, or a cluster that answers nothing would have no waits.
func waitsDuring(writes []timedWrite, from, to time.Time) (waits []float64, err error) {
	for _, w := range writes {
		if w.sent.Before(to) && w.sent.Add(w.waited).After(from) {
			waits = append(waits, w.waited.Seconds()*1000)
		}
	}
	if len(waits) == 0 {
		return nil, errors.New("no client was writing")
	}
	return waits, nil
}

func failedWrites(writes []timedWrite) (failed float64) {
	for _, w := range writes {
		if w.failed {
			failed++
		}
	}
	return failed
}
