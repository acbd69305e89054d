package membership

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/peerfilter"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// admit adds the sender of h to the cluster as a non-voter, which the leader promotes when it has caught up. The id may
// be that of a voter whose disk was emptied. Such a node has lost its votes and entries, and counting it before it has
// caught up could lose an acknowledged write. It is therefore demoted first, and starts its Raft only after admit has
// returned.
func (m *Manager) admit(h bus.Hello) error {
	r := m.Group.Raft()
	if r == nil || !m.Leader.IsSelf() {
		return base.ErrNotLeader
	}
	if err := m.lackOfRoom(); err != nil {
		return err
	}
	m.admitting.Lock() // two processes with the same id must not both be admitted
	defer m.admitting.Unlock()
	if err := m.PeerFilter.CheckHello(h); err != nil {
		return &bus.Refusal{Text: err.Error()}
	}
	if boot, ok := m.admitted[h.NodeID]; ok && boot != h.Boot && m.PeerFilter.OtherProcessAnswers(h) {
		return &bus.Refusal{Text: peerfilter.ErrOtherProcess(h).Error()}
	}
	if err := m.checkAgreement(h); err != nil {
		return err
	}
	if !m.Replica.Formed() {
		// Raise the cluster version first, so that a new cluster records the identities of data directories from its
		// first admission on.
		if err := m.raiseAlone(append(m.Bootstrap.Followers(), h)...); err != nil {
			return err
		}
	}
	id, address := h.NodeID, m.recordOf(h)
	server, known := m.Group.Member(h.NodeID)
	if known && server.Suffrage == raft.Voter {
		// Confirm that a majority answers. Without one the demotion could not commit, and would only take the vote away
		// from the node's old data directory, which may still come back.
		if err := m.Index.ConfirmLeadership(); err != nil {
			return base.ErrNotLeader
		}
		m.Log.Warn("voter rejoined without its data; demoted until it catches up", "member", h.NodeID)
		if err := m.commit(r, change{kind: status.Demote, id: id, why: "rejoined without its data"}); err != nil {
			return fmt.Errorf("demote %s: %w", id, err)
		}
	}
	if err := m.commit(r, change{kind: status.Admit, id: id, address: address, why: "asked to join"}); err != nil {
		return fmt.Errorf("admit %s: %w", id, err)
	}
	m.admitted[h.NodeID] = h.Boot
	m.Log.Info("node admitted as a non-voter", "member", h.NodeID, "address", h.Bus)
	m.Peers.Replace(h)
	return nil
}

// recordOf returns the address that the Raft configuration should have for the sender of h. If the cluster version
// allows, it includes the identity of the node's data directory.
func (m *Manager) recordOf(h bus.Hello) raft.ServerAddress {
	members := m.Group.Members()
	// A new leader may not yet have applied the entry that raises the cluster version. If the Raft configuration
	// already holds any data directory identity, that too proves that the version allows such identities.
	if m.recordsDirectories() || slices.ContainsFunc(members, func(s raft.Server) bool { return consensus.DirectoryOf(s) != "" }) {
		return consensus.MemberAddress(h.Bus, h.Directory)
	}
	return addressWithoutDirectory(members, h)
}

func (m *Manager) handleJoin(fields *wire.Decoder) bus.RespondFunc {
	theirs, err := bus.DecodeHello(fields.Buf)
	if err != nil {
		fields.Fail()
	}
	return func() ([]byte, error) {
		err := m.admit(theirs)
		return []byte(m.Dir.ClusterID()), err
	}
}

// lackOfRoom returns an error if this node cannot store a membership change, because its disk is full or its data
// directory is gone.
func (m *Manager) lackOfRoom() error {
	switch {
	case m.Dir.Health.Gone() != nil:
		return base.ErrDirectoryGone
	case m.Dir.Health.IsFull():
		return outbox.ErrDiskFull
	}
	return nil
}
