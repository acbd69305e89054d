package transport

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/tick"
)

// idling suppresses the empty AppendEntries requests with which raft repeats its commit index every 50 to 100 ms, in
// addition to its heartbeats. Once a follower has applied the whole log, its response to such a request is withheld
// from raft until the log grows. As with pacing, raft sees only a slow network, so safety does not depend on it.
//
// Raft takes a response as proof of contact, and learns of a later term only from these requests. A response is
// therefore withheld only while the follower acknowledges heartbeats; otherwise the request is sent again.
type idling struct {
	*Deps

	last    atomic.Uint64                 // index of the last entry appended to this node's log
	changed atomic.Pointer[chan struct{}] // closed by wake to release withheld responses; nil while nobody waits
}

// followerProgress is the state that idling attaches to the link to a follower.
type followerProgress struct {
	lastAck atomic.Int64 // time of the last heartbeat acknowledgement, in nanoseconds since Env.Started; 0 if none or failed
}

func progressOf(l *bus.Link) *followerProgress { return bus.Slot[followerProgress](&l.Slots, nil) }

// heartbeatInterval returns raft's longest pause between a heartbeat's response and the next heartbeat. The shortest
// pause is half as long.
func (i *idling) heartbeatInterval() time.Duration { return i.ElectionTimeout / 5 }

// sinceHeartbeatAck returns how long ago the follower on link l acknowledged a heartbeat, or consensus.Never if it did
// not acknowledge the latest one.
func (i *idling) sinceHeartbeatAck(l *bus.Link) time.Duration {
	if lastAck := progressOf(l).lastAck.Load(); lastAck != 0 {
		return time.Since(i.Started) - time.Duration(lastAck)
	}
	return consensus.Never
}

// alignHeartbeat delays an idle leader's heartbeat to the follower id until the shared timer tick at which the node
// wakes anyway, but no longer than raft itself could have waited.
func (i *idling) alignHeartbeat(id string) {
	changed, l := i.changed.Load(), i.Peers.Link(id)
	if changed == nil || l == nil {
		return
	}
	if wait := tick.Until(time.Now(), i.heartbeatInterval()); wait <= i.heartbeatInterval()/2 && i.sinceHeartbeatAck(l)+wait <= i.heartbeatInterval() {
		select {
		case <-time.After(wait):
		case <-*changed:
		case <-i.Ctx.Done():
		}
	}
}

// heartbeat records whether the follower id has acknowledged a heartbeat. A failure wakes the goroutines that withhold
// responses.
func (i *idling) heartbeat(id string, acknowledged bool) {
	l := i.Peers.Link(id)
	if l != nil && acknowledged {
		progressOf(l).lastAck.Store(int64(time.Since(i.Started)))
		return
	}
	if l != nil {
		progressOf(l).lastAck.Store(0)
	}
	i.wake()
}

// upToDate returns the link to the follower id if it has applied the whole log, and the request carries nothing new
// except perhaps the commit index. Otherwise it returns nil. A follower with a backlog needs every repeated request:
// see commitInSteps.
func (i *idling) upToDate(id string, request *raft.AppendEntriesRequest) *bus.Link {
	last := i.last.Load()
	if len(request.Entries) > 0 || last == 0 || request.PrevLogEntry != last || request.LeaderCommitIndex != last {
		return nil
	}
	if r, l := i.Group.Raft(), i.Peers.Link(id); r != nil && l != nil && peerstatus.Of(l).Applied() >= i.Replica.LastCommand(r) {
		return l
	}
	return nil
}

// withhold delays the response to an empty AppendEntries request for a follower that is up to date (see upToDate),
// usually until the log grows. stale reports that the follower has stopped acknowledging heartbeats, so the request
// must be sent again.
func (i *idling) withhold(l *bus.Link, request *raft.AppendEntriesRequest) (stale bool) {
	for r := i.Group.Raft(); r.State() == raft.Leader && r.CurrentTerm() == request.Term; {
		changed := i.next()
		if i.sinceHeartbeatAck(l) > 3*i.heartbeatInterval()/2 {
			return true
		}
		if i.upToDate(l.Peer.NodeID, request) != l {
			return false
		}
		select {
		case <-changed:
		case <-tick.Next(i.heartbeatInterval()):
		case <-i.Ctx.Done():
			return false
		}
	}
	return false
}

// next returns a channel that the next call of wake closes.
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

// wakingLog wraps raft's log store, and notifies idling and the offer.Ledger before entries are appended.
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
