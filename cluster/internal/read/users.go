package read

import (
	"context"
	"slices"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/readindex"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// leaderState is what LearnUsers has fetched from another node, as of a log index that this node has not applied yet.
type leaderState struct {
	index    uint64
	users    *fsm.Users
	settings map[string]string // nil if that node's release sends no summary
}

// ahead returns the result of LearnUsers while it is newer than this node's copy, and otherwise nil.
func (r *Reader) ahead() *leaderState {
	state := r.leaderState.Load()
	if state != nil && r.Machine.Index() >= state.index {
		r.leaderState.CompareAndSwap(state, nil)
		return nil
	}
	return state
}

// Users returns the current ACL users, as defined by ACL SETUSER. Every change to them yields a new pointer. A node
// returns FirstUsers until its state shows that the cluster has finished bootstrapping. That includes a member that has
// restarted without a snapshot, and would otherwise know no users until a leader has it apply its log.
func (r *Reader) Users() *fsm.Users {
	if state := r.ahead(); state != nil {
		return state.users
	}
	if r.FirstUsers != nil && !r.Replica.Formed() {
		return r.FirstUsers
	}
	return r.Machine.Users()
}

// LearnUsers fetches the ACL users from the leader, so that Users reflects every change acknowledged before the call. A
// node that has just started may need a minute to apply what it has missed, and its clients cannot wait that long to
// log in. caughtUp is false for such a node: it learns of later changes only by applying them, or by another call. The
// answer also has the leader's summary, for Setting and Keys.
func (r *Reader) LearnUsers(ctx context.Context) (caughtUp bool, err error) {
	pause := route.Backoff(5 * time.Millisecond)
	for {
		if r.Leader.IsSelf() || r.Leader.Supports() < fsm.VersionFullBus {
			err := r.catchUpFormed(ctx)
			return err == nil, err
		}
		_, changed := r.Leader.Current()
		answer, err := r.askUsers()
		if err == nil {
			return r.takeUsers(answer)
		}
		if r.Leader.WaitRetry(ctx, changed, &pause) != nil {
			return false, outbox.ErrNoLeader
		}
	}
}

// askUsers sends the Users RPC to the leader, and returns the response. A node that is lagging behind the cluster asks
// all other nodes instead, because its link to the leader may be the cause.
func (r *Reader) askUsers() ([]byte, error) {
	timeout := r.Scaled(readindex.Timeout)
	if !r.PeerStatus.LeftBehind() {
		return r.Leader.Call(rpc.Users, withSummary, timeout)
	}
	ctx, cancel := context.WithTimeout(r.Ctx, timeout)
	defer cancel()
	links := slices.DeleteFunc(r.Peers.AllLinks(), func(l *bus.Link) bool { return l.IsLate(timeout) })
	for _, answer := range bus.CallAll(ctx, links, rpc.Users, withSummary) {
		return answer, nil
	}
	return nil, outbox.ErrNoLeader
}

// catchUpFormed waits until this node has applied every acknowledged write, and the cluster has finished bootstrapping.
// The ACL users are not decided before that: see package membership.
func (r *Reader) catchUpFormed(ctx context.Context) error {
	for {
		_, changed := r.Leader.Current()
		if err := r.Index.CatchUp(ctx); err != nil || r.Replica.Formed() {
			return err
		}
		if r.Leader.WaitChange(ctx, changed, 5*time.Millisecond) != nil || r.IsClosing() {
			return base.ErrNotFormed
		}
	}
}

func (r *Reader) takeUsers(answer []byte) (caughtUp bool, err error) {
	d := wire.Decoder{Buf: answer}
	index := d.Uint()
	users, err := rpc.DecodeUsers(&d)
	if err != nil {
		return false, err
	}
	theirs := decodeSummary(&d)
	r.leaderKeys.Store(&theirs.keys)
	if r.Machine.Index() >= index {
		return true, nil
	}
	r.leaderState.Store(&leaderState{index, users, theirs.settings})
	return false, nil
}

func (r *Reader) handleUsers(d *wire.Decoder) bus.RespondFunc {
	wantsSummary := d.Left() > 0 && d.Bool()
	return func() ([]byte, error) {
		ctx, cancel := context.WithTimeout(context.Background(), r.CommitTimeout)
		defer cancel()
		if err := r.catchUpFormed(ctx); err != nil {
			return nil, err
		}
		r.Replica.Lock()
		index, users := r.Machine.Index(), r.Machine.Users().All()
		r.Replica.Unlock()
		var e wire.Encoder
		e.Uint(index)
		rpc.EncodeUsers(&e, users)
		if wantsSummary {
			summary{r.Machine.Settings(), r.Keys()}.encode(&e)
		}
		return e.Buf, nil
	}
}
