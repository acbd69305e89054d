package leadership

import (
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/pace"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/trial"
	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// The reasons for the handovers of this file, as the timeline shows them.
const (
	diskStalled  = "disk stalled"
	linksStalled = "links stalled"
	diskSlow     = "disk slow"
	nodeSlow     = "links or processor slow"
	appealed     = "out of an agent's reach"
)

// leaveIfLimping has another node lead if a majority without this one would commit several times as fast. A slow leader hands over.
// That needs its whole log to be replicated in time, so a very slow or stalled one resigns instead.
func (m *monitor) leaveIfLimping(r consensus.Raft, table pace.Table, reports map[string]trial.Report) error {
	limp, stalled, slow := m.rounds.judge.Of(m.NodeID, m.Scaled(pace.Standstill))
	write, _ := m.Dir.Health.Stalled()
	links := linksOf(reports)
	switch {
	case write == 0 && !stalled && !slow, !m.hasRested(restIfStalled):
		return nil
	case write > 0:
		return m.leaveStalledDisk(r, links, table.Need)
	case stalled && !limp.Disk:
		m.resign(links, linksStalled, max(limp.Takes, m.uncommittedFor(r)))
		return nil
	case !slow || !m.hasRested(restIfSlow):
		return nil
	}
	why := nodeSlow
	if limp.Disk {
		why = diskSlow
	}
	m.LimitedLog.Warn("this leader is degraded", "reason", why, "commit", limp.Takes, "possible", limp.Could)
	const transferTrips = 4 // for which raft allows an election timeout
	isTooSlow := m.rounds.triedTransfer || transferTrips*max(limp.Takes, m.uncommittedFor(r)) > m.ElectionTimeout
	if isTooSlow && m.rounds.allTry { // an earlier release knows no resignation
		m.resign(links, why, m.uncommittedFor(r))
		return nil
	}
	m.rounds.triedTransfer = true
	return m.transfer.transferTo(m.transfer.successor(table.Successors(m.NodeID)), why)
}

// resign has the others replace this leader as if it had died. They compare their logs among themselves, so it is enough that one
// message gets through on any link. Writes have waited for some time already.
func (m *monitor) resign(sides []*bus.Link, why string, waited time.Duration) {
	m.History.HandingOver(why, waited, sides...)
	for _, l := range append(m.Peers.AllLinks(), sides...) {
		l.Send(rpc.Resign, consensus.Leadership{Leader: m.NodeID, Term: m.rounds.term}.Encode(), func([]byte, error) {})
	}
}

// uncommittedFor returns the age of the oldest entry that is not committed, or 0.
func (m *monitor) uncommittedFor(r consensus.Raft) time.Duration {
	var oldest raft.Log
	if m.Dir.Storage.Log.GetLog(r.CommitIndex()+1, &oldest) != nil || oldest.Term != m.rounds.term {
		return 0
	}
	return time.Since(oldest.AppendedAt)
}

// The least time between the first two handovers. It doubles with each further one, so that a cause which follows the leadership
// cannot keep moving it. Without any commits, it stays below the default commit timeout.
const (
	restIfSlow    = 10 * time.Second
	restIfStalled = 250 * time.Millisecond
	maxDoublings  = 5
	provenAfter   = time.Minute // for which a leader has stayed beyond that time; the doubling then starts afresh
)

func (m *monitor) hasRested(first time.Duration) bool {
	now := time.Now()
	return !now.Before(restsUntil(m.History.Events(), first, now))
}

// restsUntil goes by the timeline, because that is shared: each handover is decided by another node.
func restsUntil(events []status.Event, first time.Duration, now time.Time) time.Time {
	var last time.Time
	doublings := 0
	for _, e := range events {
		forLimp := slices.Contains([]string{diskStalled, linksStalled, diskSlow, nodeSlow, appealed}, e.Detail)
		if !forLimp || e.Node == e.Previous || e.At.After(now) {
			continue
		}
		if e.At.Sub(last) > restIfSlow<<doublings+provenAfter {
			doublings = 0
		} else {
			doublings = min(doublings+1, maxDoublings)
		}
		last = e.At
	}
	return last.Add(first << doublings)
}

// linksOf returns the links to the other voters whose disks have not stalled.
func linksOf(reports map[string]trial.Report) (links []*bus.Link) {
	for _, report := range reports {
		if report.Link != nil && !report.Stalled {
			links = append(links, report.Link)
		}
	}
	return links
}

var errTurnedDown = errors.New("leadership has moved too recently, or that node would lead badly")

// handleYield hands over to a voter that reaches a node which this leader does not: see trial.Runner.TryPath.
func (m *monitor) handleYield(fields *wire.Decoder) bus.RespondFunc {
	id, rest := fields.String(), restIfSlow
	if isUrgent := fields.Bool(); isUrgent {
		rest = restIfStalled
	}
	return func() ([]byte, error) {
		// Right after an election, the node behind the appeal may just not have heard of it.
		isFresh := func(e status.Event) bool {
			return e.Kind == status.Election && time.Since(e.At).Abs() < m.DeliveryTimeout()
		}
		if slices.ContainsFunc(m.History.Events(), isFresh) {
			return nil, errTurnedDown
		}
		if !m.hasRested(rest) || !m.transfer.wouldStay(id) || m.transfer.successor([]string{id}) == "" {
			return nil, errTurnedDown
		}
		return nil, m.transfer.transferTo(id, appealed)
	}
}
