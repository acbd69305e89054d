package broadcast

import (
	"time"

	"holdfast/cluster/internal/bus"
)

// maxAbsence is how long a node may be out of touch with a majority, as when it is frozen, and still rely on the others to
// report all that it has missed. It is well below sourceTime.
const maxAbsence = sourceTime / 2

// witnesses decides whether the nodes that have answered a poll know of every acknowledged publication. A majority is not
// enough for that, because a node that restarts forgets what it has received. A witness is a process that was already
// running at the last complete poll, and a poll is complete if a majority of witnesses has answered. Only the goroutine
// follow uses this type.
type witnesses struct {
	boots    map[string]uint64 // for each node id, the boot id of its witness; nil before the first complete poll
	complete time.Time         // when the last complete poll has ended
	doubted  time.Time         // since when polls have had a majority, but not of witnesses; zero otherwise
}

// among returns the node ids of the witnesses at the other end of links. Before the first complete poll every node is one,
// because this node has no subscribers from earlier.
func (w *witnesses) among(links []*bus.Link) (ids []string) {
	for _, l := range links {
		if w.boots == nil || w.boots[l.Peer.NodeID] == l.Peer.Boot {
			ids = append(ids, l.Peer.NodeID)
		}
	}
	return ids
}

// doubt records a poll with too few witnesses in its majority, and returns for how long polls have been like that.
func (w *witnesses) doubt() time.Duration {
	if w.doubted.IsZero() {
		w.doubted = time.Now()
	}
	return time.Since(w.doubted)
}

// isOutdated reports whether the witnesses may have forgotten sources since the last complete poll.
func (w *witnesses) isOutdated() bool { return w.boots != nil && time.Since(w.complete) > maxAbsence }

// appoint records a complete poll, which was sent over links.
func (w *witnesses) appoint(links []*bus.Link) {
	if w.boots == nil {
		w.boots = map[string]uint64{}
	}
	for _, l := range links {
		w.boots[l.Peer.NodeID] = l.Peer.Boot
	}
	w.complete, w.doubted = time.Now(), time.Time{}
}
