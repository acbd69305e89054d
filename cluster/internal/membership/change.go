package membership

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/cluster/storage"
	"holdfast/internal/audit"
)

// change is a change of one member.
type change struct {
	kind    string // status.Admit, Promote, Demote or Remove, or updateRecord
	id      string
	address raft.ServerAddress // the member's new record; "" for a demotion or a removal
	why     string             // the reason for the timeline of events and the audit trail
}

// updateRecord is the kind of membership change that writes a voter's current address and data directory into the Raft
// configuration.
const updateRecord = "update"

// commit makes a membership change, and records it in the timeline of events and the audit trail. Nothing else changes the
// Raft configuration.
//
// If the leader cannot write the change to its own log, commit stops the node. Raft on this node would otherwise
// keep using the new configuration, even after losing leadership. No other node knows that configuration, so a second
// change could create two majorities.
func (m *Manager) commit(r consensus.Raft, c change) error {
	was, _ := m.Group.Member(c.id)
	future := c.request(r)
	err := future.Error()
	if errors.Is(err, storage.ErrNotStored) {
		m.Fail(m.Dir.Explain(fmt.Errorf("membership change not written: %w", err)))
	}
	now := raft.Server{ID: raft.ServerID(c.id), Address: c.address}
	if c.address == "" {
		now.Address = was.Address
	}
	e := consensus.MemberEvent(m.NodeID, c.kind, now, was)
	e.Details = append(e.Details, slog.String("cause", c.why))
	if err == nil {
		e.Details = append(e.Details, slog.Uint64("entry", future.Index()))
	}
	m.audit(e, err)
	if err == nil && c.kind != updateRecord {
		m.Timeline.Record(status.Event{At: time.Now(), Kind: c.kind, Node: c.id, Index: future.Index(), Detail: c.why})
	}
	return err
}

func (c change) request(r consensus.Raft) raft.IndexFuture {
	id := raft.ServerID(c.id)
	switch c.kind {
	case status.Admit:
		return r.AddNonvoter(id, c.address, 0, configTimeout)
	case status.Demote:
		return r.DemoteVoter(id, 0, configTimeout)
	case status.Remove:
		return r.RemoveServer(id, 0, configTimeout)
	}
	return r.AddVoter(id, c.address, 0, configTimeout)
}

// audit records a change whose entry has been proposed with the result err. It records nothing if the entry has reached no
// log. If the outcome is unknown, the next leader records the entry when it commits it: see apply.FSM.auditInherited.
func (m *Manager) audit(e audit.Event, err error) {
	switch {
	case err == nil:
	case errors.Is(err, raft.ErrLeadershipLost):
		e.Outcome, e.Reason = audit.Uncertain, "this node lost the leadership before it saw the commit"
	case errors.Is(err, raft.ErrRaftShutdown), errors.Is(err, outbox.ErrClosed):
		e.Outcome, e.Reason = audit.Uncertain, "this node stopped before it saw the commit"
	default:
		return
	}
	audit.Write(m.Log, e)
}

// commitOwn is commit for a change that the leader makes on its own initiative. No caller waits for the
// outcome, so it is logged. done reports whether the change was committed.
func (m *Manager) commitOwn(r consensus.Raft, c change) (done bool) {
	if err := m.commit(r, c); err != nil {
		m.Log.Warn("membership change failed", "change", c.kind, "member", c.id, "error", err)
		return false
	}
	m.Log.Info(changeMessages[c.kind], "member", c.id)
	return true
}

// changeMessages has the log message for each kind of membership change that the leader makes on its own initiative.
var changeMessages = map[string]string{
	updateRecord:   "member's address and data directory recorded",
	status.Promote: "member promoted to voter",
	status.Demote:  "member demoted to non-voter",
}
