package repair

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

const (
	repairRetry   = time.Second
	repairTimeout = time.Minute // for this node to apply as many entries as the leader's state has
)

// repairState replaces a wrong state: see replaceState. It tries until it succeeds, or a check
// finds that the state is right.
func (q *Quarantine) repairState() {
	var logged time.Time
	for q.Replica.Diverged() {
		leader, changed := q.Leader.Current()
		index, err := q.replaceState(leader)
		if err == nil {
			q.Log.Warn("state restored from the leader; the next divergence check verifies it", "leader", leader, "index", index)
			return
		}
		if time.Since(logged) >= alarmInterval {
			logged = time.Now()
			q.Log.Error("states differ: this node is quarantined", "repair", err)
		}
		if q.Leader.WaitChange(q.Ctx, changed, repairRetry) != nil {
			return
		}
	}
}

// replaceState puts a right state in the place of this node's wrong one. It takes the leader's
// state, and applies to it what this node's own log has since. Raft does not notice: its log is
// right, and no entry that this node has acknowledged is missing at any time.
func (q *Quarantine) replaceState(leader string) (index uint64, err error) {
	if leader == "" || leader == q.NodeID {
		return 0, outbox.ErrNoLeader
	}
	fresh, err := q.fetchState(leader)
	if err != nil {
		return 0, fmt.Errorf("state of %s: %w", leader, err)
	}
	ctx, cancel := context.WithTimeout(q.Ctx, repairTimeout)
	defer cancel()
	if err := q.Replica.Wait(ctx, fresh.Index(), 0); err != nil {
		return 0, err
	}
	if err := q.replay(fresh); err != nil { // most entries, while raft continues
		return 0, err
	}
	q.Replica.Lock()
	defer q.Replica.Unlock()
	if err := q.replay(fresh); err != nil {
		return 0, err
	}
	q.Machine.Adopt(fresh)
	q.Listener.Changed(q.Machine.Index(), nil, true) // clients have not heard of changes meanwhile
	q.mu.Lock()
	defer q.mu.Unlock()
	q.repairedAt = fresh.Index()
	q.Replica.MarkRepaired()
	return fresh.Index(), nil
}

// replay applies to fresh all entries that this node's own machine has applied and fresh has not.
func (q *Quarantine) replay(fresh *fsm.Machine) error {
	var l raft.Log
	for to := q.Machine.Index(); fresh.Index() < to; {
		for i := fresh.Index() + 1; i <= to; i++ {
			if err := q.Dir.Storage.Log.GetLog(i, &l); err != nil {
				return fmt.Errorf("entry %d of the log: %w", i, err)
			}
			if l.Type == raft.LogCommand {
				fresh.Apply(l.Index, l.Data)
			}
		}
	}
	return nil
}

// fetchState returns a machine with the leader's present state.
func (q *Quarantine) fetchState(leader string) (*fsm.Machine, error) {
	conn, _, err := q.Bus.Dial(rpc.StateConn, q.Peers.Address(leader), leader, q.Scaled(bus.DialTimeout))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(q.Ctx, func() { conn.Close() })
	defer stop()
	conn.Expect(q.Scaled(bus.WriteTimeout))
	fresh := fsm.New()
	return fresh, fresh.Restore(conn)
}

// sendState sends the state to a node that calls fetchState.
func (q *Quarantine) sendState(conn net.Conn) error {
	snapshot := q.Replica.Frozen()
	defer snapshot.Release()
	_, err := snapshot.WriteTo(&pacedWriter{to: conn, rest: 1, closing: q.Ctx.Done(), began: time.Now()})
	if err != nil {
		q.Log.Warn("sending the state failed", "to", conn.RemoteAddr(), "error", err)
		return err
	}
	q.Log.Info("state sent", "index", snapshot.Index(), "to", conn.RemoteAddr())
	return nil
}

// refuseState returns why another node gets no state from this one, or nil if it does.
func (q *Quarantine) refuseState(theirs bus.Hello) error {
	switch {
	case theirs.ClusterID == "" || theirs.ClusterID != q.Dir.ClusterID():
		return errors.New("not a member")
	case !q.Leader.IsSelf():
		return base.ErrNotLeader
	}
	return nil
}

func (q *Quarantine) acceptState(conn *bus.Conn, theirs bus.Hello, refused error) error {
	defer conn.Close()
	if refused == nil {
		refused = q.refuseState(theirs)
	}
	if err := q.Bus.AnswerHello(conn, theirs, refused); err != nil {
		return err
	}
	conn.Expect(q.Scaled(bus.WriteTimeout))
	return q.sendState(conn)
}
