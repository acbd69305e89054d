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
	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/probe"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/cluster/tick"
	"holdfast/fsm/wire"
)

// monitor replaces a leader that still sends heartbeats but does its work badly. In each round (degradation.Round) the
// leader collects a report from every voter, and lets another voter lead if that helps:
//
//   - If the leader's disk is full, it hands over. If no majority has room, it keeps leadership and refuses writes, so
//     that reads continue.
//   - If its data directory is gone, it does the same, so that the keys in memory can still be backed up.
//   - If it is degraded or stalled, for whatever reason, it hands over or resigns: see handOverIfDegraded.
type monitor struct {
	*Deps
	transfer *Transfer

	// otherLeader is the newer leader that other nodes report while this node's Raft is blocked on its disk, or nil.
	otherLeader atomic.Pointer[consensus.Leadership]
	asking      atomic.Bool // whether a round of reports is in progress; only the method watch sets it to true
	rounds      *rounds     // probing state of the last term in which this node led; used only during a round of reports
}

const (
	StallTimeouts = 2 // election timeouts after which a log write counts as stalled; on a busy disk some writes take that long
	diskChecks    = 5 // how many times per round the monitor checks this node's disk
)

// watch checks this node's disk until the node closes. It also starts a round, which collects the voters' reports,
// every degradation.Round while the node leads, while its disk is unfit, or after a snapshot has found no room.
func (m *monitor) watch(r consensus.Raft) {
	m.Dir.Storage.CheckRoom()
	go m.watchPresence()
	period := degradation.Round / diskChecks
	wasFit := true
	var asked time.Time // when the last round of collecting the voters' reports began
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
			m.otherLeader.Store(nil) // this node's Raft has reached the newer leader's term, which may take several disk writes
		}
		leads := r.State() == raft.Leader
		if !leads {
			m.Proposer.SetRefusal(nil)
		} else {
			m.Proposer.RefuseWaiting()
		}
		wanted := leads || unfit != nil || m.Dir.Storage.HadNoRoom()
		due := time.Since(asked) >= degradation.Round-period/2
		if !wanted {
			// If this node becomes the leader, its first round of reports waits a full interval: a new leader has more
			// urgent work than opening connections for probes.
			asked = time.Now()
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

// watchPresence periodically checks that the data directory still exists. It has its own goroutine because the check
// blocks while the file system hangs.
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

// round collects the voters' reports once. Any node may learn of a newer leader from them. The leader also evaluates
// them, refuses writes if no majority has disk space, and hands over if it is degraded or its own disk is full.
func (m *monitor) round(r consensus.Raft) {
	m.Dir.Storage.RecheckRoom()
	others, need := m.Group.OtherVoters()
	var plan probe.Plan
	if term := r.CurrentTerm(); r.State() == raft.Leader {
		if m.rounds == nil || m.rounds.term != term {
			m.rounds = newRounds(term, m.Probes.Suspects())
		}
		plan = m.rounds.next(r.LastIndex(), r.CommitIndex())
	}
	reports := m.Probes.Round(plan, others)
	for id, report := range reports {
		if report.LeaderTerm > r.CurrentTerm() {
			m.otherLeader.Store(&consensus.Leadership{Leader: id, Term: report.LeaderTerm})
			return
		}
	}
	if r.State() != raft.Leader || r.CurrentTerm() != plan.Term {
		return
	}
	m.updateQuorumWrite(need, reports)
	load := degradation.Load{Leader: m.NodeID, Proposed: m.Proposer.TakeProposedBytes()}
	if m.ProcessorUse != nil {
		load.Processors = m.ProcessorUse()
	}
	table := m.rounds.add(reports, need, load)
	if m.rounds.linkLate && m.rounds.allProbe && plan.Exchanges == 0 {
		// A reply between two voters is overdue, so probe the links at once instead of in the next round.
		m.round(r)
		return
	}
	refusal := lackOfRoom(need, reports)
	if refusal != nil && !m.rounds.allProbe {
		refusal = outbox.ErrDiskFull // a voter runs an earlier release, which understands no other error for refused writes
	}
	m.Proposer.SetRefusal(refusal)
	var err error
	if own := reports[m.NodeID]; own.Full && !own.Stalled && refusal == nil {
		err = m.handOverForFullDisk(others, need)
	} else {
		err = m.handOverIfDegraded(r, table, reports)
	}
	if err != nil {
		m.LimitedLog.Warn("could not hand leadership to a healthier node", "error", err)
	}
}

// lackOfRoom returns the error with which to refuse writes if the reports show that full disks or missing data
// directories leave no majority that can store them, and otherwise nil. need is the number of other voters that form a
// majority with the leader.
func lackOfRoom(need int, reports map[string]probe.Report) (refusal error) {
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

// handOverForFullDisk transfers leadership away from a leader whose disk is full or whose data directory is gone, if a
// majority without it has room. It first has the other voters check their directories, which may have vanished together
// with this node's, so that they could not vote.
func (m *monitor) handOverForFullDisk(others []string, need int) error {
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

// updateQuorumWrite tells route.Distance how long a log write takes on the slowest disk of the fastest quorum, if
// enough voters have reported their disks. need is the number of other voters that form a majority with the leader.
func (m *monitor) updateQuorumWrite(need int, reports map[string]probe.Report) {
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
