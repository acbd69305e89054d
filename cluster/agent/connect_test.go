package agent

import (
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"
)

// The SYNs that meet the listener of a dying node get no answer. The agent must not wait for their timeout.
func TestLostSYNDoesNotDelayFailover(t *testing.T) {
	inCurrentWorld(t, func(t *testing.T, w *world) {
		var closing atomic.Bool
		w.start(&process{cluster: "ours", leads: true, trip: func() time.Duration { return time.Millisecond }}, "n1:1")
		a := openAt(t, func(_ string, timeout time.Duration) (net.Conn, error) {
			if closing.Load() {
				time.Sleep(timeout)
				return nil, os.ErrDeadlineExceeded
			}
			return w.dial("n1:1", timeout)
		})
		time.Sleep(time.Second)
		n, left := a.nodes.state()

		died := time.Now()
		closing.Store(true)
		w.start(nil, "n1:1")
		n.report(linkError{net.ErrClosed})
		time.Sleep(time.Millisecond)
		closing.Store(false)
		<-left
		if took, most := time.Since(died), 50*time.Millisecond; took > most {
			t.Errorf("the agent left the dead node after %v, want %v at most", took, most)
		}
	})
}
