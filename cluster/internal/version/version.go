// Package version knows which cluster version this node runs, and which one its peers allow. Package membership raises
// it. See docs/internals/formats.md#cluster-versions.
package version

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/member"
	"holdfast/fsm"
)

// Tracker combines what the state, the data directory and the hellos say of the version.
type Tracker struct {
	Deps

	stopped atomic.Bool // an entry was not applied, so no later one may be; never returns to false
}

// Deps is what a Tracker is given.
type Deps struct {
	*base.Env
	Dir     *datadir.Dir
	Peers   *bus.Peers
	Group   *consensus.Group
	Machine *fsm.Machine

	// Settings, which cluster.Config describes.
	MaxClusterVersion int
}

// New returns a Tracker.
func New(deps Deps) *Tracker {
	return &Tracker{Deps: deps}
}

// Describe fills in the fields of a hello that concern versions.
func (t *Tracker) Describe(h *bus.Hello) {
	h.Version, h.MaxSupported = bus.Version, uint64(fsm.LatestVersion)
	h.MaxAllowed, h.Runs = uint64(t.Allowed()), uint64(t.Reached())
}

// Allowed returns the highest version that this node lets the cluster rise to.
func (t *Tracker) Allowed() fsm.Version {
	if limit := t.MaxClusterVersion; limit > 0 {
		return min(fsm.Version(limit), fsm.LatestVersion)
	}
	return fsm.LatestVersion
}

// Reached returns the version that the cluster is known to have reached, or 0. After a start, the data
// directory knows it before the log is applied.
func (t *Tracker) Reached() fsm.Version {
	return max(t.Machine.Version(), t.Dir.RecordedVersion())
}

// Current returns the version whose rules new entries follow.
func (t *Tracker) Current() fsm.Version {
	if v := t.Reached(); v != 0 {
		return v
	}
	return t.beforeFirstEntry()
}

// upgradeAdvice has a condition because the version rises only once all members have been upgraded. A member that turns up
// with an older program has often been set back together with its disk.
const upgradeAdvice = "start a newer release on the same data directory, unless that was set back to an old copy, as by a VM's snapshot. " +
	"Old copies can outvote newer data, so then keep the node off and see docs/operate/membership.md#data-directories"

// Check returns why another node is refused for its version, or nil. If that node's hello shows that this
// node's own cluster runs a version that this program cannot, this node stops.
//
// The refusal is a final one, so that an older node exits with the reason rather than redialling or founding a cluster.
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

// Agreed returns the highest version that all members and the joining nodes allow. A member without a live link
// allows none: it may have been rolled back since its last hello.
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

// StopIfUnsupported stops the node if err says that the cluster uses something that this program does not know.
func (t *Tracker) StopIfUnsupported(err error) {
	if errors.Is(err, fsm.ErrUnsupported) {
		t.stopped.Store(true)
		t.Fail(err)
	}
}

// MayApply prepares the data directory for an entry. If that fails, the node stops and applies nothing more.
func (t *Tracker) MayApply(l *raft.Log) bool {
	if t.Halted() {
		return false
	}
	if err := t.Dir.RecordVersion(fsm.StampOf(l.Data)); err != nil {
		t.stopped.Store(true)
		t.Fail(fmt.Errorf("entry %d of the log: %w", l.Index, err))
		return false
	}
	return true
}

// Halted reports whether an entry was left out, so that the state is behind what raft takes for applied.
func (t *Tracker) Halted() bool { return t.stopped.Load() }
