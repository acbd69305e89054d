package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// ErrForgetSelf is returned by Forget for the node's own id. The text is Redis's.
var ErrForgetSelf = outbox.NewError("ERR", "I tried hard but I can't forget myself...")

// Forget asks the leader to remove a stopped node from the cluster, so that it stops counting for a majority. The node
// can come back as a new node, with an empty data directory. Its old data cannot be used again, because it lacks
// everything decided since.
func (m *Manager) Forget(ctx context.Context, id string) error {
	if id == m.NodeID {
		return ErrForgetSelf
	}
	var e wire.Encoder
	e.String(id)
	return m.Leader.CallWithRetry(ctx, rpc.Forget, e.Buf)
}

func (m *Manager) handleForget(fields *wire.Decoder) bus.RespondFunc {
	id := fields.String()
	return func() ([]byte, error) {
		err := m.removeMember(id, "requested")
		if err != nil && !errors.As(err, new(*bus.Refusal)) {
			err = base.ErrNotLeader // makes route.Leader.CallWithRetry retry the request
		}
		return nil, err
	}
}

// removeMember carries out Forget at the leader. It refuses to remove a node that is connected, and does nothing if the
// node is not a member.
func (m *Manager) removeMember(id, why string) error {
	return m.removeMemberIf(id, why, func(raft.Server) error {
		if m.Peers.Link(id) != nil {
			return &bus.Refusal{Text: fmt.Sprintf("node %q is running: stop it first", id)}
		}
		return nil
	})
}

// removeMemberIf removes a member other than the leader, unless check returns an error. No node is admitted, promoted
// or removed between the check and the removal. why is the reason for the timeline of events and the audit trail.
func (m *Manager) removeMemberIf(id, why string, check func(raft.Server) error) error {
	r := m.Group.Raft()
	if r == nil || r.State() != raft.Leader {
		return base.ErrNotLeader
	}
	if err := m.lackOfRoom(); err != nil {
		return err
	}
	m.admitting.Lock()
	defer m.admitting.Unlock()
	server, member := m.Group.Member(id)
	switch {
	case !member:
		return nil
	case id == m.NodeID:
		return &bus.Refusal{Text: fmt.Sprintf("node %q is the leader: stop it first", id)}
	}
	if err := check(server); err != nil {
		return err
	}
	if err := m.restartWindowForRemoval(); err != nil {
		return err
	}
	if err := m.commit(r, change{kind: status.Remove, id: id, why: why}); err != nil {
		return err
	}
	delete(m.admitted, id)
	m.Log.Info("node forgotten", "member", id)
	return nil
}
