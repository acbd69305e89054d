//go:build long

package sim

import (
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/consistency"
	"holdfast/test/kit/need"
)

// Without faults the clocks agree, so the checker of local touches needs no allowance for them.
func TestLocalTouches(t *testing.T) {
	seed := need.Seed(t)
	simulate(t, func(t *testing.T) {
		w := newWorld(seed, 3, bugs{})
		w.book.Skew = 0
		defer func() {
			w.close()
			for _, text := range w.found() {
				t.Errorf("seed %d: %s", seed, text)
			}
		}()
		for _, h := range w.hosts {
			h.run()
		}
		if !w.Ready() {
			return
		}
		if err := w.startAgents(2); err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		touches, stop := consistency.Touches(), make(chan struct{})
		servers := w.startAtPorts(touches, 0, &running, stop)
		time.Sleep(6 * time.Minute)
		close(stop)
		running.Wait()
		consistency.Evaluate([]consistency.Workload{touches}, w.newClient(w.hosts[0]))
		for _, h := range w.hosts {
			servers = append(servers, h.alive().server)
		}
		for i, s := range servers {
			if s.LocalTouches() < 20 {
				t.Errorf("seed %d: server %d has answered only %d touches itself", seed, i, s.LocalTouches())
			}
		}
	})
}
