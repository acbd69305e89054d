package leadership

import (
	"maps"
	"slices"
	"time"

	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/probe"
)

// rounds is a leader's probing state for one term. It decides when the voters run probes and with how much padding, and
// passes their reports to the degradation detector. Probes cost traffic, so they are rare until something looks
// suspicious.
type rounds struct {
	term          uint64
	latest        map[string]datedReport // most recent report of each voter, by node id
	detector      *degradation.Detector
	triedTransfer bool // handOverIfDegraded has tried a leadership transfer in this term, so it resigns next time

	probed    time.Time // when probes were last requested
	padding   int       // bytes of padding in the last requested probes
	longest   int       // size in bytes of the longest message that any voter has sent since the last probes
	wrote     int       // number of rounds since the last probes in which the log has grown
	lastIndex uint64    // the leader's last log index at the previous round
	linkLate  bool      // the reply to a periodic clock request is overdue between two voters that have both reported
	allProbe  bool      // every reporting voter runs a release that supports probes
}

type datedReport struct {
	probe.Report
	at time.Time
}

const (
	reportTTL         = 4 * time.Second // how long a voter's report stays in use; over a lossy link, many reports arrive after their round
	busyProbeInterval = 2 * time.Second // time between probes while the log grows and nothing is suspicious
	idleProbeInterval = 4 * time.Second
)

func newRounds(term uint64, known []degradation.Suspect) *rounds {
	return &rounds{term: term, latest: map[string]datedReport{}, detector: degradation.NewDetector(known)}
}

// next returns the plan for the coming round, given the leader's last and committed log indexes. It requests probes in
// every round while something is suspicious: an entry has stayed uncommitted for a round, a link is late, or the
// detector may be about to change its verdict on which nodes or links are degraded.
func (s *rounds) next(lastIndex, commitIndex uint64) probe.Plan {
	suspicious := commitIndex < s.lastIndex || s.linkLate || !s.detector.IsSettled()
	if lastIndex > s.lastIndex {
		s.wrote++
	}
	s.lastIndex = lastIndex
	plan := probe.Plan{Term: s.term, Padding: s.padding, Suspects: s.detector.Suspects()}
	switch since := time.Since(s.probed); {
	case !s.allProbe:
		return plan
	case suspicious, s.wrote > 1 && since >= busyProbeInterval, !s.detector.IsCalm() && since >= idleProbeInterval:
		plan.Exchanges = degradation.Exchanges
	case since >= idleProbeInterval:
		plan.Exchanges = 1
	default:
		return plan
	}
	if !suspicious && s.detector.IsCalm() {
		// Shrink the probes' padding only if nothing is suspicious, because a link may be losing just the large
		// packets.
		s.padding = 0
	}
	s.padding = min(max(s.padding, s.longest), degradation.MaxPadding)
	s.probed, s.longest, s.wrote = time.Now(), 0, 0
	plan.Padding = s.padding
	return plan
}

// add passes the voters' reports of a round to the degradation detector, and returns the table of latencies that add
// has built from each voter's latest report. While any voter runs a release without probes, only the disks are
// compared, and only by Report.TypicalWrite, which such a release reports too.
func (s *rounds) add(reports map[string]probe.Report, need int, load degradation.Load) degradation.Table {
	s.linkLate, s.allProbe = false, true
	for id, report := range reports {
		s.latest[id] = datedReport{report, time.Now()}
		s.longest = max(s.longest, report.Longest)
		s.linkLate = s.linkLate || slices.ContainsFunc(report.Late, func(id string) bool { return reports[id].Links != nil })
	}
	maps.DeleteFunc(s.latest, func(_ string, report datedReport) bool { return time.Since(report.at) > reportTTL })
	for _, report := range s.latest {
		s.allProbe = s.allProbe && report.Links != nil
	}
	table := degradation.Table{Rows: map[string]degradation.Row{}, Need: need}
	for id, report := range s.latest {
		switch {
		case report.Full: // a voter with a full disk acknowledges nothing, so the detector does not compare it with the others
		case s.allProbe:
			table.Rows[id] = report.Row
		case report.TypicalWrite > 0:
			table.Rows[id] = degradation.Row{Disk: report.TypicalWrite}
		}
	}
	s.detector.Add(table, load, time.Now())
	return table
}
