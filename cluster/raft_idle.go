package cluster

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/tick"
)

// idling stops the empty AppendEntries with which raft repeats its commit index every 50 to 100 ms, beside its
// heartbeats. Once a follower has applied the whole log, its answer to such a request is withheld until the log grows.
// As with pacing, raft sees a slow network, so safety does not depend on it.
//
// Raft takes an answer as proof of contact, and learns of a later term only from these requests. So an answer is
// withheld only while the follower acknowledges heartbeats; otherwise the request is sent again.
type idling struct {
	n       *Node
	last    atomic.Uint64                 // the index last appended to the log
	changed atomic.Pointer[chan struct{}] // closed by wake; nil while nobody waits
}

// followerProgress is what idling knows of the process at the other end of a link.
type followerProgress struct {
	applied atomic.Uint64 // see askPositions
	heard   atomic.Int64  // when it acknowledged the last heartbeat, in nanoseconds since Node.started; 0 if it did not
}

// beat is raft's longest wait between the answer to a heartbeat and the next one. The shortest is half of it.
func (i *idling) beat() time.Duration { return i.n.config.ElectionTimeout / 5 }

// unheard returns how long ago a follower acknowledged its last heartbeat.
func (i *idling) unheard(l *link) time.Duration {
	if heard := l.progress.heard.Load(); heard != 0 {
		return time.Since(i.n.started) - time.Duration(heard)
	}
	return never
}

// alignHeartbeat delays a heartbeat of an idle leader until the tick at which the node wakes anyway, but no longer than
// raft itself could have waited.
func (i *idling) alignHeartbeat(id string) {
	changed, l := i.changed.Load(), i.n.peers.link(id)
	if changed == nil || l == nil {
		return
	}
	if wait := tick.Until(time.Now(), i.beat()); wait <= i.beat()/2 && i.unheard(l)+wait <= i.beat() {
		select {
		case <-time.After(wait):
		case <-*changed:
		case <-i.n.closing:
		}
	}
}

// heartbeat records the outcome of a heartbeat.
func (i *idling) heartbeat(id string, acknowledged bool) {
	l := i.n.peers.link(id)
	if l != nil && acknowledged {
		l.progress.heard.Store(int64(time.Since(i.n.started)))
		return
	}
	if l != nil {
		l.progress.heard.Store(0)
	}
	i.wake()
}

// upToDate returns the link to a follower for which a request has nothing new but perhaps its commit index, or nil.
// A follower with a backlog needs every repetition: see commitInSteps.
func (i *idling) upToDate(id string, request *raft.AppendEntriesRequest) *link {
	last := i.last.Load()
	if len(request.Entries) > 0 || last == 0 || request.PrevLogEntry != last || request.LeaderCommitIndex != last {
		return nil
	}
	if r, l := i.n.raft(), i.n.peers.link(id); r != nil && l != nil && l.progress.applied.Load() >= i.n.leaderReadIndex(r) {
		return l
	}
	return nil
}

// withhold returns when raft may have the answer to a request that upToDate has accepted. It reports whether that
// answer is stale, and the request has to be sent again.
func (i *idling) withhold(l *link, request *raft.AppendEntriesRequest) (stale bool) {
	for r := i.n.raft(); r.State() == raft.Leader && r.CurrentTerm() == request.Term; {
		changed := i.next()
		if i.unheard(l) > 3*i.beat()/2 {
			return true
		}
		if i.upToDate(l.peer.NodeID, request) != l {
			return false
		}
		select {
		case <-changed:
		case <-tick.Next(i.beat()):
		case <-i.n.closing:
			return false
		}
	}
	return false
}

// next returns a channel that the next wake closes.
func (i *idling) next() <-chan struct{} {
	for {
		if changed := i.changed.Load(); changed != nil {
			return *changed
		}
		changed := make(chan struct{})
		i.changed.CompareAndSwap(nil, &changed)
	}
}

func (i *idling) wake() {
	if changed := i.changed.Swap(nil); changed != nil {
		close(*changed)
	}
}

// wakingLog is raft's log, which tells idling when it grows.
type wakingLog struct {
	raft.LogStore
	idling *idling
}

func (w wakingLog) StoreLog(entry *raft.Log) error { return w.StoreLogs([]*raft.Log{entry}) }

func (w wakingLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) > 0 {
		w.idling.last.Store(entries[len(entries)-1].Index)
		w.idling.wake()
	}
	return w.LogStore.StoreLogs(entries)
}

// IsMonotonic tells raft that the log cannot have gaps: see raft.MonotonicLogStore.
func (wakingLog) IsMonotonic() bool { return true }
