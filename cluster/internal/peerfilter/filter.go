// Package peerfilter decides which processes count as members of the cluster, and how this node reacts when another
// node refuses it. Filter implements bus.PeerFilter. Package member has the rules that need no connection, and package
// forkguard describes the protection against old copies of data directories.
package peerfilter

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
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/version"
	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// Filter checks both ends of every connection between nodes.
//
// A member is a node id together with a data directory. The two sides of a connection have different parts in verifying
// that:
//
//   - The dialling node counts the answers, such as votes, so it decides whether it has reached the member that it
//     meant: see verifyMember. Raft's connections go only to the process that has passed that check.
//   - The accepting node refuses what is certainly wrong, and says why: see CheckHello. It cannot demand the directory
//     that it has on record, because a new leader may know a later one.
type Filter struct {
	Deps

	reachedMember atomic.Bool   // a link to another member has been established since this process started
	removalStreak member.Streak // measures for how long other nodes have kept saying that this node was removed
}

// Deps lists the dependencies of a Filter.
type Deps struct {
	*base.Env
	Dir          *datadir.Dir
	Address      *bus.Address
	Bus          *bus.Bus
	Peers        *bus.Peers
	Group        *consensus.Group
	Leader       *route.Leader
	Versions     *version.Tracker
	Index        Quorum
	CopyDetector *member.CopyDetector
	Orchestrated bool // an orchestrator manages the replicas, so a removed node that returns is told to rejoin

	// BootstrapExpect and SeedSettings are the settings of the same names in cluster.Config.
	BootstrapExpect int
	SeedSettings    map[string]string
}

// Quorum confirms with a majority of the voters that this node still leads.
type Quorum interface {
	ConfirmLeadership() error
}

// New returns a Filter, and subscribes it to new links between members.
func New(deps Deps) *Filter {
	f := &Filter{Deps: deps}
	f.Peers.OnLinkUp(func(*bus.Link) { f.reachedMember.Store(true) })
	return f
}

// Hello returns the hello with which this node introduces itself on a new connection: its identity, addresses, log
// position and versions. to is the id of the other node, or "" if that is not known.
func (f *Filter) Hello(to string) bus.Hello {
	leader, _ := f.Leader.Current()
	h := bus.Hello{
		NodeID: f.NodeID, ClusterID: f.Dir.ClusterID(), Boot: f.Boot, Bus: f.Address.Advertised(),
		Client: f.Address.Client(), ClientTLS: f.Address.ClientTLS(), Leader: f.Peers.Address(leader), To: to, Memory: f.Peers.OwnMemory(),
		Directory: f.Dir.ID, Term: f.Dir.AtStart.Term, LastIndex: f.Dir.AtStart.LastIndex,
		Expect: uint64(f.BootstrapExpect), Rejoins: f.Dir.Superseded != nil, Seed: bus.EncodeSeed(f.SeedSettings),
		Ports: f.Address.Ports(),
	}
	if r := f.Group.Raft(); r != nil {
		h.Term = r.CurrentTerm()
		h.LastIndex = r.LastIndex() // read the last index after the term, so that the index is not from an earlier term
	}
	history, committed := f.Group.LogHistory()
	var e wire.Encoder
	history.Encode(&e)
	h.AdmittedAt, h.History, h.Committed = f.Dir.AdmittedAt(), string(e.Buf), committed
	f.Versions.Describe(&h)
	return h
}

// CheckHello returns the reason to refuse a node that has dialled this one, or nil.
func (f *Filter) CheckHello(h bus.Hello) error {
	mine := f.Dir.ClusterID()
	switch {
	case h.To != "" && h.To != f.NodeID:
		return fmt.Errorf("this is node %q, not %q", f.NodeID, h.To)
	case h.ToBoot != 0 && h.ToBoot != f.Boot:
		return fmt.Errorf("this is another process of node %q", f.NodeID)
	case h.Boot == f.Boot:
		return nil // this node has dialled itself, because its address is in --join
	case status.IsReplaced(h.ClusterID, mine):
		return fmt.Errorf("%snode %q belongs to cluster %s, which \"holdfast recover\" has replaced by cluster %s. "+
			"Keep the node's directory, since it may have writes that the new cluster lacks, and let the node join with another --dir",
			member.ReplacedCluster, h.NodeID, h.ClusterID, mine)
	case status.IsReplaced(mine, h.ClusterID):
		// A recovery has replaced this node's cluster by the dialling node's, so the refusal must not begin with an
		// error prefix, such as member.OtherCluster, that makes the dialling node exit.
		return fmt.Errorf("node %q belongs to cluster %s, which yours has replaced", f.NodeID, mine)
	case h.ClusterID != "" && mine != "" && h.ClusterID != mine:
		err := fmt.Errorf("%snode %q belongs to cluster %s, node %q to cluster %s: check --join and --dir of both",
			member.OtherCluster, h.NodeID, h.ClusterID, f.NodeID, mine)
		f.LimitedLog.Warn("a member of another cluster expects a peer at this node's address", "error", err)
		return err
	}
	if err := f.Versions.Check(h); err != nil {
		return err
	}
	switch {
	case f.isForgotten(h):
		if f.Index.ConfirmLeadership() != nil || !f.isForgotten(h) { // confirm leadership first: a deposed leader may not know a new member
			return base.ErrNotLeader
		}
		if f.Orchestrated {
			return ErrReturned
		}
		return fmt.Errorf("%snode %q was removed from the cluster: "+
			"to let it join again, check that a majority of the members is ready, and then give it another --dir",
			member.Forgotten, h.NodeID)
	case h.NodeID == f.NodeID:
		return fmt.Errorf("%stwo running nodes have the id %q, one of them at %s: give each its own --id (and --dir)",
			member.DuplicateID, h.NodeID, f.Address.Advertised())
	case f.OtherProcessAnswers(h):
		return ErrOtherProcess(h)
	case h.ClusterID != "" && h.ClusterID == mine:
		return f.checkDirectory(h)
	}
	return nil
}

// ErrOtherProcess returns the refusal for a process whose node id is in use by another process that still answers.
func ErrOtherProcess(h bus.Hello) error {
	return fmt.Errorf("%sanother running node has the id %q: give each its own --id (and --dir). "+
		"If one has replaced the other, keep that one off", member.DuplicateID, h.NodeID)
}

// checkDirectory refuses a member whose data directory must not vote again: it is an old copy, or the node has since
// been admitted with another directory. Only a leader that a quorum has just confirmed can decide the latter, because
// only it knows that its configuration is the latest.
func (f *Filter) checkDirectory(h bus.Hello) error {
	if err := f.CopyDetector.Accepted(f.claim(h)); err != nil {
		return err
	}
	if !f.Leader.IsSelf() || f.Group.IsRecorded(&h) {
		return nil
	}
	if err := f.Index.ConfirmLeadership(); err != nil {
		return fmt.Errorf("node %q has another data directory on record: %w", h.NodeID, err)
	}
	if f.Group.IsRecorded(&h) {
		return nil
	}
	return fmt.Errorf("%snode %q was admitted with another data directory after it last used this one", member.Superseded, h.NodeID)
}

// isForgotten reports whether a node claims to belong to this cluster but is not in the configuration. It is false
// unless this node leads, because followers learn of new members late.
func (f *Filter) isForgotten(h bus.Hello) bool {
	r := f.Group.Raft()
	if r == nil || r.State() != raft.Leader || h.ClusterID == "" || h.ClusterID != f.Dir.ClusterID() {
		return false
	}
	return !f.Group.IsMember(h.NodeID)
}

// ErrReturned refuses a removed node that has returned. Its prefix member.Superseded makes that node rejoin instead of
// exiting.
var ErrReturned = errors.New(member.Superseded + "the node was removed from the cluster")

// claim returns what a hello says about its sender's data directory, together with the directory that the configuration
// records for that node.
func (f *Filter) claim(h bus.Hello) member.Claim {
	server, _ := f.Group.Member(h.NodeID)
	return member.Claim{
		ID: h.NodeID, Boot: h.Boot, Directory: h.Directory, Term: h.Term, LastIndex: h.LastIndex,
		AdmittedAt: h.AdmittedAt, History: h.LogHistory(), OnRecord: consensus.DirectoryOf(server),
	}
}

// OtherProcessAnswers reports whether a process other than the sender of h is connected under the same node id, and
// answers an RPC.
func (f *Filter) OtherProcessAnswers(h bus.Hello) bool {
	l := f.Peers.Link(h.NodeID)
	if l == nil || l.Peer.Boot == h.Boot {
		return false
	}
	_, err := l.Call(rpc.Term, nil, f.Scaled(300*time.Millisecond))
	return err == nil || errors.Is(err, base.ErrNotLeader) // ErrNotLeader is an answer too: the process's Raft has not started yet
}

// Introduced is called when a link from another node has been accepted. If that node is a member of this cluster, its
// hello replaces what was known about it, such as its address.
func (f *Filter) Introduced(h bus.Hello) {
	if h.Boot != f.Boot && f.sharesCluster(h) {
		f.Peers.Replace(h)
	}
}
