package membership

import (
	"context"
	"sync"
	"time"

	"holdfast/cluster/internal/version"
	"holdfast/fsm"
)

// trouble holds what this node has seen that starts the rollback window again: see Manager.noteTrouble.
type trouble struct {
	mu          sync.Mutex
	last        fsm.Millis            // when there last was trouble; 0 if never
	absentSince map[string]fsm.Millis // for each member without a link, since when it has had none
}

// mayRiseAlone decides every rise of the cluster version that no operator has asked for. Such a rise ends a rollback for
// good, so it needs a whole rollback window without trouble, and no hold. A cluster that has not formed has nothing to roll
// back to, unless it was restored from a backup whose window or hold still runs.
func (m *Manager) mayRiseAlone() bool {
	now := m.Clocks.Now()
	if !m.Replica.Formed() {
		return now >= m.Versions.KeptUntil()
	}
	return !m.noteTrouble(now) && now >= m.windowEnd()
}

// noteTrouble reports whether something is wrong that a bug of the new release could cause, and if so starts the rollback
// window again: the nodes' states differ, or a member has been absent for over version.MaxAbsence. Every node calls it
// all the time, because any may lead next.
func (m *Manager) noteTrouble(now fsm.Millis) (isTroubled bool) {
	w := &m.trouble
	w.mu.Lock()
	defer w.mu.Unlock()
	isTroubled = m.StatesDiffer()
	absentSince := map[string]fsm.Millis{}
	for _, id := range m.Group.MemberIDs() {
		since, wasAbsent := w.absentSince[id]
		if !wasAbsent {
			since = now
		}
		isTroubled = isTroubled || now-since > millis(version.MaxAbsence)
		if id != m.NodeID && m.Peers.Link(id) == nil && now != 0 {
			absentSince[id] = since
		}
	}
	w.absentSince = absentSince
	if isTroubled {
		w.last = now
	}
	return isTroubled
}

// afterTrouble returns the end of the window that the last trouble has started, or 0 if this node has seen none.
func (m *Manager) afterTrouble() fsm.Millis {
	m.trouble.mu.Lock()
	defer m.trouble.mu.Unlock()
	if m.trouble.last == 0 {
		return 0
	}
	return m.trouble.last + millis(m.Versions.RollbackWindow)
}

func (m *Manager) windowEnd() fsm.Millis { return max(m.Versions.WindowEnd(), m.afterTrouble()) }

// windowSteps is how often within a rollback window the leader replicates its end while trouble keeps moving that.
const windowSteps = 144

// replicateWindow writes the end of the rollback window to the state, so that it outlasts restarts, a recovery and a
// restore. Only the leader calls it.
func (m *Manager) replicateWindow(isTroubled bool) error {
	end, step := m.afterTrouble(), fsm.Millis(0)
	if m.Versions.Agreed() > m.Machine.Version() {
		end = max(end, m.Versions.AnnouncedEnd())
	}
	if isTroubled {
		step = millis(m.Versions.RollbackWindow) / windowSteps
	}
	if end <= max(m.Versions.StoredEnd()+step, m.Clocks.Now()) {
		return nil
	}
	return m.withCurrentVersion(func() error { return m.storeWindow(end) })
}

// storeWindow prolongs the rollback window in the state. The caller holds the lock m.admitting.
func (m *Manager) storeWindow(end fsm.Millis) error {
	if end <= m.Versions.StoredEnd() {
		return nil
	}
	ctx, cancel := context.WithTimeout(m.Ctx, configTimeout)
	defer cancel()
	return m.write(ctx, m.Versions.WindowCall(end))
}

// restartWindowForRemoval starts a new rollback window before a member is removed during an upgrade. The removal of the last
// older member completes the upgrade of the nodes, and would otherwise raise the version at once if the others' window is over.
func (m *Manager) restartWindowForRemoval() error {
	window := m.Versions.RollbackWindow
	if window == 0 || m.Versions.Current() >= m.Versions.Allowed() {
		return nil
	}
	return m.storeWindow(m.Clocks.Now() + millis(window))
}

func millis(d time.Duration) fsm.Millis { return fsm.Millis(d.Milliseconds()) }
