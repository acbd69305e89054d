package snapshot

import "time"

// While a snapshot is written, it keeps the old values of changed keys in memory. If clients overwrite most keys
// meanwhile, memory use doubles. This file therefore pauses the applying of entries when memory is short.

const (
	pauseCheck = 10 * time.Millisecond

	// maxApplyPause limits the total time for which one snapshot may keep a node from applying entries. Clients cannot
	// wait for a disk that is slower than that.
	maxApplyPause = 3 * time.Second
)

// AwaitMemory must be called before each entry is applied. It blocks while this node is short of memory and writing a
// snapshot, for at most maxApplyPause per snapshot. The entry is safe in the log meanwhile, and the snapshot frees
// memory with each key that it writes. Clients of other nodes notice the pause only if this node leads.
func (s *Scheduler) AwaitMemory() {
	if !s.holdsSnapshot.Load() {
		s.pauseLeft = maxApplyPause
		return
	}
	for s.pauseLeft > 0 && s.MemoryShort() && s.holdsSnapshot.Load() && !s.IsClosing() {
		start := time.Now()
		time.Sleep(pauseCheck)
		s.pauseLeft -= time.Since(start)
	}
}
