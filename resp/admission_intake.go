package resp

import (
	"sync"
	"time"
)

const (
	unknownLength = 1 << 20     // is expected of a transaction, and of a command with many arguments
	intakeLapse   = time.Second // see intake.lapse
)

// intake lets an agent read only a few large commands and transactions at a time, since each is in memory before it can ask for its
// turn. One that has been let in grows without waiting, or several halves could wait for each other.
type intake struct {
	all   *admission // nil at a node
	pause *pause
	waits *waits

	// Only the connection's goroutine sets timer, so it reads that without the lock.
	mu    sync.Mutex
	timer *time.Timer // calls lapse; nil unless something has been let in
	held  int         // of admission.large; 0 after a lapse
}

// grow accounts for a command or transaction that is expected to take so many bytes. The first call before each end waits for room,
// or until the client has gone.
func (in *intake) grow(bytes int) {
	first := in.timer == nil
	if in.all == nil || first && !in.enter(bytes) {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if first {
		in.held = bytes
		in.timer = time.AfterFunc(intakeLapse, in.lapse)
	} else if in.held > 0 {
		in.hold(max(bytes, in.held))
	}
}

func (in *intake) enter(bytes int) bool {
	return in.all.large.TryTake(bytes) || in.waits.take(&in.all.large, bytes, forEver)
}

// lapse makes room for others if the client is the one who takes long: it sends or reads slowly, or is blocked. Its memory then counts
// only against Config.InflightBytes.
func (in *intake) lapse() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.held > 0 && (in.waits.timed.Load() || in.pause.on.Load()) {
		in.timer.Reset(intakeLapse)
		return
	}
	in.hold(0)
}

func (in *intake) end() {
	if in.timer == nil {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.timer.Stop()
	in.timer = nil
	in.hold(0)
}

func (in *intake) hold(bytes int) {
	in.all.large.Give(in.held - bytes)
	in.held = bytes
}
