package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/peerfilter"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm/wire"
	"holdfast/internal/ctxtime"
)

// Scaling down: the membership follows the orchestrator's replica count, Deps.Replicas. The nodes are named SET-0,
// SET-1 and so on, and the orchestrator stops those whose ordinal is not below the count, possibly all at once.
//
//   - A node that is being stopped asks the leader to remove it, and keeps voting until then, so that the quorum
//     shrinks before a majority is gone.
//   - The leader removes the nodes that were stopped without asking.
//   - A removed node that returns with its data directory is told that the directory is superseded, and rejoins.
//   - A count below member.MinReplicas removes nobody: it is a pause of the cluster, or a mistake.
//
// Each removal is an ordinary Raft configuration change, so a stale count loses no data.

const (
	scaleInterval   = time.Second
	replicasTimeout = 5 * time.Second
	leaveTimeout    = 30 * time.Second
	leaveRetry      = 100 * time.Millisecond

	scaledAway = "scaled away"
)

func (m *Manager) replicas() (int, error) {
	ctx, cancel := context.WithTimeout(m.Ctx, replicasTimeout)
	defer cancel()
	for {
		count, err := m.Replicas(ctx)
		if err == nil {
			return count, nil
		}
		if !ctxtime.Sleep(ctx, scaleInterval) {
			return 0, err
		}
	}
}

// followReplicas runs until the node closes, if there is an orchestrator. At the leader it removes stopped nodes that
// were scaled away. At a node that has rejoined after being scaled away, it deletes the superseded files once the node
// is ready.
func (m *Manager) followReplicas() {
	if m.Replicas == nil {
		return
	}
	old := m.Dir.Superseded
	for ctxtime.Sleep(m.Ctx, scaleInterval) {
		if m.Leader.IsSelf() {
			if err := m.removeStopped(); err != nil {
				m.LimitedLog.Warn("absent member not removed", "error", err)
			}
		}
		// The old files of a node that was removed by scaling down hold nothing that the cluster lacks. If they were
		// kept, each return of the node would leave another copy on its disk.
		hasReturned := old != nil && old.Reason == peerfilter.ErrReturned.Error() && old.ClusterID == m.Dir.ClusterID()
		if hasReturned && m.Ready() == nil {
			if err := m.Dir.RemoveSuperseded(); err != nil {
				m.Log.Warn("superseded files not removed", "error", err)
			} else {
				m.Log.Info("superseded files removed")
			}
			old = nil
		}
	}
}

// removeStopped removes the members that the replica count excludes and that have no link to this leader. It asks the
// orchestrator for the count only if such a member may exist.
func (m *Manager) removeStopped() error {
	var absent []string
	for _, server := range m.Group.Members() {
		if id := string(server.ID); m.Scale.IsExtra(id) && id != m.NodeID && m.Peers.Link(id) == nil {
			absent = append(absent, id)
		}
	}
	if len(absent) == 0 {
		return nil
	}
	replicas, err := m.replicas()
	if err != nil {
		return fmt.Errorf("read the number of replicas: %w", err)
	}
	for _, id := range absent {
		if m.Scale.Excludes(replicas, id) && m.Peers.Link(id) == nil {
			err = errors.Join(err, m.removeScaled(id, replicas))
		}
	}
	return err
}

// Leave is called during an orderly shutdown, after the pending requests are drained and while Raft still runs. If the
// orchestrator's replica count excludes this node, Leave asks the leader to remove it, and waits up to leaveTimeout for
// that.
func (m *Manager) Leave() {
	id := m.NodeID
	if !m.Scale.IsExtra(id) {
		return
	}
	replicas, err := m.replicas()
	if err == nil && !m.Scale.Excludes(replicas, id) {
		return
	}
	if err == nil {
		err = m.awaitRemoval(replicas)
	}
	if err != nil {
		m.Log.Warn("stopping as a member; the leader removes this node later if it was scaled away", "error", err)
		return
	}
	m.Log.Info("left the cluster", "replicas", replicas)
}

func (m *Manager) awaitRemoval(replicas int) error {
	var e wire.Encoder
	e.String(m.NodeID)
	e.Uint(uint64(replicas))
	deadline := time.Now().Add(leaveTimeout)
	for {
		if m.Leader.IsSelf() {
			if err := m.HandOver(m.ElectionTimeout); err != nil {
				m.Log.Debug("leadership transfer failed", "error", err)
			}
		}
		var err error = outbox.ErrNoLeader
		leader, _ := m.Leader.Current()
		if l := m.Peers.Link(leader); l != nil {
			_, err = l.Call(rpc.Leave, e.Buf, configTimeout)
		}
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(leaveRetry)
	}
}

func (m *Manager) handleLeave(fields *wire.Decoder) bus.RespondFunc {
	id, replicas := fields.String(), int(fields.Uint())
	return func() ([]byte, error) { return nil, m.removeScaled(id, replicas) }
}

// removeScaled removes, at the leader, a member that the replica count excludes, unless the remaining voters would lack
// a quorum. It does nothing if the node is not a member.
func (m *Manager) removeScaled(id string, replicas int) error {
	return m.removeMemberIf(id, scaledAway, func(server raft.Server) error {
		switch {
		case !m.Scale.Excludes(replicas, id):
			return fmt.Errorf("node %q is not scaled away at %d replicas", id, replicas)
		case server.Suffrage != raft.Voter:
			return nil
		}
		return m.Scale.CheckRemainder(m.askVoters(), id, replicas)
	})
}
