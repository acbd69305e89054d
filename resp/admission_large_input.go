package resp

import (
	"sync"
	"time"
)

const (
	unknownLength     = 1 << 20     // bytes assumed for large input of unknown size: a transaction, or a command with many arguments
	largeInputTimeout = time.Second // how long a slow client keeps its part of admission.large: see largeInput.expire
)

// largeInput is a connection's claim on admission.large, the budget that lets an agent read only a few large commands
// and transactions at a time. They need their own limit, since each is in memory before it can ask for a permit. Input
// that has been admitted grows without waiting, or several half-read commands could wait for each other forever.
type largeInput struct {
	admission *admission // the agent's budgets; nil at a node
	pause     *pause
	waits     *waits

	// mu guards timer and held. Only the connection's goroutine sets timer, so that goroutine may read it without the
	// lock.
	mu    sync.Mutex
	timer *time.Timer // calls expire; nil unless large input has been admitted
	held  int         // bytes taken from admission.large; 0 once expire has released them
}

// grow accounts for a large command or transaction with the given expected size in bytes. The first call, and the first
// after each call of largeInput.end, waits until the budget admission.large has room or the client has disconnected.
func (in *largeInput) grow(bytes int) {
	first := in.timer == nil
	if in.admission == nil || first && !in.enter(bytes) {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if first {
		in.held = bytes
		in.timer = time.AfterFunc(largeInputTimeout, in.expire)
	} else if in.held > 0 {
		in.hold(max(bytes, in.held))
	}
}

func (in *largeInput) enter(bytes int) bool {
	return in.admission.large.TryTake(bytes) || in.waits.take(&in.admission.large, bytes, forEver)
}

// expire releases the claim on admission.large if the delay is the client's own: it sends or reads slowly, or is
// blocked. Its memory then counts only against Config.InflightBytes. While the connection waits for the nodes or for
// CLIENT PAUSE to end, expire restarts the timer instead.
func (in *largeInput) expire() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.held > 0 && (in.waits.timed.Load() || in.pause.on.Load()) {
		in.timer.Reset(largeInputTimeout)
		return
	}
	in.hold(0)
}

// end releases the claim on admission.large, if any, once the large command or transaction is finished.
func (in *largeInput) end() {
	if in.timer == nil {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.timer.Stop()
	in.timer = nil
	in.hold(0)
}

func (in *largeInput) hold(bytes int) {
	in.admission.large.Give(in.held - bytes)
	in.held = bytes
}
