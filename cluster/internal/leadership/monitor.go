package leadership

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/pace"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/trial"
	"holdfast/cluster/outbox"
	"holdfast/cluster/tick"
	"holdfast/fsm/wire"
)

// monitor replaces a leader that still sends heartbeats, but does its work badly. In each round the leader collects a report from
// every voter, and lets another one lead if that helps:
//
//   - Its disk is full: it hands over leadership. If no majority has room, it keeps leadership and
//     refuses writes, so that reads go on.
//   - Its data directory is gone: the same, so that the keys in memory can still be backed up.
//   - It limps, for whatever reason: see leaveIfLimping.
type monitor struct {
	*Deps
	transfer *Transfer

	otherLeader atomic.Pointer[consensus.Leadership] // the leader according to other nodes, while this node's raft waits for its disk
	asking      atomic.Bool                          // a round runs; only watch sets it
	rounds      *rounds                              // of the last term in which this node led; only a round uses it
}

const (
	StallTimeouts = 2 // election timeouts; on a busy disk some writes take that long
	diskChecks    = 5 // checks of the disk per round
)

// watch checks the disk and begins the rounds for as long as the node runs.
func (m *monitor) watch(r consensus.Raft) {
	m.Dir.Storage.CheckRoom()
	go m.watchPresence()
	period := pace.Round / diskChecks
	wasFit := true
	var asked time.Time // when the last round began
	for {
		select {
		case <-tick.Next(period):
		case <-m.Ctx.Done():
			return
		}
		unfit := m.Dir.Health.Unfit()
		if fit := unfit == nil; fit != wasFit {
			wasFit = fit
			asked = time.Time{}
			if fit {
				m.Log.Info("disk recovered")
				m.Writer.Wake()
			} else {
				m.Log.Error("this node is unfit to lead", "error", unfit)
			}
		}
		if known := m.otherLeader.Load(); known != nil && r.CurrentTerm() >= known.Term {
			m.otherLeader.Store(nil) // raft has learned of the new leader, which may take several writes
		}
		leads := r.State() == raft.Leader
		if !leads {
			m.Proposer.SetRefusal(nil)
		} else {
			m.Proposer.RefuseWaiting()
		}
		wanted := leads || unfit != nil || m.Dir.Storage.HadNoRoom()
		due := time.Since(asked) >= pace.Round-period/2
		if !wanted {
			asked = time.Now() // a new leader has more urgent work than to open side links
		} else if due && !m.asking.Load() {
			m.asking.Store(true)
			asked = time.Now()
			go func() {
				defer m.asking.Store(false)
				m.round(r)
			}()
		}
	}
}

// watchPresence checks that the data directory is still there. It has its own goroutine because the
// check blocks while the file system does.
func (m *monitor) watchPresence() {
	for {
		select {
		case <-tick.Next(min(m.ElectionTimeout, time.Second)):
			m.Dir.Storage.CheckPresence()
		case <-m.Ctx.Done():
			return
		}
	}
}

// round asks the other voters for their reports, and acts on them.
func (m *monitor) round(r consensus.Raft) {
	m.Dir.Storage.RecheckRoom()
	others, need := m.Group.OtherVoters()
	var order trial.Order
	if term := r.CurrentTerm(); r.State() == raft.Leader {
		if m.rounds == nil || m.rounds.term != term {
			m.rounds = newRounds(term, m.Trials.Cases())
		}
		order = m.rounds.next(r.LastIndex(), r.CommitIndex())
	}
	reports := m.Trials.Round(order, others)
	for id, report := range reports {
		if report.LeaderTerm > r.CurrentTerm() {
			m.otherLeader.Store(&consensus.Leadership{Leader: id, Term: report.LeaderTerm})
			return
		}
	}
	if r.State() != raft.Leader || r.CurrentTerm() != order.Term {
		return
	}
	m.updateQuorumWrite(need, reports)
	load := pace.Load{Leader: m.NodeID, Proposed: m.Proposer.TakeProposedBytes()}
	if m.ProcessorUse != nil {
		load.Processors = m.ProcessorUse()
	}
	table := m.rounds.add(reports, need, load)
	if m.rounds.waits && m.rounds.allTry && order.Exchanges == 0 { // the trials must not wait for the next round
		m.round(r)
		return
	}
	refusal := lackOfRoom(need, reports)
	if refusal != nil && !m.rounds.allTry {
		refusal = outbox.ErrDiskFull // an earlier release knows no other
	}
	m.Proposer.SetRefusal(refusal)
	var err error
	if own := reports[m.NodeID]; own.Full && !own.Stalled && refusal == nil {
		err = m.leaveFullDisk(others, need)
	} else {
		err = m.leaveIfLimping(r, table, reports)
	}
	if err != nil {
		m.LimitedLog.Warn("could not hand leadership to a healthier node", "error", err)
	}
}

// lackOfRoom returns the error for writes if no majority can store them. need others make a majority with the leader.
func lackOfRoom(need int, reports map[string]trial.Report) (refusal error) {
	room := 0
	for _, report := range reports {
		switch {
		case report.Gone:
			refusal = base.ErrDirectoryGone
		case !report.Full:
			room++
		case refusal == nil:
			refusal = outbox.ErrDiskFull
		}
	}
	if room > need {
		return nil
	}
	return refusal
}

// leaveFullDisk first has the others check their directories, which may have gone together with this node's. They could not vote then.
func (m *monitor) leaveFullDisk(others []string, need int) error {
	ctx, cancel := context.WithTimeout(m.Ctx, m.ElectionTimeout)
	defer cancel()
	why := "disk full"
	if m.Dir.Health.Gone() != nil {
		why = "data directory gone"
	}
	var withRoom []string
	for l, answer := range bus.CallAll(ctx, m.Peers.Links(others), rpc.Disk, nil) {
		if !rpc.ReadDiskReport(&wire.Decoder{Buf: answer}).Full {
			withRoom = append(withRoom, l.Peer.NodeID)
		}
		if len(withRoom) > need {
			return m.transfer.transferTo(m.transfer.successor(withRoom), why)
		}
	}
	return nil
}

// updateQuorumWrite stores how long a write takes on the slowest disk of the fastest quorum, if that is known. need others make a
// majority with the leader.
func (m *monitor) updateQuorumWrite(need int, reports map[string]trial.Report) {
	var known []time.Duration
	for id, report := range reports {
		if id != m.NodeID && report.TypicalWrite > 0 {
			known = append(known, report.TypicalWrite)
		}
	}
	slices.Sort(known)
	if need > 0 && need <= len(known) {
		m.Distance.SetQuorumWrite(max(known[need-1], m.Dir.Health.TypicalWrite()))
	}
}
