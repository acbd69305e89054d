package pace

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Detector decides at the leader which nodes and links are degraded. It evaluates one Table per round, and keeps a
// Record for each node or link that was recently slow. The package comment has the rules. It is not safe for concurrent
// use.
type Judge struct {
	cases   map[Subject]Case // recently slow nodes and links; an entry is deleted when its Record is clean
	excused time.Time        // until this time, the leader's load exempts the leader and its links from counting as slow
}

// Suspect is a node or link that was recently slow: its Record of rounds, and the Slowdown measured in its last slow
// round.
type Case struct {
	Record
	Limp
	twice  bool // slow in the latest round, and in at least one of the five rounds before
	absent int  // consecutive rounds whose Table had no row for the subject's Node
}

// NewDetector returns a Detector that continues with the suspects of the previous leader, so that an election resets no
// verdict.
func NewJudge(known []Case) *Judge {
	j := &Judge{cases: map[Subject]Case{}}
	for _, c := range known {
		j.cases[c.Subject] = c
	}
	return j
}

// maxAbsentRounds is the number of rounds for which a degraded node keeps its verdict while it sends no reports, since
// it may be too degraded to report.
const longestAbsence = 20

// maxExemption caps the time for which load exempts the leader, so that one huge entry cannot hide a real degradation
// for long.
const longestExcuse = 10 * time.Second

// Load is the leader's work since the last round. The leader is always the busiest node, and its probes queue behind
// that work. A successor would get the same load, so a loaded leader does not count as slow. The exemption covers
// neither a slow disk nor a latency that reaches StallThreshold.
type Load struct {
	Leader string
	// Proposed is the number of bytes that the leader has proposed. It counts as load if it approaches what the best
	// link could carry in a round, going by that link's probes.
	Proposed int64
	// Processors is the fraction of its CPUs, from 0 to 1, that the leader's process has used. A throttled or blocked
	// process uses little, and so gets no exemption.
	Processors float64
}

const busyProcessors = 0.25

// extendExemption prolongs the leader's exemption by as much as its load explains. The proposed bytes are worth
// slowFactor times their transfer time on the best link, busy CPUs are worth two rounds, and the round that has just
// passed is subtracted.
func (j *Judge) weigh(t Table, load Load, now time.Time) {
	worth := time.Duration(slowTimes * float64(t.bestLink()) * float64(load.Proposed) / MaxBallast)
	if load.Processors >= busyProcessors {
		worth = max(worth, 2*Round)
	}
	if until := now.Add(min(worth, longestExcuse) - Round); until.After(j.excused) {
		j.excused = until
	}
}

// Add evaluates the measurements of one round, and updates the Record of every node and link that is slow or was
// recently.
func (j *Judge) Add(t Table, load Load, now time.Time) {
	j.weigh(t, load, now)
	slow := t.Slow()
	maps.DeleteFunc(slow, func(_ Subject, limp Limp) bool {
		ofLeader := limp.Node == load.Leader || limp.Peer == load.Leader
		isKnown := j.cases[limp.Subject].Limps
		return now.Before(j.excused) && ofLeader && !isKnown && !limp.Disk && limp.Takes < Standstill
	})
	for subject, limp := range slow {
		c := j.cases[subject]
		c.Limp = limp
		j.cases[subject] = c
	}
	for subject, c := range j.cases {
		_, isSlow := slow[subject]
		c.twice = isSlow && !c.IsClean()
		c.absent++
		if _, reports := t.Rows[c.Node]; reports {
			c.absent = 0
		}
		if c.absent == 0 || c.absent > longestAbsence || !c.Limps {
			c.Add(isSlow)
		}
		j.cases[subject] = c
		if c.IsClean() {
			delete(j.cases, subject)
		}
	}
}

// IsCalm reports whether no node or link has been slow recently.
func (j *Judge) IsCalm() bool { return len(j.cases) == 0 }

// IsSettled reports whether every suspect is already degraded and was slow again in the last round. No verdict is about
// to change then, so further probes are not urgent.
func (j *Judge) IsSettled() bool {
	for _, c := range j.cases {
		if !c.Limps || !c.wasSlow() {
			return false
		}
	}
	return true
}

// Of returns a node's latest Slowdown, and two reasons to replace the node as leader. Both require that the node was
// slow in the last round and shortly before. stalled means that its latency satisfies Stalled with the given threshold,
// and slow that its Record is degraded.
func (j *Judge) Of(id string, standstill time.Duration) (limp Limp, stalled, slow bool) {
	c := j.cases[Subject{Node: id}]
	return c.Limp, c.twice && Stalled(c.Takes, c.Could, standstill), c.twice && c.Limps
}

// Suspects returns every node and link that was recently slow, the nodes first.
func (j *Judge) Cases() []Case {
	return slices.SortedFunc(maps.Values(j.cases), func(a, b Case) int { return cmp.Or(cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.Node, b.Node)) })
}

// Verdict returns the degraded nodes and links among suspects, which must be in the order of Detector.Suspects. It
// omits the links of a degraded node, because the node explains them.
func Verdict(cases []Case) (limps []Limp) {
	nodes := map[string]bool{}
	for _, c := range cases {
		if c.Limps && !nodes[c.Node] && !nodes[c.Peer] {
			limps = append(limps, c.Limp)
			nodes[c.Node] = c.Peer == ""
		}
	}
	return limps
}
