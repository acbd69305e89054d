package membership

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/tick"
	"holdfast/fsm"
)

const versionInterval = 250 * time.Millisecond // time between the leader's attempts to raise the cluster version

// raiseVersion commits and applies the highest cluster version that all members and the joining nodes allow, and logs
// why. It succeeds only at the leader. The caller holds the lock m.admitting, so that no other node is admitted meanwhile.
func (m *Manager) raiseVersion(why string, joining ...bus.Hello) error {
	from, to := m.Machine.Version(), m.Versions.Agreed(joining...)
	if to <= from {
		return nil
	}
	err := m.Proposer.ProposeAndWait(func(at fsm.Millis) []byte {
		return fsm.Stamp(fsm.AppendEntry(nil, at, 0, fsm.Marks(to)), to)
	})
	e := consensus.VersionEvent(m.NodeID, from, to)
	e.Details = append(e.Details, slog.String("cause", why))
	if m.Machine.Version() >= to { // the entry can be applied although the leadership has just been lost
		err = nil
	}
	m.audit(e, err)
	if err != nil {
		return fmt.Errorf("raise the cluster version to %d: %w", to, err)
	}
	m.Log.Info("cluster version committed", "version", m.Machine.Version(), "reason", why)
	return nil
}

// raiseAlone is raiseVersion without an operator, and does nothing unless mayRiseAlone agrees.
func (m *Manager) raiseAlone(joining ...bus.Hello) error {
	switch {
	case !m.mayRiseAlone():
		return nil
	case !m.Replica.Formed():
		return m.raiseVersion("the cluster is new", joining...)
	}
	return m.raiseVersion("the rollback window has ended")
}

// watchVersion follows the rollback window of a bootstrapped cluster, and raises the cluster version at its end if this
// node leads. It returns when the version has reached the highest that this node allows, or the node closes.
func (m *Manager) watchVersion() {
	var logged fsm.Millis
	for m.Machine.Version() < m.Versions.Allowed() {
		if m.Replica.Formed() {
			m.Versions.RecordUpgrade()
			if err := m.followWindow(&logged); err != nil {
				m.Log.Debug("cluster version not raised", "error", err)
			}
		}
		select {
		case <-tick.Next(versionInterval):
		case <-m.Ctx.Done():
			return
		}
	}
	if m.Machine.Version() == fsm.LatestVersion {
		m.Versions.ForgetUpgrade()
	}
}

// followWindow takes one step of watchVersion. logged is the end of the window that it has last logged.
func (m *Manager) followWindow(logged *fsm.Millis) error {
	isTroubled := m.noteTrouble(m.Clocks.Now())
	if !m.Leader.IsSelf() {
		return nil
	}
	if err := m.replicateWindow(isTroubled); err != nil || m.Versions.Agreed() <= m.Machine.Version() {
		return err
	}
	if m.mayRiseAlone() {
		return m.withCurrentVersion(func() error { return m.raiseAlone() })
	}
	if end := m.Versions.WindowEnd(); end != *logged {
		*logged = end
		m.Log.Info("all members allow a higher cluster version; a rollback works until it rises",
			"version", m.Machine.Version(), "until", time.UnixMilli(int64(end)).UTC())
	}
	return nil
}

// withCurrentVersion calls decide at the leader, while the cluster version cannot change. It first applies all committed
// entries, because a new leader may otherwise not know of a hold.
func (m *Manager) withCurrentVersion(decide func() error) error {
	if !m.Leader.IsSelf() {
		return base.ErrNotLeader
	}
	m.admitting.Lock()
	defer m.admitting.Unlock()
	ctx, cancel := context.WithTimeout(m.Ctx, configTimeout)
	defer cancel()
	if err := m.Index.CatchUp(ctx); err != nil {
		return err
	}
	return decide()
}

// recordsDirectories reports whether the applied cluster version allows the identities of data directories in the Raft
// configuration.
func (m *Manager) recordsDirectories() bool { return m.Machine.Version() >= fsm.VersionDirectories }
