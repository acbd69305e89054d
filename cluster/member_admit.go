package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/storage"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

const (
	memberInterval = 50 * time.Millisecond
	configTimeout  = 5 * time.Second

	// caughtUp is how many entries a non-voter may be behind the leader when it becomes a voter.
	caughtUp = 64
)

// admit makes a new node a non-voter. The leader promotes it when it has caught up. The id may be
// that of a voter whose disk was emptied. Such a node has lost its votes and entries, so counting
// it before it has them again could lose an acknowledged write. Therefore it is demoted first, and
// may start its raft only then.
func (n *Node) admit(h hello) error {
	r := n.raft()
	if r == nil || !n.leader.isSelf() {
		return errNotLeader
	}
	if n.logHealth.IsFull() {
		return ErrDiskFull
	}
	n.admitting.lock() // two processes with the same id must not both get in
	defer n.admitting.unlock()
	if err := n.checkHello(h); err != nil {
		return &refusal{text: err.Error()}
	}
	if boot, ok := n.admitted[h.NodeID]; ok && boot != h.Boot && n.peers.otherProcessAnswers(h) {
		return &refusal{text: errOtherProcess(h).Error()}
	}
	id, address := raft.ServerID(h.NodeID), raft.ServerAddress(h.Bus)
	server, known := n.member(h.NodeID)
	if known && server.Suffrage == raft.Voter {
		n.log.Warn("a voter has come back without its data: it is a non-voter until it has caught up", "member", h.NodeID)
		if err := n.waitMemberChange(r.DemoteVoter(id, 0, configTimeout)); err != nil {
			return fmt.Errorf("demote %s: %w", id, err)
		}
	}
	if err := n.waitMemberChange(r.AddNonvoter(id, address, 0, configTimeout)); err != nil {
		return fmt.Errorf("admit %s: %w", id, err)
	}
	n.admitted[h.NodeID] = h.Boot
	n.log.Info("node admitted as a non-voter", "member", h.NodeID, "address", address)
	n.peers.replace(h)
	return nil
}

func (n *Node) answerJoin(fields *wire.Decoder) answerFunc {
	theirs, err := decodeHello(fields.Buf)
	if err != nil {
		fields.Fail()
	}
	return func() ([]byte, error) {
		err := n.admit(theirs)
		return []byte(n.clusterID()), err
	}
}

// reconcileMembers runs on every node, and keeps links to the members. At the leader it also does
// the following:
//
//   - It promotes non-voters that have caught up.
//   - It records new addresses of members.
//   - It removes what the state keeps of former members.
//   - It declares the cluster formed when it is complete.
func (n *Node) reconcileMembers() {
	ticker := time.NewTicker(memberInterval)
	defer ticker.Stop()
	r, begun := n.raft(), false
	for {
		select {
		case <-ticker.C:
		case <-n.closing:
			return
		}
		if !begun && r.LastIndex() > 0 {
			if err := n.storage.MarkBegun(); err != nil {
				n.log.Error("mark the log as begun", "error", err)
			} else {
				begun = true
			}
		}
		registered := n.machine.RegisteredNodes() // before the members: a node is a member when it registers
		servers := n.followConfiguration()
		if !n.leader.isSelf() || n.logHealth.IsFull() {
			continue
		}
		voters := 0
		for _, server := range servers {
			if server.Suffrage == raft.Voter {
				voters++
			}
			n.reconcileMember(r, server)
		}
		n.removeDepartedState(registered, servers)
		n.agentUse.forgetOne(n, registered)
		n.watchWaiters()
		if !n.formed() && voters >= n.config.BootstrapExpect {
			n.declareFormed()
		}
	}
}

// followConfiguration keeps a link to every member, and to no other node.
func (n *Node) followConfiguration() []raft.Server {
	servers := n.members()
	members := map[string]bool{}
	for _, server := range servers {
		id := string(server.ID)
		members[id] = true
		// A new node reads the old lists of members first. Their addresses may have changed since.
		if !n.peers.knowsFromItself(id) {
			n.peers.add(id, string(server.Address))
		}
	}
	if len(members) > 0 { // a node that has just been admitted does not know the members yet
		n.peers.keep(members)
	}
	return servers
}

func (n *Node) reconcileMember(r *raft.Raft, server raft.Server) {
	id := string(server.ID)
	address := raft.ServerAddress(n.peers.address(id))
	l := n.peers.link(id)
	if id == n.identity.NodeID {
		if address != server.Address {
			n.changeMember("move", id, r.AddVoter(server.ID, address, 0, configTimeout))
		}
		return
	}
	if l == nil {
		return
	}
	switch {
	case server.Suffrage != raft.Voter:
		committed := r.CommitIndex()
		answer, err := l.call(askLogState, nil, probeTimeout)
		if err != nil {
			return
		}
		state, err := decodeLogState(answer)
		if err != nil || state.lastIndex+caughtUp < committed || state.lastTerm == 0 {
			return
		}
		n.changeMember("promote", id, r.AddVoter(server.ID, address, 0, configTimeout))
	case address != server.Address:
		n.changeMember("move", id, r.AddVoter(server.ID, address, 0, configTimeout))
	}
}

// waitMemberChange waits for a change of members. If the leader cannot write the change to its own
// log, raft on this node still uses the new members, even after it has lost leadership. No other
// node knows of them, so a second change could create two majorities. Therefore this node ends.
func (n *Node) waitMemberChange(members raft.IndexFuture) error {
	err := members.Error()
	if errors.Is(err, storage.ErrNotStored) {
		n.fail(fmt.Errorf("a change of members was not written: %w", err))
	}
	return err
}

func (n *Node) changeMember(what, id string, future raft.IndexFuture) {
	if err := n.waitMemberChange(future); err != nil {
		n.log.Warn("membership: "+what, "member", id, "error", err)
		return
	}
	n.log.Info("membership: "+what, "member", id)
}

// removeDepartedState removes what the state keeps of nodes that are no longer members: the replies
// to their last requests.
func (n *Node) removeDepartedState(registered map[string]uint64, servers []raft.Server) {
	for id := range registered {
		if strings.HasPrefix(id, agentPrefix) || slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == id }) {
			continue
		}
		err := n.proposer.proposeAndWait(func(at fsm.Millis) []byte { return fsm.AppendDeparture(nil, at, id) })
		n.log.Info("state of a former member removed", "member", id, "error", err)
	}
}

func (n *Node) declareFormed() {
	err := n.proposer.proposeAndWait(func(at fsm.Millis) []byte { return fsm.AppendFormed(nil, at, n.clusterID()) })
	if err == nil {
		n.log.Info("cluster formed", "cluster", n.clusterID())
		n.proposer.wake.send()
	}
}
