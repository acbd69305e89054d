package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// FinishUpgrade has the leader raise the cluster version to the latest at once, whatever the rollback window says. It
// fails if a member is not connected or does not allow that version, and does nothing if the cluster has reached it.
func (m *Manager) FinishUpgrade(ctx context.Context) error {
	if err := m.Versions.CheckLatest(); err != nil {
		return outbox.NewError("ERR", err.Error())
	}
	return m.Leader.CallWithRetry(ctx, rpc.FinishUpgrade, nil)
}

func (m *Manager) handleFinishUpgrade(*wire.Decoder) bus.RespondFunc {
	return m.decideVersion(func() error {
		if err := m.Versions.CheckLatest(); err != nil {
			return &bus.Refusal{Text: err.Error()}
		}
		err := m.raiseVersion("an operator has finished the upgrade")
		if err == nil && m.Machine.Version() < fsm.LatestVersion { // a member has just disconnected
			return base.ErrNotLeader
		}
		return err
	})
}

const finished = "cluster version %d is already in force, so no upgrade can be held or rolled back"

// HoldVersion keeps the cluster version from rising by itself for at least a given time. It never shortens the rollback
// window or an earlier hold, because a mistyped duration would then end them for good.
func (m *Manager) HoldVersion(ctx context.Context, duration time.Duration) error {
	if err := m.Index.CatchUp(ctx); err != nil {
		return err
	}
	held, now := m.Versions.Current(), m.Clocks.Now()
	switch {
	case held == fsm.LatestVersion:
		return outbox.NewError("ERR", fmt.Sprintf(finished, held))
	case now == 0:
		return outbox.NewError("TRYAGAIN", "this node has not compared its clock with the others' yet")
	}
	if err := m.writeHold(ctx, now+millis(duration)); err != nil {
		return err
	}
	leader, _ := m.Leader.Current()
	if l := m.Peers.Link(leader); l != nil && l.Peer.Supports() < fsm.VersionRollbackWindow {
		return nil // the leader lacks the next RPC, but cannot be raising the version to this release's either
	}
	var e wire.Encoder
	e.Uint(uint64(held))
	return m.Leader.CallWithRetry(ctx, rpc.ConfirmVersion, e.Buf)
}

func (m *Manager) writeHold(ctx context.Context, until fsm.Millis) error {
	if until <= m.Versions.HeldUntil() {
		return nil
	}
	return m.write(ctx, m.Versions.HoldCall(until))
}

func (m *Manager) write(ctx context.Context, call fsm.Call) error {
	reply, err := m.Writer.WriteCommand(ctx, call)
	if err == nil && reply.IsError() {
		return base.ReplyError(reply)
	}
	return err
}

// handleConfirmVersion tells the sender of a hold whether that came too late, because the leader had already decided to
// raise the cluster version.
func (m *Manager) handleConfirmVersion(fields *wire.Decoder) bus.RespondFunc {
	held := fsm.Version(fields.Uint())
	return m.decideVersion(func() error {
		if v := m.Versions.Current(); v > held {
			return &bus.Refusal{Text: fmt.Sprintf(finished, v)}
		}
		return nil
	})
}

// decideVersion answers an RPC with withCurrentVersion. Any error but a refusal makes the sender retry.
func (m *Manager) decideVersion(decide func() error) bus.RespondFunc {
	return func() ([]byte, error) {
		err := m.withCurrentVersion(decide)
		if err != nil && !errors.As(err, new(*bus.Refusal)) && !base.IsUnstorable(err) {
			err = base.ErrNotLeader
		}
		return nil, err
	}
}
