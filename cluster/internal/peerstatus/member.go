package peerstatus

import (
	"sync"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/replica"
	"holdfast/fsm/wire"
)

// Member is this node's evidence that another member's process does its work. An open connection is no evidence: a hung
// process keeps it, and a process whose disk has stalled even answers heartbeats. A member therefore counts as working
// only while it answers rpc.LogState, and its log contains what was committed a moment earlier (a Milestone).
//
// The answers come from the poll that askPositions runs every second anyway, so an idle cluster pays nothing extra. But
// an idle cluster also has no new entries that would expose a stalled disk, so healthcheck.Checker.Health commits one.
type Member struct {
	mu       sync.Mutex
	answered time.Time // when the member last answered; before its first answer, when the link was opened
	answer   statusAnswer
	lag      uint64    // number of committed entries that the member had not applied at its last answer
	pending  Milestone // oldest milestone that the member has not been seen to reach; zero if there is none
	reached  time.Time // time of the latest milestone that the member has reached
}

// Of returns the peer status of the process at the other end of a link. The process's hello counts as its first answer.
func Of(l *bus.Link) *Member {
	return bus.Slot(&l.Slots, func(s *Member) { s.answered = l.Opened })
}

const (
	answerTTL = 3 * Interval // how long an answer shows that a member is alive; one late answer changes nothing
	// milestoneTTL is how long a reached milestone shows that a member stores entries. Under load, a member shows that
	// it has reached a milestone only in the following answer.
	milestoneTTL = 5 * Interval
)

// Milestone is a log index that was known to be committed at a certain time. A working member reaches it soon
// afterwards.
type Milestone struct {
	at          time.Time
	term, index uint64
}

// ReachedBy reports whether a node with the log state s has stored or applied the milestone's entry. The length of the
// log proves that only if the log ends in the milestone's term or a later one, because an earlier leader may have
// written other entries at those indexes (Raft's log matching property).
func (m Milestone) ReachedBy(s LogState) bool {
	stored := s.LastTerm >= m.term && s.LastIndex >= m.index
	return stored || s.Applied >= m.index
}

// statusAnswer is the full answer to rpc.LogState: a node's LogState, which members it cannot hear, and its memory.
type statusAnswer struct {
	LogState
	unheard []string    // ids of the members that do not answer the node; earlier releases neither send nor read the list
	memory  *bus.Memory // nil from a release before cluster version 9
}

func decodeStatusAnswer(b []byte) (statusAnswer, error) {
	d := wire.Decoder{Buf: b}
	a := statusAnswer{LogState: readLogState(&d)}
	if d.Left() > 0 {
		for range d.Count() {
			a.unheard = append(a.unheard, d.String())
		}
	}
	if d.Left() > 0 {
		a.memory = new(bus.DecodeMemory(&d))
	}
	return a, d.Err
}

// Saw records the member's answer to rpc.LogState, and reports whether the answer shows that the member has reached the
// given milestone, which is the most recent one.
func (s *Member) Saw(answer []byte, latest Milestone) bool {
	a, err := decodeStatusAnswer(answer)
	if err != nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answered, s.answer = time.Now(), a
	s.lag = latest.index - min(a.Applied, latest.index)
	switch {
	case latest.ReachedBy(a.LogState):
		s.reached, s.pending = latest.at, Milestone{}
		return true
	case s.pending.at.IsZero():
		s.pending = latest
	case s.pending.ReachedBy(a.LogState):
		s.reached, s.pending = s.pending.at, latest
	}
	return false
}

// Missed records that the member did not reach a milestone in the time allowed. Its answers and progress from before
// the milestone then stop counting as evidence that it works.
func (s *Member) Missed(m Milestone) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.answered.Before(m.at) {
		s.answered = time.Time{}
	}
	if s.reached.Before(m.at) {
		s.reached, s.pending = time.Time{}, m
	}
}

func (s *Member) answers(env *base.Env) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.answered) < env.Scaled(answerTTL)
}

// Overdue reports whether the member has stopped answering or storing entries. A newly connected member that has yet to
// show any progress is not overdue.
func (s *Member) Overdue(env *base.Env) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	pendingLong := !s.pending.at.IsZero() && time.Since(s.pending.at) > env.Scaled(Interval)
	silent := time.Since(s.answered) >= env.Scaled(answerTTL)
	stuck := pendingLong && time.Since(s.reached) >= env.Scaled(milestoneTTL)
	return silent || stuck
}

// Applied returns the index that the member had applied at its last answer.
func (s *Member) Applied() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answer.Applied
}

// Impaired reports whether, at its last answer, the member was unfit to lead or had more than replica.BehindEntries
// committed entries left to apply.
func (s *Member) Impaired() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answer.Unfit || s.lag > replica.BehindEntries
}

// Describe fills in the fields of m that follow from the member's answers: whether it answers, stores entries, is unfit
// or lags, and whom it cannot hear.
func (s *Member) Describe(env *base.Env, m *health.Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m.Linked, m.Answers = true, time.Since(s.answered) < env.Scaled(answerTTL)
	m.Stores = time.Since(s.reached) < env.Scaled(milestoneTTL)
	m.Unfit, m.Unheard, m.Lag = s.answer.Unfit, s.answer.unheard, s.lag
}
