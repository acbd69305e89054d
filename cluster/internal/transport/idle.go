package transport

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/standing"
	"holdfast/cluster/tick"
)

// idling stops the empty AppendEntries with which raft repeats its commit index every 50 to 100 ms, beside its
// heartbeats. Once a follower has applied the whole log, its answer to such a request is withheld until the log grows.
// As with pacing, raft sees a slow network, so safety does not depend on it.
//
// Raft takes an answer as proof of contact, and learns of a later term only from these requests. So an answer is
// withheld only while the follower acknowledges heartbeats; otherwise the request is sent again.
type idling struct {
	*Deps

	last    atomic.Uint64                 // the index last appended to the log
	changed atomic.Pointer[chan struct{}] // closed by wake; nil while nobody waits
}

// followerProgress is what idling knows of the process at the other end of a link.
type followerProgress struct {
	heard atomic.Int64 // when it acknowledged the last heartbeat, in nanoseconds since Env.Started; 0 if it did not
}

func progressOf(l *bus.Link) *followerProgress { return bus.Slot[followerProgress](&l.Slots, nil) }

// beat is raft's longest wait between the answer to a heartbeat and the next one. The shortest is half of it.
func (i *idling) beat() time.Duration { return i.ElectionTimeout / 5 }

// unheard returns how long ago a follower acknowledged its last heartbeat.
func (i *idling) unheard(l *bus.Link) time.Duration {
	if heard := progressOf(l).heard.Load(); heard != 0 {
		return time.Since(i.Started) - time.Duration(heard)
	}
	return consensus.Never
}

// alignHeartbeat delays a heartbeat of an idle leader until the tick at which the node wakes anyway, but no longer than
// raft itself could have waited.
func (i *idling) alignHeartbeat(id string) {
	changed, l := i.changed.Load(), i.Peers.Link(id)
	if changed == nil || l == nil {
		return
	}
	if wait := tick.Until(time.Now(), i.beat()); wait <= i.beat()/2 && i.unheard(l)+wait <= i.beat() {
		select {
		case <-time.After(wait):
		case <-*changed:
		case <-i.Ctx.Done():
		}
	}
}

// heartbeat records the outcome of a heartbeat.
func (i *idling) heartbeat(id string, acknowledged bool) {
	l := i.Peers.Link(id)
	if l != nil && acknowledged {
		progressOf(l).heard.Store(int64(time.Since(i.Started)))
		return
	}
	if l != nil {
		progressOf(l).heard.Store(0)
	}
	i.wake()
}

// upToDate returns the link to a follower for which a request has nothing new but perhaps its commit index, or nil.
// A follower with a backlog needs every repetition: see commitInSteps.
func (i *idling) upToDate(id string, request *raft.AppendEntriesRequest) *bus.Link {
	last := i.last.Load()
	if len(request.Entries) > 0 || last == 0 || request.PrevLogEntry != last || request.LeaderCommitIndex != last {
		return nil
	}
	if r, l := i.Group.Raft(), i.Peers.Link(id); r != nil && l != nil && standing.Of(l).Applied() >= i.Replica.LastCommand(r) {
		return l
	}
	return nil
}

// withhold returns when raft may have the answer to a request that upToDate has accepted. It reports whether that
// answer is stale, and the request has to be sent again.
func (i *idling) withhold(l *bus.Link, request *raft.AppendEntriesRequest) (stale bool) {
	for r := i.Group.Raft(); r.State() == raft.Leader && r.CurrentTerm() == request.Term; {
		changed := i.next()
		if i.unheard(l) > 3*i.beat()/2 {
			return true
		}
		if i.upToDate(l.Peer.NodeID, request) != l {
			return false
		}
		select {
		case <-changed:
		case <-tick.Next(i.beat()):
		case <-i.Ctx.Done():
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

// wakingLog is raft's log, which tells idling and the ledger of offers when it grows.
type wakingLog struct {
	raft.LogStore
	idling *idling
}

func (w wakingLog) StoreLog(entry *raft.Log) error { return w.StoreLogs([]*raft.Log{entry}) }

func (w wakingLog) StoreLogs(entries []*raft.Log) error {
	w.idling.Offers.NoteAppending(entries)
	if len(entries) > 0 {
		w.idling.last.Store(entries[len(entries)-1].Index)
		w.idling.wake()
	}
	return w.LogStore.StoreLogs(entries)
}

// IsMonotonic tells raft that the log cannot have gaps: see raft.MonotonicLogStore.
func (wakingLog) IsMonotonic() bool { return true }
