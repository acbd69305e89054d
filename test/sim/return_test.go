package sim

import (
	"testing"
	"time"

	"holdfast/test/kit/need"
)

// A node that comes back is whole again at once, however long it was away: while it is, the cluster
// has no copy to spare.
func TestReturn(t *testing.T) {
	withLoad(t, 3, func(w *loadedWorld) {
		w.network.Level(300 * time.Microsecond)
		times := []time.Duration{100 * time.Millisecond, 3 * time.Second, 20 * time.Second, 2 * time.Minute}
		for _, away := range need.Cases(2, times...) {
			for _, cut := range []bool{false, true} {
				h := w.others(w.leader())[0]
				if cut {
					w.setCut(true, "cut", []*host{h})
				} else {
					h.kill(false)
				}
				w.during(away)
				began := time.Now()
				if cut {
					w.network.Repair()
				} else {
					h.run()
				}
				for h.node() == nil || h.node().Ready() != nil {
					if time.Sleep(time.Millisecond); time.Since(began) > recovery {
						break
					}
				}
				took := time.Since(began)
				t.Logf("away for %v, cut off: %v: ready after %v", away, cut, took)
				if took > time.Second {
					t.Errorf("away for %v, cut off: %v: ready only after %v", away, cut, took)
				}
			}
		}
	})
}
