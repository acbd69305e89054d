package transport

import (
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// retries paces the transport's own repeated attempts at a member after a failed request. Raft doubles its backoff
// after each failure that it sees, up to ten seconds, so a node that has come back would get no entries for that long.
// A request that the transport repeats looks to raft like a single slow one.
type retries struct {
	*Transport
	id    string
	term  uint64
	pause time.Duration
}

func (t *Transport) retries(id string, term uint64) *retries {
	return &retries{Transport: t, id: id, term: term}
}

// backsOff reports whether raft would count this result of an AppendEntries request as a failure, and back off. A log
// mismatch is not such a failure, but a full disk is.
func backsOff(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse, err error) bool {
	return err != nil || !response.Success && !response.NoRetryBackoff && response.Term <= request.Term
}

// canAppend reports whether entries should be sent again to a member with this disk. Each request to a stalled disk
// would leave a connection behind, whereas a full disk may still have room for a few entries.
func canAppend(d rpc.DiskReport) bool  { return !d.Stalled }
func canInstall(d rpc.DiskReport) bool { return !d.Stalled && !d.Full }

// await polls the member, with backoff, until an RPC padded to the given bytes gets through and ready accepts the
// member's disk report. It returns false if raft stops replicating to that member in this term.
func (r *retries) await(ready func(rpc.DiskReport) bool, bytes int) bool {
	r.pacing.endDelays()
	for {
		_, changed := r.Leader.Current()
		if !r.replicates() || r.Leader.WaitChange(r.Ctx, changed, r.pause) != nil {
			return false
		}
		l := r.Peers.Link(r.id)
		if l == nil {
			r.pause = bus.MinRedialWait
			continue
		}
		r.pause = min(2*r.pause+bus.MinRedialWait, bus.MaxRedialWait)
		answer, err := r.probe(l, bytes)
		if err == nil && ready(rpc.ReadDiskReport(&wire.Decoder{Buf: answer})) {
			return r.replicates()
		}
	}
}

// probe sends the Disk RPC to the member, padded to the given bytes. It uses a side link (see bus.SideLinks) only for a
// padded RPC, because dialling one can delay a member's return by a second.
func (r *retries) probe(l *bus.Link, bytes int) ([]byte, error) {
	timeout := r.Scaled(bus.DialTimeout)
	if bytes == 0 {
		return l.Call(rpc.Disk, nil, timeout)
	}
	return r.probes.Call(r.id, rpc.Disk, make([]byte, bytes), timeout)
}

func (r *retries) replicates() bool {
	own := r.Group.Raft()
	return own != nil && own.State() == raft.Leader && own.CurrentTerm() == r.term && r.Group.IsMember(r.id) && !r.IsClosing()
}
