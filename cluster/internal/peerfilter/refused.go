package peerfilter

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/status"
	"holdfast/cluster/storage"
)

// refusedAs returns the *bus.Refusal in err if its text begins with one of the prefixes, and otherwise nil.
func refusedAs(err error, prefixes ...string) *bus.Refusal {
	var r *bus.Refusal
	if errors.As(err, &r) && slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(r.Text, prefix) }) {
		return r
	}
	return nil
}

// ErrOtherHistory replaces a refusal that this node ignores because the refusing node may run from an old copy of its
// data directory. The refusal's own text is dropped, since its advice to the operator may be wrong.
var ErrOtherHistory = errors.New("it refuses this node, but does not show that it has what this node has committed, " +
	"so it may run from an old copy of its data directory. " +
	"Keep all directories, and stop this node only if you have removed or replaced it")

// bindingRefusal returns the refusal in a member's hello as a *bus.Refusal if this node has to accept it (see
// member.Refusal.Binds), and otherwise the reason for ignoring it. stale is non-nil if the CopyDetector has found that
// the refusing member runs from an old copy of its data directory.
func (f *Filter) bindingRefusal(by bus.Hello, stale error) error {
	_, committed := f.Group.LogHistory()
	r := member.Refusal{Text: by.Refusal, Leads: by.Leads(), Contains: !by.Lacks(committed), NoPosition: by.Directory == "", Stale: stale != nil}
	switch {
	case r.Binds():
		return &bus.Refusal{Text: by.Refusal, By: by}
	case stale != nil:
		return stale
	}
	f.LimitedLog.Warn("refusal ignored", "peer", by.NodeID, "error", ErrOtherHistory)
	return ErrOtherHistory
}

// sharesCluster reports whether the sender of a hello belongs to the same cluster as this node.
func (f *Filter) sharesCluster(h bus.Hello) bool {
	return h.ClusterID != "" && h.ClusterID == f.Dir.ClusterID()
}

// IsFinal reports whether err is a refusal that retrying cannot overcome. A member accepts such a refusal only from its
// own cluster, or from a cluster that was recovered from it, because any foreign node can turn up at a peer's address.
func (f *Filter) IsFinal(err error) bool {
	r := refusedAs(err, member.OtherCluster, member.ReplacedCluster, member.DuplicateID, member.Forgotten, member.Superseded)
	mine := f.Dir.ClusterID()
	if old := f.Dir.Superseded; old != nil {
		mine = old.ClusterID
	}
	return r != nil && (mine == "" || r.By.ClusterID == mine || status.IsReplaced(mine, r.By.ClusterID))
}

// KindOf returns the text of the refusal in err and whether its sender leads, as a member.Refusal that can classify it.
// It returns the zero value if err is no refusal.
func KindOf(err error) member.Refusal {
	if r := refusedAs(err, ""); r != nil {
		return member.Refusal{Text: r.Text, Leads: r.By.Leads()}
	}
	return member.Refusal{}
}

// refusalGap is the longest pause between two refusals that still counts as continuous refusal (see member.Streak). It
// is longer than a refused node waits before it dials again.
const refusalGap = 4 * (bus.DialTimeout + bus.MaxRedialWait)

// HandleRefusal is called when a running member receives a final refusal (see IsFinal), and decides whether to stop the
// node. A node that has reached no other member since it started stops, unless it started less than a second ago. Any
// other node stops only when:
//
//   - any node says that the cluster was replaced, or that this node's directory is superseded;
//   - the leader keeps saying that this node was removed;
//   - the leader keeps saying that another process has this node's id. This process then hung or was cut off, and was
//     replaced. Another follower could still take it for the member, and count its vote.
func (f *Filter) HandleRefusal(err error) {
	if f.Stopping() { // ignore refusals while this node stops, since it may just have asked for its own removal
		return
	}
	f.LimitedLog.Error("refused by another node", "error", err) // rate-limited: a refused node redials several times a second
	switch r := KindOf(err); {
	case r.IsFatal():
		f.Fail(err)
	case r.Removes():
		// A deposed leader that has not yet noticed its replacement may not know a new member. That state is brief, so
		// a removal counts only if the refusals persist for four election timeouts.
		if f.removalStreak.Note(time.Now(), f.Scaled(refusalGap)) > 4*f.ElectionTimeout {
			f.Fail(err)
		}
	case !f.reachedMember.Load() && time.Since(f.Started) > time.Second:
		f.Fail(err)
	}
}

// HandleExclusion is called when another member has dialled only to say that this process runs from an old copy of its
// data directory (see exclude). It stops the node if the node has to accept that verdict: see bindingRefusal.
func (f *Filter) HandleExclusion(by bus.Hello) {
	if by.ToBoot != f.Boot || !f.sharesCluster(by) {
		return
	}
	if err := f.bindingRefusal(by, f.CopyDetector.Accepted(f.claim(by))); refusedAs(err, member.OldCopy, member.Outdated) != nil {
		f.HandleRefusal(err)
	}
}

// Supersede takes the failure that has stopped this node. If it is a refusal because the data directory is superseded,
// Supersede records that in the directory and returns base.ErrRejoin; it returns any other failure unchanged. Raft must
// have stopped, so that the record has the last entry that the directory has committed.
func (f *Filter) Supersede(failure error) error {
	r := refusedAs(failure, member.Superseded)
	if r == nil {
		return failure
	}
	record := storage.Superseded{ClusterID: f.Dir.ClusterID(), Reason: r.Text, Members: []string{r.By.Bus}, Witnessed: r.By.Committed}
	for _, server := range f.Group.Members() {
		record.Members = append(record.Members, consensus.BusOf(server))
	}
	_, record.Committed = f.Group.LogHistory()
	if err := f.Dir.MarkSuperseded(record); err != nil {
		return fmt.Errorf("%s; mark the directory: %w", r.Text, err)
	}
	return fmt.Errorf("%s: %w", r.Text, base.ErrRejoin)
}

// IsDecisive reports whether err is a refusal that counts even if other members accept this node: the cluster was
// replaced, the directory is superseded, or the node was removed.
func IsDecisive(err error) bool {
	return KindOf(err).IsFatal() || refusedAs(err, member.Forgotten) != nil
}
