package apply

import "time"

// longestWay is for how long a node gives way to others while it is behind. On a machine whose processors
// are all busy, low priority is a thirtieth of one of them, and clients that write all the time
// could keep the node behind for good.
const longestWay = time.Second

// givesWay reports whether the entry at index is to be applied with low priority. Only the goroutine that applies entries
// may call it.
func (a *FSM) givesWay(index uint64) bool {
	if !a.Replica.Behind(index) {
		a.behindSince = time.Time{}
		return false
	}
	if a.behindSince.IsZero() {
		a.behindSince = time.Now()
	}
	return time.Since(a.behindSince) < longestWay
}
