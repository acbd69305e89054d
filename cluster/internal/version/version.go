// Package version tracks which cluster version this node runs, and which versions its peers allow. Package membership
// raises the version. See docs/internals/formats.md#cluster-versions.
package version

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/storage"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// Tracker derives the cluster version from the state machine, the data directory and the peers' hellos. It stops the
// node if the cluster uses a version that this release does not support.
type Tracker struct {
	Deps

	stopped atomic.Bool // an entry could not be applied, so no later entry may be; never reset

	upgrade    storage.Upgrade // what this process announces about the rollback window: see window.go
	recordedAt int64           // when the data directory last got that record, in Unix milliseconds; 0 if it has not
}

// Deps lists the dependencies of a Tracker.
type Deps struct {
	*base.Env
	Dir     *datadir.Dir
	Peers   *bus.Peers
	Group   *consensus.Group
	Machine *fsm.Machine

	// MaxClusterVersion and the following fields are the settings of the same names in cluster.Config.
	MaxClusterVersion int
	RollbackWindow    time.Duration
	Clock             func() int64
}

// New returns a Tracker, which needs no goroutine and is ready for use.
func New(deps Deps) *Tracker {
	t := &Tracker{Deps: deps}
	t.upgrade = t.ownUpgrade(t.Dir.LoadUpgrade())
	return t
}

// Describe fills in the fields of a hello that concern versions.
func (t *Tracker) Describe(h *bus.Hello) {
	h.Version, h.MaxSupported = bus.Version, uint64(fsm.LatestVersion)
	h.MaxAllowed, h.Runs = uint64(t.Allowed()), uint64(t.Reached())
	t.announceWindow(h)
}

// Allowed returns the highest cluster version that this node permits: the latest that it supports, or
// --max-cluster-version if that is lower.
func (t *Tracker) Allowed() fsm.Version {
	if limit := t.MaxClusterVersion; limit > 0 {
		return min(fsm.Version(limit), fsm.LatestVersion)
	}
	return fsm.LatestVersion
}

// Reached returns the cluster version that the cluster is known to have reached, or 0 if none is known. After a
// restart, the data directory supplies it until the log has been applied.
func (t *Tracker) Reached() fsm.Version {
	return max(t.Machine.Version(), t.Dir.RecordedVersion())
}

// Current returns the cluster version whose rules new log entries follow.
func (t *Tracker) Current() fsm.Version {
	if v := t.Reached(); v != 0 {
		return v
	}
	return t.beforeFirstEntry()
}

// upgradeAdvice is the remedy for a node whose release is too old for its cluster. It warns of a data directory that
// was reverted to an old copy, because the cluster version rises only once all members are upgraded: a member that
// turns up with an older binary has often been rolled back together with its disk.
const upgradeAdvice = "start a newer release on the same data directory, unless that was set back to an old copy, as by a VM's snapshot. " +
	"Old copies can outvote newer data, so then keep the node off and see docs/operate/membership.md#data-directories"

// Check returns an error if the sender of h does not support this cluster's version. If h shows instead that this
// node's own cluster runs a version that this binary does not support, Check also stops this node.
//
// The refusal is a final one, so that an older node exits with the reason rather than redialling or bootstrapping a
// cluster.
func (t *Tracker) Check(h bus.Hello) error {
	if fsm.Version(h.Runs) > fsm.LatestVersion && h.ClusterID != "" && h.ClusterID == t.Dir.ClusterID() {
		err := fmt.Errorf("node %q reports cluster version %d, and the binary of node %q supports up to %d: %s",
			h.NodeID, h.Runs, t.NodeID, fsm.LatestVersion, upgradeAdvice)
		t.Fail(err)
		return err
	}
	if reached := t.Reached(); h.Supports() < reached {
		return fmt.Errorf("%sthe cluster runs cluster version %d, and the binary of node %q supports up to %d: %s",
			member.OtherCluster, reached, h.NodeID, h.Supports(), upgradeAdvice)
	}
	return nil
}

// Agreed returns the highest cluster version that all members and the joining nodes allow. It returns 0 if a member has
// no live link, because that member may have been rolled back since its last hello.
func (t *Tracker) Agreed(joining ...bus.Hello) fsm.Version {
	agreed := t.Allowed()
	heard := map[string]bool{t.NodeID: true}
	for _, h := range joining {
		agreed = min(agreed, h.Allows())
		heard[h.NodeID] = true
	}
	for _, server := range t.Group.Members() {
		if id := string(server.ID); !heard[id] {
			l := t.Peers.Link(id)
			if l == nil {
				return 0
			}
			agreed = min(agreed, l.Peer.Allows())
		}
	}
	return agreed
}

// CheckLatest returns an error that names a member which keeps the cluster from rising to the latest version, if any does.
func (t *Tracker) CheckLatest() error {
	const limited = "%s has max-cluster-version %d: remove that setting, and restart the node"
	switch {
	case t.Current() == fsm.LatestVersion:
		return nil
	case t.Allowed() < fsm.LatestVersion:
		return fmt.Errorf(limited, t.NodeID, t.Allowed())
	}
	for _, id := range t.Group.MemberIDs() {
		switch l := t.Peers.Link(id); {
		case id == t.NodeID:
		case l == nil:
			return fmt.Errorf("%s is not connected, and could return with an earlier release: start it, or remove it from the cluster", id)
		case l.Peer.Supports() < fsm.LatestVersion:
			return fmt.Errorf("%s runs an earlier release: upgrade it first", id)
		case l.Peer.Allows() < fsm.LatestVersion:
			return fmt.Errorf(limited, id, l.Peer.Allows())
		}
	}
	return nil
}

// StopIfUnsupported stops the node, and the applying of entries, if err says that the cluster uses something that this
// release does not support.
func (t *Tracker) StopIfUnsupported(err error) {
	if errors.Is(err, fsm.ErrUnsupported) {
		t.Halt(err)
	}
}

// Halt stops the applying of entries, and stops the node with err.
func (t *Tracker) Halt(err error) {
	t.stopped.Store(true)
	t.Fail(t.Dir.Explain(err))
}

// MayApply reports whether a log entry may be applied. It first records the entry's cluster version in the data
// directory, and waits for room if the disk is full. After any other error, the node stops and applies nothing more.
func (t *Tracker) MayApply(l *raft.Log) bool {
	for !t.Halted() {
		err := t.Dir.RecordVersion(fsm.StampOf(l.Data))
		if err == nil {
			return true
		}
		t.Dir.Health.Refuse(err)
		if !errors.Is(t.Dir.Health.Unfit(), storage.ErrFull) {
			t.Halt(fmt.Errorf("entry %d of the log: %w", l.Index, err))
			return false
		}
		if !ctxtime.Sleep(t.Ctx, time.Second) {
			t.stopped.Store(true)
		}
	}
	return false
}

// Halted reports whether the node has stopped applying entries, so that the state machine is behind the index that Raft
// considers applied.
func (t *Tracker) Halted() bool { return t.stopped.Load() }
