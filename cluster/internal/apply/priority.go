package apply

import "time"

// maxLowPriorityTime limits how long a node that is behind applies entries at low priority. On a machine whose
// processors are all busy, a low-priority thread gets a quarter of a processor, so without the limit clients that
// write continuously could keep the node behind forever.
const maxLowPriorityTime = time.Second

// useLowPriority reports whether the entry at index should be applied on the low-priority thread, because this node has
// recently fallen behind. Only the goroutine that applies entries may call it.
func (a *FSM) useLowPriority(index uint64) bool {
	if !a.Replica.Behind(index) {
		a.behindSince = time.Time{}
		return false
	}
	if a.behindSince.IsZero() {
		a.behindSince = time.Now()
	}
	return time.Since(a.behindSince) < maxLowPriorityTime
}
