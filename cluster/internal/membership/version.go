package membership

import (
	"fmt"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/tick"
	"holdfast/fsm"
)

const versionInterval = 250 * time.Millisecond // time between the leader's attempts to raise the cluster version

// raiseVersion commits and applies the highest cluster version that all members and the joining nodes allow. It
// succeeds only at the leader. The caller holds the lock m.admitting, so that no other node is admitted meanwhile.
func (m *Manager) raiseVersion(joining ...bus.Hello) error {
	to := m.Versions.Agreed(joining...)
	if to <= m.Machine.Version() {
		return nil
	}
	err := m.Proposer.ProposeAndWait(func(at fsm.Millis) []byte {
		return fsm.Stamp(fsm.AppendEntry(nil, at, 0, fsm.Marks(to)), to)
	})
	if err != nil {
		return fmt.Errorf("raise the cluster version to %d: %w", to, err)
	}
	m.Log.Info("cluster version committed", "version", m.Machine.Version())
	return nil
}

// watchVersion raises the cluster version whenever this node leads a bootstrapped cluster and all members allow a
// higher one. It returns when the version has reached the highest that this node allows, or the node closes.
func (m *Manager) watchVersion() {
	for m.Machine.Version() < m.Versions.Allowed() {
		if m.Leader.IsSelf() && m.Replica.Formed() && m.Versions.Agreed() > m.Machine.Version() {
			m.admitting.Lock()
			err := m.raiseVersion()
			m.admitting.Unlock()
			if err != nil {
				m.Log.Debug("cluster version not raised", "error", err)
			}
		}
		select {
		case <-tick.Next(versionInterval):
		case <-m.Ctx.Done():
			return
		}
	}
}

// recordsDirectories reports whether the applied cluster version allows the identities of data directories in the Raft
// configuration.
func (m *Manager) recordsDirectories() bool { return m.Machine.Version() >= fsm.VersionDirectories }
