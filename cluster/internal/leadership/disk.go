package leadership

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/standing"
	"holdfast/cluster/tick"
	"holdfast/fsm/wire"
)

// diskMonitor replaces a leader whose disk is bad. Raft writes an entry to the leader's own log
// before it sends it to anybody, so every write waits for that disk. The heartbeats go on, so the
// followers notice nothing. Therefore the leader asks the others about their disks, and lets one of
// them lead if that helps:
//
//   - Its disk is full: it hands over leadership. If no majority has room, it keeps leadership and
//     refuses writes, so that reads go on.
//   - Its data directory is gone: the same, so that the keys in memory can still be backed up.
//   - A write to its disk has stalled: raft cannot even step down. If the disks of a majority
//     without this node have just completed a write, one of those nodes is elected.
//   - Its disk has been much slower than those of a majority for a long time: it hands over
//     leadership.
//
// Nothing changes if all disks are equally slow, or the whole machine is.
type diskMonitor struct {
	*Deps
	transfer *Transfer

	otherLeader atomic.Pointer[consensus.Leadership] // the leader according to other nodes, while this node's raft waits for its disk
	asking      atomic.Bool                          // compareDisks runs; only watchDisks sets it
	slowRounds  int                                  // comparisons in a row in which this node's disk was slow
}

const (
	StallTimeouts = 2                     // election timeouts; on a busy disk some writes take that long
	diskChecks    = 5                     // checks of the disk per election timeout
	slowAtLeast   = 20 * time.Millisecond // per write; replacing a faster leader gains nothing
	slowTimes     = 5                     // times as slow as the other disks
	slowFor       = 20                    // comparisons in a row, one per election timeout
)

// diskReport describes a node's disk.
type diskReport struct {
	full, stalled bool
	typicalWrite  time.Duration // 0 if unknown
	leaderTerm    uint64        // the term in which the node leads; 0 if it does not

	link *bus.Link
}

func (m *diskMonitor) handleDisk(*wire.Decoder) bus.RespondFunc {
	return func() ([]byte, error) {
		if m.Group.Raft() != nil {
			m.Dir.Storage.CheckPresence() // a leader must not hand over to nodes that cannot vote
		}
		d := m.diskReport()
		var e wire.Encoder
		e.Bool(d.full)
		e.Bool(d.stalled)
		e.Uint(uint64(d.typicalWrite.Microseconds()))
		e.Uint(d.leaderTerm)
		return e.Buf, nil
	}
}

func decodeDiskReport(b []byte) (diskReport, error) {
	d := wire.Decoder{Buf: b}
	report := diskReport{full: d.Bool(), stalled: d.Bool(), typicalWrite: time.Duration(d.Uint()) * time.Microsecond, leaderTerm: d.Uint()}
	return report, d.Err
}

func (m *diskMonitor) diskReport() diskReport {
	number, _ := m.Dir.Health.Stalled()
	report := diskReport{full: m.Dir.Health.IsFull(), stalled: number > 0, typicalWrite: m.Dir.Health.TypicalWrite()}
	if r := m.Group.Raft(); r != nil && r.State() == raft.Leader && !report.stalled {
		report.leaderTerm = r.CurrentTerm()
	}
	return report
}

// watchDisks checks the disk for as long as the node runs.
func (m *diskMonitor) watchDisks(r consensus.Raft) {
	m.Dir.Storage.CheckRoom()
	go m.watchPresence()
	period := m.ElectionTimeout / diskChecks
	wasFit := true
	var asked time.Time // when the last comparison began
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
			m.Proposer.SetNoMajorityHasRoom(false)
		} else if m.Proposer.RefusesWrites() {
			m.Proposer.RefuseWaiting()
		}
		wanted := leads || unfit != nil || m.Dir.Storage.HadNoRoom()
		due := time.Since(asked) >= m.ElectionTimeout-period/2
		if wanted && due && !m.asking.Load() {
			m.asking.Store(true)
			asked = time.Now()
			go func() {
				defer m.asking.Store(false)
				m.compareDisks(r)
			}()
		}
	}
}

// watchPresence checks that the data directory is still there. It has its own goroutine because the
// check blocks while the file system does.
func (m *diskMonitor) watchPresence() {
	for {
		select {
		case <-tick.Next(min(m.ElectionTimeout, time.Second)):
			m.Dir.Storage.CheckPresence()
		case <-m.Ctx.Done():
			return
		}
	}
}

// compareDisks asks the other voters about their disks, and acts on the answers.
func (m *diskMonitor) compareDisks(r consensus.Raft) {
	m.Dir.Storage.RecheckRoom()
	others, need := m.Group.OtherVoters()
	reports := m.diskReports(others)
	for _, d := range reports {
		if d.leaderTerm > r.CurrentTerm() {
			m.otherLeader.Store(&consensus.Leadership{Leader: d.link.Peer.NodeID, Term: d.leaderTerm})
			return
		}
	}
	if r.State() != raft.Leader {
		m.slowRounds = 0
		return
	}
	m.updateQuorumWrite(need, reports)
	m.leaveBadDisk(r, others, need, reports)
}

// diskReports asks nodes about their disks. It leaves out those that do not answer in time.
func (m *diskMonitor) diskReports(ids []string) (reports []diskReport) {
	ctx, cancel := context.WithTimeout(m.Ctx, m.ElectionTimeout)
	defer cancel()
	for l, answer := range bus.CallAll(ctx, m.Peers.Links(ids), rpc.Disk, nil) {
		if report, err := decodeDiskReport(answer); err == nil {
			report.link = l
			reports = append(reports, report)
		}
	}
	return reports
}

// leaveBadDisk is for the leader. It refuses writes if no majority has room, and has another node
// lead if this node's disk is bad and others are better. need others make a majority with this
// node.
func (m *diskMonitor) leaveBadDisk(r consensus.Raft, others []string, need int, reports []diskReport) {
	full := m.Dir.Health.IsFull()
	anyFull := full
	room := 0 // how many disks have it
	if !full {
		room++
	}
	for _, d := range reports {
		anyFull = anyFull || d.full
		if !d.full {
			room++
		}
	}
	m.Proposer.SetNoMajorityHasRoom(anyFull && room <= need)
	number, stalledFor := m.Dir.Health.Stalled()
	faster := m.fasterDisks(need, reports)
	m.slowRounds++
	if len(faster) == 0 {
		m.slowRounds = 0
	}
	var err error
	switch {
	case number > 0:
		err = m.electSuccessor(r, others, need, number, stalledFor)
	case full && room > need:
		why := "disk full"
		if m.Dir.Health.Gone() != nil {
			why = "data directory gone"
		}
		err = m.transfer.transferTo(m.transfer.successor(others), why)
	case m.slowRounds >= slowFor:
		m.slowRounds = 0
		m.Log.Warn("the disk is slow", "write", m.Dir.Health.TypicalWrite(), "faster", faster)
		err = m.transfer.transferTo(m.transfer.successor(faster), "disk slow")
	}
	if err != nil && err != errNoBetter {
		m.Log.Warn("remaining leader despite an unhealthy disk", "error", err)
	}
}

// fasterDisks returns the nodes whose disks are much faster than this node's. It returns none
// unless they are a majority without this node: an entry waits for the leader's disk, and for the
// fastest others that make a majority with it.
func (m *diskMonitor) fasterDisks(need int, reports []diskReport) (ids []string) {
	typical := m.Dir.Health.TypicalWrite()
	for _, d := range reports {
		if !d.full && !d.stalled && d.typicalWrite > 0 && typical >= slowTimes*d.typicalWrite {
			ids = append(ids, d.link.Peer.NodeID)
		}
	}
	if typical < slowAtLeast || len(ids) <= need {
		return nil
	}
	return ids
}

var errNoBetter = errors.New("no other voter has a healthier disk")

// electSuccessor has another node elected while a write to this node's log is stalled: the one with
// the best log among those whose disks work. Raft on this node cannot vote meanwhile, so the others
// have to be a majority without it.
func (m *diskMonitor) electSuccessor(r consensus.Raft, others []string, need int, number uint64, stalledFor time.Duration) error {
	term := r.CurrentTerm()
	ctx, cancel := context.WithTimeout(m.Ctx, m.ElectionTimeout/2)
	defer cancel()
	var best *bus.Link
	var bestState standing.LogState
	fit := 0
	for l, answer := range bus.CallAll(ctx, m.Peers.Links(others), rpc.LogAfterProbe, nil) {
		state, err := standing.Decode(answer)
		if err != nil || state.Unfit || state.Term != term {
			continue
		}
		fit++
		if best == nil || state.BetterThan(bestState, false) {
			best, bestState = l, state
		}
	}
	if fit <= need {
		return errNoBetter
	}
	if now, _ := m.Dir.Health.Stalled(); now != number || r.State() != raft.Leader || r.CurrentTerm() != term {
		return nil // the stall is over, or this node leads no longer
	}
	m.Log.Warn("disk stalled; yielding leadership", "for", stalledFor, "to", best.Peer.NodeID)
	m.History.HandingOver("disk stalled", stalledFor)
	_, err := best.Call(rpc.Campaign, consensus.Leadership{Leader: m.NodeID, Term: term}.Encode(), m.ElectionTimeout)
	return err
}

// logAfterDiskProbe returns the state of this node's log after its disk has completed a write.
func (m *diskMonitor) logAfterDiskProbe() (standing.LogState, error) {
	if m.Group.Raft() == nil {
		return standing.LogState{}, base.ErrNotLeader
	}
	if err := m.Dir.Storage.Probe(); err != nil {
		return standing.LogState{}, err
	}
	return m.Standings.Own()
}

func (m *diskMonitor) handleLogAfterProbe(*wire.Decoder) bus.RespondFunc {
	return standing.Response(m.logAfterDiskProbe)
}

// updateQuorumWrite stores how long a write takes on the slowest disk of the fastest quorum, if that is known. need others make a
// majority with the leader.
func (m *diskMonitor) updateQuorumWrite(need int, reports []diskReport) {
	var known []time.Duration
	for _, report := range reports {
		if report.typicalWrite > 0 {
			known = append(known, report.typicalWrite)
		}
	}
	slices.Sort(known)
	if need > 0 && need <= len(known) {
		m.Distance.SetQuorumWrite(max(known[need-1], m.Dir.Health.TypicalWrite()))
	}
}
