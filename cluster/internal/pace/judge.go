package pace

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Judge keeps a record of each node and link of a cluster, from one Table in each round.
type Judge struct {
	cases   map[Subject]Case // without the clean ones
	excused time.Time        // until when the load explains slowness
}

// Case is the record of a subject, with its last slow round.
type Case struct {
	Record
	Limp
	twice  bool // it is slow in this round, and that is not the first
	absent int  // rounds in a row without a row of its node
}

// NewJudge returns a judge that goes on with the cases of an earlier leader.
func NewJudge(known []Case) *Judge {
	j := &Judge{cases: map[Subject]Case{}}
	for _, c := range known {
		j.cases[c.Subject] = c
	}
	return j
}

// longestAbsence is for how many rounds the verdict on a node stands while that limps too badly to report.
const longestAbsence = 20

// longestExcuse keeps one huge entry from hiding a limp for long.
const longestExcuse = 10 * time.Second

// Load is the leader's work since the last round. A leader is always the busiest node, and its trials queue behind that work. The
// next leader would get the same, so a loaded leader is not slow. That excuses neither its disk nor a standstill.
type Load struct {
	Leader     string
	Proposed   int64   // bytes; they are a load if they come near to what the best link has carried in a trial
	Processors float64 // the part of its processors that its process has used; a throttled or waiting one uses little
}

const busyProcessors = 0.25

func (j *Judge) weigh(t Table, load Load, now time.Time) {
	worth := time.Duration(slowTimes * float64(t.bestLink()) * float64(load.Proposed) / MaxBallast)
	if load.Processors >= busyProcessors {
		worth = max(worth, 2*Round)
	}
	if until := now.Add(min(worth, longestExcuse) - Round); until.After(j.excused) {
		j.excused = until
	}
}

// Add takes a round.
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

// IsCalm reports whether nothing has been slow lately.
func (j *Judge) IsCalm() bool { return len(j.cases) == 0 }

// IsSettled reports whether the last round has agreed with every verdict, so that further trials are in no hurry.
func (j *Judge) IsSettled() bool {
	for _, c := range j.cases {
		if !c.Limps || !c.wasSlow() {
			return false
		}
	}
	return true
}

// Of returns how a node has done in the last round, and whether that is a reason to replace it as the leader.
func (j *Judge) Of(id string, standstill time.Duration) (limp Limp, stalled, slow bool) {
	c := j.cases[Subject{Node: id}]
	return c.Limp, c.twice && Stalled(c.Takes, c.Could, standstill), c.twice && c.Limps
}

// Cases returns all that has been slow lately, the nodes first.
func (j *Judge) Cases() []Case {
	return slices.SortedFunc(maps.Values(j.cases), func(a, b Case) int { return cmp.Or(cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.Node, b.Node)) })
}

// Verdict returns what limps, given the result of Cases. It leaves out the links of a node that limps.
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
