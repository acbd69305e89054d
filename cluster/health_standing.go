package cluster

import (
	"sync"
	"time"

	"holdfast/cluster/health"
	"holdfast/fsm/wire"
)

// standing is the work that a member's process has shown to this node. An open connection shows nothing: a process that
// hangs keeps it, and one whose disk has stalled even answers heartbeats. So a member counts only while it answers rpcLogState,
// and its log has what was committed a moment before.
//
// The answers are those that askPositions gets every second anyway, so an idle cluster pays nothing. But it also has no
// entries that would expose a stalled disk: Health writes one.
type standing struct {
	mu       sync.Mutex
	answered time.Time // the last time; before the first, when the link was opened
	answer   workAnswer
	lag      uint64    // committed entries that it had not applied at the time
	owes     milestone // the oldest one that it has not been seen to reach
	reached  time.Time // of the latest milestone that it has reached
}

const (
	answerLasts    = 3 * witnessInterval // so one late answer changes nothing
	milestoneLasts = 5 * witnessInterval // under load, a member shows it in the following answer
)

// milestone is an index that was committed at some moment.
type milestone struct {
	at          time.Time
	term, index uint64
}

// milestone returns the latest one that this node knows.
func (n *Node) milestone() milestone {
	m := milestone{at: time.Now(), index: max(n.machine.Index(), n.commitIndex(), n.answeredIndex.Load())}
	if r := n.raft(); r != nil {
		m.term = r.CurrentTerm()
	}
	return m
}

// reachedBy reports whether a log has the entry. Its length says so only if it ends in the term of the milestone or later,
// because an earlier leader's entries may be others (Raft's log matching property).
func (m milestone) reachedBy(s logState) bool {
	return s.applied >= m.index || s.lastTerm >= m.term && s.lastIndex >= m.index
}

// workAnswer is the answer to rpcLogState.
type workAnswer struct {
	logState
	unheard []string // the members that do not answer the node; earlier releases neither send nor read them
}

func (n *Node) handleLogState(*wire.Decoder) respondFunc {
	return func() ([]byte, error) {
		state, err := n.logState()
		unheard := n.unheard()
		e := wire.Encoder{Buf: state.encode()}
		e.Uint(uint64(len(unheard)))
		for _, id := range unheard {
			e.String(id)
		}
		return e.Buf, err
	}
}

func decodeWorkAnswer(b []byte) (workAnswer, error) {
	d := wire.Decoder{Buf: b}
	a := workAnswer{logState: readLogState(&d)}
	if d.Left() > 0 {
		for range d.Count() {
			a.unheard = append(a.unheard, d.String())
		}
	}
	return a, d.Err
}

// unheard returns the members that do not answer this node.
func (n *Node) unheard() (ids []string) {
	for _, server := range n.members() {
		id := string(server.ID)
		if l := n.peers.link(id); id != n.identity.NodeID && (l == nil || !l.standing.answers()) {
			ids = append(ids, id)
		}
	}
	return ids
}

// saw records an answer to rpcLogState, and reports whether the member has reached a milestone.
func (s *standing) saw(answer []byte, latest milestone) bool {
	a, err := decodeWorkAnswer(answer)
	if err != nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answered, s.answer = time.Now(), a
	s.lag = latest.index - min(a.applied, latest.index)
	switch {
	case latest.reachedBy(a.logState):
		s.reached, s.owes = latest.at, milestone{}
		return true
	case s.owes.at.IsZero():
		s.owes = latest
	case s.owes.reachedBy(a.logState):
		s.reached, s.owes = s.owes.at, latest
	}
	return false
}

// missed records that the member has had its time for a milestone, so that its earlier work no longer counts.
func (s *standing) missed(m milestone) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.answered.Before(m.at) {
		s.answered = time.Time{}
	}
	if s.reached.Before(m.at) {
		s.reached, s.owes = time.Time{}, m
	}
}

func (s *standing) answers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.answered) < answerLasts
}

// overdue reports whether the member is known not to do its work, rather than just new.
func (s *standing) overdue() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	owesLong := !s.owes.at.IsZero() && time.Since(s.owes.at) > witnessInterval
	return time.Since(s.answered) >= answerLasts || time.Since(s.reached) >= milestoneLasts && owesLong
}

// applied returns the index that the member had applied at its last answer.
func (s *standing) applied() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answer.applied
}

// describe fills in what the member has shown.
func (s *standing) describe(m *health.Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m.Linked, m.Answers = true, time.Since(s.answered) < answerLasts
	m.Stores = time.Since(s.reached) < milestoneLasts
	m.Unfit, m.Unheard, m.Lag = s.answer.unfit, s.answer.unheard, s.lag
}
