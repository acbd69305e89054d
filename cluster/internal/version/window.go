package version

import (
	"fmt"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// The rollback window is the time for which the cluster version stays although all members allow a higher one. It needs
// no support from the earlier release, which may lead until the last node is upgraded:
//
//  1. Each node records when this release first ran on its data directory, and its hello says when a window from then
//     ends. An earlier release deletes the record, so an upgrade after a rollback gets a whole window again.
//  2. A node that is restarted with a higher max-cluster-version, or none, instead announces a window that ends at once.
//  3. The member whose announcement is the most recent decides.
//  4. A node that has been stopped for over MaxAbsence announces a new window.
//  5. The leader stores the window's end in the replicated setting windowSetting, and moves it after trouble. That setting
//     and an operator's hold, which is holdSetting, can only prolong the result.

// Each of these settings has a cluster version, and the Unix milliseconds until which the cluster stays at that version.
// They are separate, so that the leader can never overwrite a hold. Earlier releases store and ignore them.
const (
	holdSetting   = "version-hold"
	windowSetting = "version-window"
)

// MaxAbsence is how long a member may be away, as for a restart, without starting the rollback window again.
const MaxAbsence = 10 * time.Minute

const seenInterval = time.Minute // how often a node in the window stores that it runs

// ownUpgrade returns the record for this start of the node, given the one in its data directory.
func (t *Tracker) ownUpgrade(stored storage.Upgrade) storage.Upgrade {
	u := storage.Upgrade{Supported: uint64(fsm.LatestVersion), Allowed: uint64(t.Allowed()), At: t.Clock()}
	switch {
	case stored.Supported != u.Supported: // this is the release's first start
	case stored.Allowed < u.Allowed:
		u.Lifted = true
	case u.At-stored.Seen > MaxAbsence.Milliseconds():
	default:
		u.At, u.Lifted = stored.At, stored.Lifted
	}
	return u
}

// RecordUpgrade stores this node's announcement, so that a restart repeats it, and the time, from which a restart learns how
// long the node was stopped. It writes once in seenInterval. Only one goroutine may call it at a time.
func (t *Tracker) RecordUpgrade() {
	record := t.upgrade
	record.Seen = t.Clock()
	age := record.Seen - t.recordedAt
	if 0 <= age && age < seenInterval.Milliseconds() || t.Reached() == fsm.LatestVersion {
		return
	}
	if err := t.Dir.SaveUpgrade(record); err != nil {
		t.LimitedLog.Warn("time of the upgrade not stored; a restart would prolong the rollback window", "error", err)
		return
	}
	t.recordedAt = record.Seen
}

// ForgetUpgrade removes the record of an upgrade that is finished.
func (t *Tracker) ForgetUpgrade() {
	if err := t.Dir.ClearUpgrade(); err != nil {
		t.Log.Debug("record of the upgrade not removed", "error", err)
	}
}

func (t *Tracker) announceWindow(h *bus.Hello) {
	h.WindowStart, h.WindowEnd = fsm.Millis(t.upgrade.At), fsm.Millis(t.upgrade.At)
	if !t.upgrade.Lifted {
		h.WindowEnd += fsm.Millis(t.RollbackWindow / time.Millisecond)
	}
}

// WindowEnd returns the time before which the cluster version does not rise by itself. The result is final only while
// Agreed is higher than the version, because another member's upgrade starts a new window.
func (t *Tracker) WindowEnd() fsm.Millis { return max(t.AnnouncedEnd(), t.KeptUntil()) }

// AnnouncedEnd returns the end of the window according to the members' hellos alone.
func (t *Tracker) AnnouncedEnd() fsm.Millis {
	if !t.canRollBack() {
		return 0
	}
	var latest bus.Hello
	t.announceWindow(&latest)
	for _, id := range t.Group.MemberIDs() {
		h := t.Peers.LastHello(id)
		if l := t.Peers.Link(id); l != nil { // the hello that Agreed judges
			h = l.Peer
		}
		if h.WindowStart > latest.WindowStart {
			latest = h
		}
	}
	return latest.WindowEnd
}

// KeptUntil returns the time before which the replicated state keeps the present cluster version, or 0.
func (t *Tracker) KeptUntil() fsm.Millis { return max(t.HeldUntil(), t.StoredEnd()) }

// HeldUntil returns the end of the hold on the present cluster version, or 0 if there is none.
func (t *Tracker) HeldUntil() fsm.Millis { return t.timeIn(holdSetting) }

// StoredEnd returns the end of the window according to the replicated state, or 0 if that has none.
func (t *Tracker) StoredEnd() fsm.Millis { return t.timeIn(windowSetting) }

func (t *Tracker) timeIn(setting string) (until fsm.Millis) {
	value, _ := t.Machine.Setting(setting)
	var kept fsm.Version
	if _, err := fmt.Sscan(value, &kept, &until); err != nil || kept != t.Current() {
		return 0
	}
	return until
}

// HoldCall returns the command that holds the cluster at its present version until a time.
func (t *Tracker) HoldCall(until fsm.Millis) fsm.Call { return t.callFor(holdSetting, until) }

// WindowCall returns the command that stores the end of the window.
func (t *Tracker) WindowCall(end fsm.Millis) fsm.Call { return t.callFor(windowSetting, end) }

func (t *Tracker) callFor(setting string, until fsm.Millis) fsm.Call {
	value := fmt.Appendf(nil, "%d %d", t.Current(), until)
	return fsm.Call{Args: [][]byte{[]byte("CONFIG"), []byte("SET"), []byte(setting), value}}
}
