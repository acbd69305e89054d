package snapshot

import "time"

// A snapshot keeps old values in memory while it is written. If clients overwrite most keys meanwhile, the old values
// take as much memory as the keys.

const (
	pauseCheck = 10 * time.Millisecond

	// longestPause is for how long a node applies nothing because of one snapshot. If the disk is that slow, clients
	// cannot wait for it.
	longestPause = 3 * time.Second
)

// AwaitMemory is called before an entry is applied. If this node is short of memory and writes a snapshot, it waits: the
// entry is safe in the log, and the snapshot gives memory back with each key that is written. Clients of other nodes
// notice it only if this node leads.
func (s *Scheduler) AwaitMemory() {
	if !s.holdsSnapshot.Load() {
		s.pauseLeft = longestPause
		return
	}
	for s.pauseLeft > 0 && s.MemoryShort() && s.holdsSnapshot.Load() && !s.IsClosing() {
		start := time.Now()
		time.Sleep(pauseCheck)
		s.pauseLeft -= time.Since(start)
	}
}
