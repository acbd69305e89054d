package transport

import (
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// retries paces the attempts at a member that has failed a request. After each failure that raft sees, it waits twice as long, up to
// ten seconds, so it would leave a node that is back without entries for as long. To raft, a repeated request is only a slow one.
type retries struct {
	*Transport
	id    string
	term  uint64
	pause time.Duration
}

func (t *Transport) retries(id string, term uint64) *retries {
	return &retries{Transport: t, id: id, term: term}
}

// backsOff reports whether raft would count an outcome as a failure. A mismatch of the logs is none, but a full disk is.
func backsOff(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse, err error) bool {
	return err != nil || !response.Success && !response.NoRetryBackoff && response.Term <= request.Term
}

// Each request to a stalled disk would leave a connection behind. A full one may still have room for a few entries.
func canAppend(d rpc.DiskReport) bool  { return !d.Stalled }
func canInstall(d rpc.DiskReport) bool { return !d.Stalled && !d.Full }

// await returns true when a message of some length has reached the member, and its disk is ready. It returns false when raft no
// longer replicates to that member in this term.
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

// probe takes a side link only for ballast, because dialling one can add a second to a member's return.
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
