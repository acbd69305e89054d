package route

import (
	"context"
	"errors"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/outbox"
)

// Retry is the pause before the same leader is asked again.
const Retry = 20 * time.Millisecond

// Call asks the leader. If this node leads, it answers itself. It gives up when the leader changes, because a frozen one neither
// answers nor closes its link.
func (r *Leader) Call(kind byte, payload []byte, timeout time.Duration) ([]byte, error) {
	leader, changed := r.Current()
	return r.call(leader, changed, kind, payload, timeout)
}

// CallForChange is Call for an RPC that changes the leader, and is answered after that.
func (r *Leader) CallForChange(kind byte, payload []byte, timeout time.Duration) ([]byte, error) {
	leader, _ := r.Current()
	return r.call(leader, nil, kind, payload, timeout)
}

func (r *Leader) call(leader string, stop <-chan struct{}, kind byte, payload []byte, timeout time.Duration) ([]byte, error) {
	if leader == r.NodeID {
		return r.Bus.CallSelf(kind, payload)
	}
	l := r.Peers.Link(leader)
	if l == nil {
		return nil, bus.ErrLinkDown
	}
	return l.CallUntil(stop, kind, payload, timeout)
}

// Tell has the leader carry out an RPC that is safe to repeat, and goes on with each new leader until the commit timeout.
// Its errors are for clients.
func (r *Leader) Tell(ctx context.Context, kind byte, payload []byte) error {
	ctx, cancel := context.WithTimeout(ctx, r.CommitTimeout)
	defer cancel()
	for {
		_, changed := r.Current()
		_, err := r.Call(kind, payload, r.CommitTimeout)
		var refused *bus.Refusal
		switch {
		case err == nil || base.IsUnstorable(err):
			return err
		case errors.As(err, &refused):
			return outbox.NewError("ERR", refused.Text)
		}
		if r.WaitChange(ctx, changed, Retry) != nil || r.IsClosing() {
			return outbox.ErrUncertain
		}
	}
}
