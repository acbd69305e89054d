package drill

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// target is a node or an agent. While it is down, the errors and waits of its clients are excused.
type target struct {
	addr       string
	clients    []*client
	hasReplied atomic.Bool // since the observer last looked

	mu      sync.Mutex
	down    bool
	changed time.Time
}

func (t *target) set(down bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.down, t.changed = down, time.Now()
}

func (t *target) isDown() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.down
}

// excused reports whether the node was down at any time since start.
func (t *target) excused(start time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.down || t.changed.After(start)
}

// hasRecovered reports whether each client has had an answer to a command that it sent after the last sign of a fault.
func (t *target) hasRecovered() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !slices.ContainsFunc(t.clients, func(c *client) bool { return c.answered.Load() <= t.changed.UnixNano() })
}

// Down says that the node at an address will be broken now.
func (l *Load) Down(addr string) { l.set(addr, true) }

// Up says that the node works again.
func (l *Load) Up(addr string) { l.set(addr, false) }

func (l *Load) set(addr string, down bool) {
	for _, t := range l.targets {
		if t.addr == addr {
			t.set(down)
		}
	}
}

// suspect takes a mortal target for down. The last one is never excused, because its clients have nowhere else to go.
func (l *Load) suspect(t *target) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hasOther := slices.ContainsFunc(l.targets, func(other *target) bool { return other != t && !other.isDown() })
	if hasOther && slices.Contains(l.options.Mortal, t.addr) {
		t.set(true)
	}
}
