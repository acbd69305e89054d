package standing

import (
	"sync"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/replica"
	"holdfast/fsm/wire"
)

// Member is the work that a member's process has shown to this node. An open connection shows nothing: a process that
// hangs keeps it, and one whose disk has stalled even answers heartbeats. So a member counts only while it answers rpc.LogState,
// and its log has what was committed a moment before.
//
// The answers are those that askPositions gets every second anyway, so an idle cluster pays nothing. But it also has no
// entries that would expose a stalled disk: Health writes one.
type Member struct {
	mu       sync.Mutex
	answered time.Time // the last time; before the first, when the link was opened
	answer   workAnswer
	lag      uint64    // committed entries that it had not applied at the time
	owes     Milestone // the oldest one that it has not been seen to reach
	reached  time.Time // of the latest milestone that it has reached
}

// Of returns the standing of the process at the other end of a link. Its hello counts as its first answer.
func Of(l *bus.Link) *Member {
	return bus.Slot(&l.Slots, func(s *Member) { s.answered = l.Opened })
}

const (
	answerLasts    = 3 * Interval // so one late answer changes nothing
	milestoneLasts = 5 * Interval // under load, a member shows it in the following answer
)

// Milestone is an index that was committed at some moment.
type Milestone struct {
	at          time.Time
	term, index uint64
}

// ReachedBy reports whether a log has the entry. Its length says so only if it ends in the term of the milestone or later,
// because an earlier leader's entries may be others (Raft's log matching property).
func (m Milestone) ReachedBy(s LogState) bool {
	stored := s.LastTerm >= m.term && s.LastIndex >= m.index
	return stored || s.Applied >= m.index
}

// workAnswer is the answer to rpc.LogState.
type workAnswer struct {
	LogState
	unheard []string // the members that do not answer the node; earlier releases neither send nor read them
}

func decodeWorkAnswer(b []byte) (workAnswer, error) {
	d := wire.Decoder{Buf: b}
	a := workAnswer{LogState: readLogState(&d)}
	if d.Left() > 0 {
		for range d.Count() {
			a.unheard = append(a.unheard, d.String())
		}
	}
	return a, d.Err
}

// Saw records an answer to rpc.LogState, and reports whether the member has reached a milestone.
func (s *Member) Saw(answer []byte, latest Milestone) bool {
	a, err := decodeWorkAnswer(answer)
	if err != nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answered, s.answer = time.Now(), a
	s.lag = latest.index - min(a.Applied, latest.index)
	switch {
	case latest.ReachedBy(a.LogState):
		s.reached, s.owes = latest.at, Milestone{}
		return true
	case s.owes.at.IsZero():
		s.owes = latest
	case s.owes.ReachedBy(a.LogState):
		s.reached, s.owes = s.owes.at, latest
	}
	return false
}

// Missed records that the member has had its time for a milestone, so that its earlier work no longer counts.
func (s *Member) Missed(m Milestone) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.answered.Before(m.at) {
		s.answered = time.Time{}
	}
	if s.reached.Before(m.at) {
		s.reached, s.owes = time.Time{}, m
	}
}

func (s *Member) answers(env *base.Env) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.answered) < env.Scaled(answerLasts)
}

// Overdue reports whether the member is known not to do its work, rather than just new.
func (s *Member) Overdue(env *base.Env) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	owesLong := !s.owes.at.IsZero() && time.Since(s.owes.at) > env.Scaled(Interval)
	silent := time.Since(s.answered) >= env.Scaled(answerLasts)
	stuck := owesLong && time.Since(s.reached) >= env.Scaled(milestoneLasts)
	return silent || stuck
}

// Applied returns the index that the member had applied at its last answer.
func (s *Member) Applied() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answer.Applied
}

// Impaired reports whether the member was unfit or far behind at its last answer.
func (s *Member) Impaired() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answer.Unfit || s.lag > replica.BehindEntries
}

// Describe fills in what the member has shown.
func (s *Member) Describe(env *base.Env, m *health.Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m.Linked, m.Answers = true, time.Since(s.answered) < env.Scaled(answerLasts)
	m.Stores = time.Since(s.reached) < env.Scaled(milestoneLasts)
	m.Unfit, m.Unheard, m.Lag = s.answer.Unfit, s.answer.unheard, s.lag
}
