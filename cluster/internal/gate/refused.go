package gate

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

// refusedAs returns the refusal in err if it begins with one of these prefixes, or nil.
func refusedAs(err error, prefixes ...string) *bus.Refusal {
	var r *bus.Refusal
	if errors.As(err, &r) && slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(r.Text, prefix) }) {
		return r
	}
	return nil
}

// ErrOtherHistory takes the place of a refusal that does not bind this node, and of any advice in it.
var ErrOtherHistory = errors.New("it refuses this node, but does not show that it has what this node has committed, " +
	"so it may run from an old copy of its data directory. " +
	"Keep all directories, and stop this node only if you have removed or replaced it")

// weigh returns the refusal in a member's hello if it binds this node, and otherwise why it does not. stale is the witness's
// verdict on that member.
func (g *Gate) weigh(by bus.Hello, stale error) error {
	_, committed := g.Group.LogHistory()
	r := member.Refusal{Text: by.Refusal, Leads: by.Leads(), Contains: !by.Lacks(committed), Unplaced: by.Directory == "", Stale: stale != nil}
	switch {
	case r.Binds():
		return &bus.Refusal{Text: by.Refusal, By: by}
	case stale != nil:
		return stale
	}
	g.LimitedLog.Warn("refusal ignored", "peer", by.NodeID, "error", ErrOtherHistory)
	return ErrOtherHistory
}

// sharesCluster reports whether both nodes are members of the same cluster.
func (g *Gate) sharesCluster(h bus.Hello) bool {
	return h.ClusterID != "" && h.ClusterID == g.Dir.ClusterID()
}

// IsFinal reports whether a refusal means that this node cannot go on as it is. A member heeds only
// its own cluster and that cluster's successor: any stranger can turn up at a peer's address.
func (g *Gate) IsFinal(err error) bool {
	r := refusedAs(err, member.OtherCluster, member.ReplacedCluster, member.DuplicateID, member.Forgotten, member.Superseded)
	mine := g.Dir.ClusterID()
	if old := g.Dir.Superseded; old != nil {
		mine = old.ClusterID
	}
	return r != nil && (mine == "" || r.By.ClusterID == mine || status.IsReplaced(mine, r.By.ClusterID))
}

// KindOf returns what the text of a refusal and its sender's role say. It is the zero value for other errors.
func KindOf(err error) member.Refusal {
	if r := refusedAs(err, ""); r != nil {
		return member.Refusal{Text: r.Text, Leads: r.By.Leads()}
	}
	return member.Refusal{}
}

// refusalGap is longer than a refused node waits until it dials again.
const refusalGap = 4 * (bus.DialTimeout + bus.MaxRedialWait)

// HeedRefusal is called when a running member gets a final refusal. That ends the node only if it has
// reached no other member since its start, except when:
//
//   - any node says that the cluster was replaced, or that the directory is superseded;
//   - the leader says that this node was removed;
//   - the leader says that another process has its id: this one hung or was cut off, and was replaced.
//     Another follower could still take it for the member, and count its vote.
func (g *Gate) HeedRefusal(err error) {
	if g.Stopping() { // it may just have asked for its removal
		return
	}
	g.LimitedLog.Error("refused by another node", "error", err) // it asks again several times in a second
	switch r := KindOf(err); {
	case r.Ends():
		g.Fail(err)
	case r.Removes():
		// An old leader, which does not know yet that it was replaced, may not know a new member.
		// That is soon over. So refusals count only if they go on for a while.
		if g.unwanted.Note(time.Now(), g.Scaled(refusalGap)) > 4*g.ElectionTimeout {
			g.Fail(err)
		}
	case !g.reachedMember.Load() && time.Since(g.Started) > time.Second:
		g.Fail(err)
	}
}

// HeedVerdict is called when a node has dialled this one only to refuse it: see exclude.
func (g *Gate) HeedVerdict(by bus.Hello) {
	if by.ToBoot != g.Boot || !g.sharesCluster(by) {
		return
	}
	if err := g.weigh(by, g.Witness.Accepted(g.claim(by))); refusedAs(err, member.OldCopy, member.Outdated) != nil {
		g.HeedRefusal(err)
	}
}

// Supersede marks the directory if that is what a node ends for, and then returns base.ErrRejoin. Raft must have stopped, so
// that the mark has the last entry that the directory has committed.
func (g *Gate) Supersede(failure error) error {
	r := refusedAs(failure, member.Superseded)
	if r == nil {
		return failure
	}
	mark := storage.Superseded{ClusterID: g.Dir.ClusterID(), Reason: r.Text, Members: []string{r.By.Bus}, Witnessed: r.By.Committed}
	for _, server := range g.Group.Members() {
		mark.Members = append(mark.Members, consensus.BusOf(server))
	}
	_, mark.Committed = g.Group.LogHistory()
	if err := g.Dir.MarkSuperseded(mark); err != nil {
		return fmt.Errorf("%s; mark the directory: %w", r.Text, err)
	}
	return fmt.Errorf("%s: %w", r.Text, base.ErrRejoin)
}

// IsDecisive reports whether a refusal outweighs what other nodes answer.
func IsDecisive(err error) bool { return KindOf(err).Ends() || refusedAs(err, member.Forgotten) != nil }
