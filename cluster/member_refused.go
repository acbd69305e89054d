package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/cluster/storage"
)

// refusedAs returns the refusal in err if it begins with one of these prefixes, or nil.
func refusedAs(err error, prefixes ...string) *refusal {
	var r *refusal
	if errors.As(err, &r) && slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(r.text, prefix) }) {
		return r
	}
	return nil
}

// isFinal reports whether a refusal means that this node cannot go on as it is. A member heeds only
// its own cluster and that cluster's successor: any stranger can turn up at a peer's address.
func (n *Node) isFinal(err error) bool {
	r, mine := refusedAs(err, otherCluster, replacedCluster, duplicateID, forgotten, superseded), n.clusterID()
	if old := n.directory.superseded; old != nil {
		mine = old.ClusterID
	}
	return r != nil && (mine == "" || r.by.ClusterID == mine || IsReplaced(mine, r.by.ClusterID))
}

// heedRefusal is called when a running member gets a final refusal. That ends the node only if it has
// reached no other member since its start, except when:
//
//   - any node says that the cluster was replaced, or that the directory is superseded;
//   - the leader says that this node was removed;
//   - the leader says that another process has its id: this one hung or was cut off, and was replaced.
//     Another follower could still take it for the member, and count its vote.
func (n *Node) heedRefusal(err error) {
	if n.ending.Load() { // it may just have asked for its removal
		return
	}
	n.bus.log.Error("refused by another node", "error", err) // it asks again several times in a second
	r := refusedAs(err, forgotten, duplicateID)
	switch {
	case refusedAs(err, replacedCluster, superseded) != nil:
		n.fail(err)
	case r != nil && (strings.HasPrefix(r.text, forgotten) || r.by.leads()):
		// An old leader, which does not know yet that it was replaced, may not know a new member.
		// That is soon over. So refusals count only if they go on for a while.
		if n.unwanted.lastFor(time.Now()) > 4*n.config.ElectionTimeout {
			n.fail(err)
		}
	case !n.reachedMember.Load() && time.Since(n.started) > time.Second:
		n.fail(err)
	}
}

// supersede marks the directory if that is what a node ends for, and then returns an ErrRejoin.
func (n *Node) supersede(failure error) error {
	r := refusedAs(failure, superseded)
	if r == nil {
		return failure
	}
	members := []string{r.by.Bus}
	for _, server := range n.members() {
		members = append(members, busOf(server))
	}
	if err := storage.Supersede(n.config.storage(), n.clusterID(), r.text, members); err != nil {
		return fmt.Errorf("%s; mark the directory: %w", r.text, err)
	}
	return fmt.Errorf("%s: %w", r.text, ErrRejoin)
}

// refusals tells for how long a node has been refused without a break.
type refusals struct {
	mu          sync.Mutex
	first, last time.Time
}

// refusalGap is longer than a refused node waits until it dials again.
const refusalGap = 4 * (dialTimeout + maxRedialWait)

// lastFor notes a refusal.
func (r *refusals) lastFor(now time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.last) > refusalGap {
		r.first = now
	}
	r.last = now
	return now.Sub(r.first)
}
