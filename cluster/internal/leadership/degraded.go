package leadership

import (
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/probe"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// The reasons for which a degraded or unreachable leader hands over, as the timeline of events shows them.
const (
	diskStalled  = "disk stalled"
	linksStalled = "links stalled"
	diskSlow     = "disk slow"
	nodeSlow     = "links or processor slow"
	appealed     = "out of an agent's reach"
)

// handOverIfDegraded has another node lead if a majority without this leader would commit several times as fast. A slow
// leader transfers leadership. Raft completes a transfer only if the successor receives the whole log within an
// election timeout, so a leader that is very slow or stalled, or whose transfer has already failed, resigns instead. If
// a write to its log has stalled, it asks a voter to campaign: see handOverForStalledDisk. Nothing happens during the
// backoff from earlier handovers. Package degradation describes the whole mechanism.
func (m *monitor) handOverIfDegraded(r consensus.Raft, table degradation.Table, reports map[string]probe.Report) error {
	slowdown, stalled, slow := m.rounds.detector.Of(m.NodeID, m.Scaled(degradation.StallThreshold))
	write, _ := m.Dir.Health.Stalled()
	links := linksOf(reports)
	switch {
	case write == 0 && !stalled && !slow, !m.backoffElapsed(stalledBackoff):
		return nil
	case write > 0:
		return m.handOverForStalledDisk(r, links, table.Need)
	case stalled && !slowdown.Disk:
		m.resign(links, linksStalled, max(slowdown.Latency, m.uncommittedFor(r)))
		return nil
	case !slow || !m.backoffElapsed(slowBackoff):
		return nil
	}
	why := nodeSlow
	if slowdown.Disk {
		why = diskSlow
	}
	m.LimitedLog.Warn("this leader is degraded", "reason", why, "commit", slowdown.Latency, "possible", slowdown.Baseline)
	const transferTrips = 4 // round trips of a leadership transfer, for all of which Raft allows one election timeout
	isTooSlow := m.rounds.triedTransfer || transferTrips*max(slowdown.Latency, m.uncommittedFor(r)) > m.ElectionTimeout
	if isTooSlow && m.rounds.allProbe {
		// Resigning requires that all reporting voters support probes, because voters of an earlier release do not
		// understand rpc.Resign either.
		m.resign(links, why, m.uncommittedFor(r))
		return nil
	}
	m.rounds.triedTransfer = true
	return m.transfer.transferTo(m.transfer.successor(table.Successors(m.NodeID)), why)
}

// resign asks the other voters to replace this leader as if it had died. They compare their logs among themselves, so
// it is enough that one message gets through on any link, including the given side links (second connections, for
// probes). The timeline of events records the given reason, and the time for which writes have already been stuck.
func (m *monitor) resign(sides []*bus.Link, why string, waited time.Duration) {
	m.Timeline.HandingOver(why, waited, sides...)
	for _, l := range append(m.Peers.AllLinks(), sides...) {
		l.Send(rpc.Resign, consensus.Leadership{Leader: m.NodeID, Term: m.rounds.term}.Encode(), func([]byte, error) {})
	}
}

// uncommittedFor returns the age of the oldest uncommitted entry, or 0 if there is none or it is from another term.
func (m *monitor) uncommittedFor(r consensus.Raft) time.Duration {
	var oldest raft.Log
	if m.Dir.Storage.Log.GetLog(r.CommitIndex()+1, &oldest) != nil || oldest.Term != m.rounds.term {
		return 0
	}
	return time.Since(oldest.AppendedAt)
}

// The backoff between handovers of degraded leaders. slowBackoff, or stalledBackoff for a leader that commits nothing,
// is the minimum time between the first two handovers. It doubles with each further handover, up to maxDoublings times,
// so that a cause which follows the leadership cannot keep moving it. The longest stalledBackoff stays below the
// default commit timeout.
const (
	slowBackoff       = 10 * time.Second
	stalledBackoff    = 250 * time.Millisecond
	maxDoublings      = 5
	backoffResetAfter = time.Minute // a leader that outlasts the slow backoff by this long resets the doubling
)

// backoffElapsed reports whether enough time has passed since the last handover for degradation. first is the backoff
// before any doubling.
func (m *monitor) backoffElapsed(first time.Duration) bool {
	now := time.Now()
	return !now.Before(backoffUntil(m.Timeline.Events(), first, now))
}

// backoffUntil returns the earliest time for the next handover of a degraded leader. first is the backoff before any
// doubling. It counts earlier handovers in the timeline of events, which all nodes share, because each handover is
// decided by a different leader.
func backoffUntil(events []status.Event, first time.Duration, now time.Time) time.Time {
	var last time.Time
	doublings := 0
	for _, e := range events {
		forDegradation := slices.Contains([]string{diskStalled, linksStalled, diskSlow, nodeSlow, appealed}, e.Detail)
		if !forDegradation || e.Node == e.Previous || e.At.After(now) {
			continue
		}
		if e.At.Sub(last) > slowBackoff<<doublings+backoffResetAfter {
			doublings = 0
		} else {
			doublings = min(doublings+1, maxDoublings)
		}
		last = e.At
	}
	return last.Add(first << doublings)
}

// linksOf returns the side links on which the other voters' reports arrived, omitting voters whose disks have stalled.
func linksOf(reports map[string]probe.Report) (links []*bus.Link) {
	for _, report := range reports {
		if report.Link != nil && !report.Stalled {
			links = append(links, report.Link)
		}
	}
	return links
}

var errTurnedDown = errors.New("leadership has moved too recently, or that node would lead badly")

// handleYield hands leadership to a voter that asks for it on behalf of a node which cannot use this leader: see
// probe.Runner.ProbePath. It refuses right after an election, during the backoff, and if the voter would be a bad
// leader.
func (m *monitor) handleYield(fields *wire.Decoder) bus.RespondFunc {
	id, backoff := fields.String(), slowBackoff
	if isUrgent := fields.Bool(); isUrgent {
		backoff = stalledBackoff
	}
	return func() ([]byte, error) {
		// Refuse right after an election, because the node that reports being unable to use this leader may simply not
		// have heard of the new leader yet.
		isFresh := func(e status.Event) bool {
			return e.Kind == status.Election && time.Since(e.At).Abs() < m.DeliveryTimeout()
		}
		if slices.ContainsFunc(m.Timeline.Events(), isFresh) {
			return nil, errTurnedDown
		}
		if !m.backoffElapsed(backoff) || !m.transfer.wouldStay(id) || m.transfer.successor([]string{id}) == "" {
			return nil, errTurnedDown
		}
		return nil, m.transfer.transferTo(id, appealed)
	}
}
