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

// ErrForgetSelf is the answer to a node that is asked to forget itself, in Redis's words.
var ErrForgetSelf = outbox.NewError("ERR", "I tried hard but I can't forget myself...")

// Forget removes a node from the cluster that does not run. That node is no longer a member, and
// does not count for a majority. It can come back as a new node, with another directory. Its old
// data cannot be used again: it lacks everything decided since.
func (m *Manager) Forget(ctx context.Context, id string) error {
	if id == m.NodeID {
		return ErrForgetSelf
	}
	var e wire.Encoder
	e.String(id)
	return m.Leader.Tell(ctx, rpc.Forget, e.Buf)
}

func (m *Manager) handleForget(fields *wire.Decoder) bus.RespondFunc {
	id := fields.String()
	return func() ([]byte, error) {
		err := m.removeMember(id, "requested")
		if err != nil && !errors.As(err, new(*bus.Refusal)) {
			err = base.ErrNotLeader // route.Leader.Tell asks again
		}
		return nil, err
	}
}

// removeMember is Forget at the leader. It does nothing if the node is not a member.
func (m *Manager) removeMember(id, why string) error {
	return m.removeMemberIf(id, why, func(raft.Server) error {
		if m.Peers.Link(id) != nil {
			return &bus.Refusal{Text: fmt.Sprintf("node %q is running: stop it first", id)}
		}
		return nil
	})
}

// removeMemberIf removes a member other than the leader, unless check objects. No other change comes between the two.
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
	removal := r.RemoveServer(raft.ServerID(id), 0, configTimeout)
	if err := m.awaitChange(removal, status.Remove, id, why); err != nil {
		return err
	}
	delete(m.admitted, id)
	m.Log.Info("node forgotten", "member", id)
	return nil
}
