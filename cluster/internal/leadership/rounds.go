package leadership

import (
	"maps"
	"slices"
	"time"

	"holdfast/cluster/internal/pace"
	"holdfast/cluster/internal/trial"
)

// rounds decides in one term when the voters run trials and with how much ballast, and has their reports judged. Trials cost
// traffic, so they are rare until there is a reason for doubt.
type rounds struct {
	term          uint64
	latest        map[string]datedReport // by voter
	judge         *pace.Judge
	triedTransfer bool // by leaveIfLimping

	tried     time.Time // when the last trials were ordered
	ballast   int       // of those
	longest   int       // message of any voter since then
	wrote     int       // rounds since then in which the log has grown
	lastIndex uint64    // at the last round
	waits     bool      // a link between two voters that report is late
	allTry    bool      // no voter runs an earlier release
}

type datedReport struct {
	trial.Report
	at time.Time
}

const (
	reportLasts = 4 * time.Second // a lossy link delays many reports beyond their round
	busyTrials  = 2 * time.Second // between two trials without a doubt
	idleTrials  = 4 * time.Second
)

func newRounds(term uint64, known []pace.Case) *rounds {
	return &rounds{term: term, latest: map[string]datedReport{}, judge: pace.NewJudge(known)}
}

// next returns the order for a round.
func (s *rounds) next(lastIndex, commitIndex uint64) trial.Order {
	doubt := commitIndex < s.lastIndex || s.waits || !s.judge.IsSettled()
	if lastIndex > s.lastIndex {
		s.wrote++
	}
	s.lastIndex = lastIndex
	order := trial.Order{Term: s.term, Ballast: s.ballast, Cases: s.judge.Cases()}
	switch since := time.Since(s.tried); {
	case !s.allTry:
		return order
	case doubt, s.wrote > 1 && since >= busyTrials, !s.judge.IsCalm() && since >= idleTrials:
		order.Exchanges = pace.Exchanges
	case since >= idleTrials:
		order.Exchanges = 1
	default:
		return order
	}
	if !doubt && s.judge.IsCalm() { // otherwise the ballast stays, because it may be what a link drops
		s.ballast = 0
	}
	s.ballast = min(max(s.ballast, s.longest), pace.MaxBallast)
	s.tried, s.longest, s.wrote = time.Now(), 0, 0
	order.Ballast = s.ballast
	return order
}

// add judges the reports of a round. Beside an earlier release only the disks count, and only by the measure that it knows too.
func (s *rounds) add(reports map[string]trial.Report, need int, load pace.Load) pace.Table {
	s.waits, s.allTry = false, true
	for id, report := range reports {
		s.latest[id] = datedReport{report, time.Now()}
		s.longest = max(s.longest, report.Longest)
		s.waits = s.waits || slices.ContainsFunc(report.Late, func(id string) bool { return reports[id].Links != nil })
	}
	maps.DeleteFunc(s.latest, func(_ string, report datedReport) bool { return time.Since(report.at) > reportLasts })
	for _, report := range s.latest {
		s.allTry = s.allTry && report.Links != nil
	}
	table := pace.Table{Rows: map[string]pace.Row{}, Need: need}
	for id, report := range s.latest {
		switch {
		case report.Full: // it acknowledges nothing
		case s.allTry:
			table.Rows[id] = report.Row
		case report.TypicalWrite > 0:
			table.Rows[id] = pace.Row{Disk: report.TypicalWrite}
		}
	}
	s.judge.Add(table, load, time.Now())
	return table
}
