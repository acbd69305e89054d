package transport

import (
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/peerstatus"
)

// Raft limits a follower's catching up by numbers of entries, which is slow when clients have written one at a time. This
// file lifts two such limits: of the entries that the follower receives, and of those that it applies.

const (
	// backlogBytes is the size up to which a request is extended. It must be well within what a slow link delivers in the
	// DeliveryTimeout, or every request to a follower that is behind would fail. At 1 Mbit/s it takes a quarter of that.
	backlogBytes  = 64 << 10
	entryOverhead = 64 // bytes that an entry counts for beside its data

	// commitRepeat is the pause between two requests that let a follower apply more of its backlog. It is shorter than
	// the time in which the follower applies maxUnapplied short entries.
	commitRepeat = 10 * time.Millisecond
)

// extend adds committed entries to a request that has reached MaxAppendEntries, up to backlogBytes in all. Each request
// costs a round trip and an fsync, however short its entries are. Raft continues after the last entry of the request as
// it was sent.
func (t *Transport) extend(request *raft.AppendEntriesRequest) {
	if len(request.Entries) != MaxAppendEntries {
		return
	}
	bytes := 0
	for _, entry := range request.Entries {
		bytes += entryOverhead + len(entry.Data)
	}
	for index := request.PrevLogEntry + MaxAppendEntries + 1; index <= request.LeaderCommitIndex && bytes < backlogBytes; index++ {
		entry := new(raft.Log)
		if t.Dir.Storage.Log.GetLog(index, entry) != nil {
			return // raft meets the same error in its next request
		}
		bytes += entryOverhead + len(entry.Data)
		if bytes <= backlogBytes {
			request.Entries = append(request.Entries, entry)
		}
	}
}

// needsRepeats reports whether a request has no entries, and the follower id cannot commit all that it announces at once:
// see commitInSteps.
func (t *Transport) needsRepeats(id string, request *raft.AppendEntriesRequest) bool {
	if len(request.Entries) > 0 {
		return false
	}
	l := t.Peers.Link(id)
	return l != nil && request.LeaderCommitIndex > peerstatus.Of(l).Applied()+maxUnapplied
}

// awaitRepeat reports whether a request that the follower id has acknowledged should be sent again, and first waits for
// the time to do so. Raft itself repeats its commit index only every 50 to 100 ms. awaitRepeat returns false as soon as
// the log grows or more of it is committed.
func (t *Transport) awaitRepeat(id string, request *raft.AppendEntriesRequest) bool {
	if !t.needsRepeats(id, request) {
		return false
	}
	changed := t.idling.next()
	if t.idling.last.Load() != request.PrevLogEntry {
		return false
	}
	select {
	case <-time.After(commitRepeat):
		return t.Group.CommitIndex() <= request.LeaderCommitIndex && t.retries(id, request.Term).replicates()
	case <-changed:
	case <-t.Ctx.Done():
	}
	return false
}
