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
	repairTimeout = time.Minute // bounds the wait until this node has applied the log up to the fetched state's index
)

// repairState replaces this node's diverged state with replaceState. It retries until that succeeds, a check finds that
// the state is right after all, or the node closes.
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

// replaceState replaces this node's diverged state, and returns the log index of the new one. It fetches the leader's
// state, and applies to it the later entries of this node's own log. Raft is not involved: its log is right, and no
// entry that this node has acknowledged is missing at any time.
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
	if err := q.replay(fresh); err != nil { // replays most entries without the replica's lock, while Raft keeps applying
		return 0, err
	}
	q.Replica.Lock()
	defer q.Replica.Unlock()
	if err := q.replay(fresh); err != nil {
		return 0, err
	}
	q.Machine.Adopt(fresh)
	q.Listener.Changed(q.Machine.Index(), nil, true) // report all keys as changed: clients got no events from the diverged state
	q.mu.Lock()
	defer q.mu.Unlock()
	q.repairedAt, q.keysDropped = fresh.Index(), false
	q.Replica.MarkRepaired()
	return fresh.Index(), nil
}

// replay applies to fresh, from this node's log, all entries that this node's own state machine has applied and fresh
// has not.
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

// fetchState downloads the leader's current state into a new state machine. Once the leader has agreed, it drops this
// node's own keys, so that two copies need not fit into memory.
func (q *Quarantine) fetchState(leader string) (*fsm.Machine, error) {
	conn, _, err := q.Bus.Dial(rpc.StateConn, q.Peers.Address(leader), leader, q.Scaled(bus.DialTimeout))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(q.Ctx, func() { conn.Close() })
	defer stop()
	conn.SetIdleTimeout(q.Scaled(bus.WriteTimeout))
	if !q.dropKeys() {
		return nil, errors.New("the quarantine has ended")
	}
	ended := q.Restoring()
	ended() // at once, because entries are applied during the download, and their garbage must be collected
	fresh := fsm.New()
	return fresh, fresh.Restore(conn)
}

// dropKeys drops this node's keys, and returns false instead if its state is no longer known to be wrong.
func (q *Quarantine) dropKeys() bool {
	q.Replica.Lock()
	defer q.Replica.Unlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.Replica.Diverged() {
		return false
	}
	q.keysDropped = true
	q.Machine.DropKeys()
	return true
}

// sendState streams a snapshot of this node's state to a node that has called fetchState.
func (q *Quarantine) sendState(conn net.Conn) error {
	snapshot := q.Replica.Frozen()
	defer snapshot.Release()
	_, err := snapshot.WriteTo(&pacedWriter{to: conn, pauseFactor: 1, closing: q.Ctx.Done(), began: time.Now()})
	if err != nil {
		q.Log.Warn("sending the state failed", "to", conn.RemoteAddr(), "error", err)
		return err
	}
	q.Log.Info("state sent", "index", snapshot.Index(), "to", conn.RemoteAddr())
	return nil
}

// refuseState returns why the node that has sent the given hello may not download this node's state, or nil if it may.
// Only the leader sends its state, and only within its cluster.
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
	conn.SetIdleTimeout(q.Scaled(bus.WriteTimeout))
	return q.sendState(conn)
}
