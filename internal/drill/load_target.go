package drill

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// target is a node or an agent to which clients connect. While it is down, the errors and waits of its clients are not
// counted against the store.
type target struct {
	addr       string
	clients    []*client
	hasReplied atomic.Bool // a client has received a reply since the observer's last tick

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

// isExempt reports whether the target was down at any time since start, so that its clients' errors and waits do not
// count.
func (t *target) isExempt(start time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.down || t.changed.After(start)
}

// hasRecovered reports whether each of the target's clients has received a reply to a command sent after the target was
// last marked as down.
func (t *target) hasRecovered() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !slices.ContainsFunc(t.clients, func(c *client) bool { return c.answered.Load() <= t.changed.UnixNano() })
}

// Down declares that the node at addr is about to be broken, so that its clients' errors and waits do not count until
// Up is called.
func (l *Load) Down(addr string) { l.set(addr, true) }

// Up declares that the node at addr works again.
func (l *Load) Up(addr string) { l.set(addr, false) }

func (l *Load) set(addr string, down bool) {
	for _, t := range l.targets {
		if t.addr == addr {
			t.set(down)
		}
	}
}

// suspect marks a target as down if it is listed in Options.MayGoDown. It never marks the last target that is up,
// because clients would have nowhere else to go, so their errors must count.
func (l *Load) suspect(t *target) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hasOther := slices.ContainsFunc(l.targets, func(other *target) bool { return other != t && !other.isDown() })
	if hasOther && slices.Contains(l.options.MayGoDown, t.addr) {
		t.set(true)
	}
}
