package leadership

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/cluster/tick"
	"holdfast/cluster/timeline"
	"holdfast/fsm/wire"
	"holdfast/internal/ctxtime"
)

// silenceDetector notices that this node has stopped hearing its leader, because the leader is paused or cut off, or
// its machine is gone. Raft's own timers need two timeouts to replace such a leader, because followers that still wait
// for it refuse their vote to the first candidate. Here the followers ask each other instead: when a majority of the
// voters has heard nothing for too long, the voter with the best log campaigns at once (see elector). Each node adapts
// its threshold to the gaps that it observes, because the usual delays depend on the network and on the machine's load.
//
// If only one follower does not hear the leader, the other voters do not confirm the silence, so one unreliable link
// deposes nobody.
type silenceDetector struct {
	timeout time.Duration // the election timeout

	mu      sync.Mutex
	leader  string
	contact time.Time // when this node last heard the leader
	checked time.Time // when update was last called
	// skipped is how much the sleep since the last update has exceeded the shortest check period: see the method wait.
	skipped    time.Duration
	gap        time.Duration // time since the last contact with the leader, counting only time in which this process ran
	longestGap time.Duration // longest recent gap between two contacts with the leader; it decays over time
	roundTrip  time.Duration // round-trip time of an RPC to the leader
}

const (
	silenceChecks = 20   // checks per election timeout while a heartbeat is overdue
	calmChecks    = 5    // checks per election timeout while heartbeats arrive on time
	gapDecay      = 1024 // number of checks, at the rate of silenceChecks, in which longestGap decays to about a third
)

// limit returns how long the leader may be silent: twice the longest recent gap, but at least three quarters of the
// election timeout plus a round trip, and at most the election timeout. Raft sends a heartbeat up to a fifth of the
// election timeout after the answer to the previous one. The lower bound is that high because at half the election
// timeout, followers on a busy machine wrongly agree on a silence about once in twenty minutes.
func (s *silenceDetector) limit() time.Duration {
	return min(max(2*s.longestGap, 3*s.timeout/4+s.roundTrip), s.timeout)
}

// update records when the leader was last heard, and reports whether it has been silent for too long. leader is "" if
// this node leads or knows no leader. Time in which this process did not run hardly counts, because the leader's
// messages may be waiting to be read.
func (s *silenceDetector) update(leader string, contact, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	awake := min(now.Sub(s.checked), 2*s.timeout/silenceChecks+s.skipped)
	s.longestGap -= s.longestGap / gapDecay * (1 + s.skipped*silenceChecks/s.timeout)
	s.checked, s.skipped = now, 0
	switch {
	case leader == "" || leader != s.leader: // there is no leader to watch, or a new one: start measuring afresh
		s.leader, s.contact, s.gap = leader, contact, 0
	case contact.After(s.contact):
		s.longestGap = max(s.longestGap, s.gap)
		s.contact, s.gap = contact, min(now.Sub(contact), awake)
	default:
		s.gap += awake
	}
	return leader != "" && s.gap >= s.limit()
}

// wait returns the time until the next check of the leader's silence. While no heartbeat is overdue it returns a longer
// period (see calmChecks), which is safe because the silence limit is then more than two such periods away.
func (s *silenceDetector) wait() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	short, long := s.timeout/silenceChecks, s.timeout/calmChecks
	if s.gap > long {
		return short
	}
	s.skipped = long - short
	return long
}

// isSilent reports whether the last update found the given leader silent for too long, and contact, Raft's time of the
// last contact, shows no message since.
func (s *silenceDetector) isSilent(leader string, contact time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return leader == s.leader && !contact.After(s.contact) && s.gap >= s.limit()
}

// setRoundTrip records how long an RPC to the leader and its answer take.
func (s *silenceDetector) setRoundTrip(trip time.Duration) {
	s.mu.Lock()
	s.roundTrip = trip
	s.mu.Unlock()
}

// watchSilence checks periodically whether the leader has fallen silent, and if so tries to replace it. It runs until
// the node closes.
func (el *elector) watchSilence(r consensus.Raft) {
	for {
		leader, changed := el.Leader.Current()
		el.silence.setRoundTrip(el.Clocks.RoundTrip(leader))
		if r.State() == raft.Leader {
			leader = ""
		}
		now := time.Now()
		silent := el.silence.update(leader, r.LastContact(), now)
		if silent {
			switch r.State() {
			case raft.Follower:
				el.Timeline.Suspect(timeline.Loss{Leader: leader, Cause: status.Silence, Since: r.LastContact()}, now)
				el.replaceSilentLeader(r, leader)
			case raft.Candidate:
				el.forgetLeader(leader)
			}
		}
		select {
		case <-tick.Next(el.silence.wait()):
		case <-changed:
		case <-el.Ctx.Done():
			return
		}
	}
}

// replaceSilentLeader has another node elected if the other voters do not hear the leader either.
func (el *elector) replaceSilentLeader(r consensus.Raft, leader string) {
	term := r.CurrentTerm()
	mine, err := el.silentLog(leader, term)
	if err != nil || el.campaigned.Load() == term || !el.Group.IsVoter() {
		return
	}
	question := logQuery{rpc.Silent, consensus.Leadership{Leader: leader, Term: term}.Encode(), el.ElectionTimeout / 4}
	if err := el.replaceLeader(leader, term, mine, question); err != nil {
		el.Log.Debug("silent leader not replaced", "leader", leader, "term", term, "reason", err)
		return
	}
	el.Log.Debug("leader is silent", "leader", leader, "term", term)
}

// electAtStart holds an election as soon as a majority of the voters has started and heard no leader, so that a cluster
// that was stopped as a whole need not wait for Raft's first timeout. Such a majority cannot depose a leader that is
// able to commit.
func (el *elector) electAtStart(r consensus.Raft) {
	for r.State() == raft.Follower && r.LastContact().IsZero() && r.ReloadableConfig().HeartbeatTimeout != consensus.Never && el.Group.IsVoter() {
		term := r.CurrentTerm()
		if mine, err := el.silentLog("", term); err == nil {
			question := logQuery{rpc.Silent, consensus.Leadership{Leader: "", Term: term}.Encode(), el.ElectionTimeout / 4}
			if el.replaceLeader("", term, mine, question) == nil {
				return
			}
		}
		if !ctxtime.Sleep(el.Ctx, el.ElectionTimeout/silenceChecks) {
			return
		}
	}
}

// forgetLeader makes Raft forget a silent leader while this node is a candidate. After a forced election, Raft can
// remember a leader of its own term while it campaigns. If that leader dies, Raft would refuse its vote to all other
// candidates forever. Only TimeoutNow makes it forget.
func (el *elector) forgetLeader(leader string) {
	el.Log.Debug("leader is silent; forcing an election timeout", "leader", leader)
	if err := el.Transport.ForceElection(); err != nil {
		el.Log.Warn("forcing an election timeout failed", "error", err)
	}
}

func (el *elector) handleSilent(fields *wire.Decoder) bus.RespondFunc {
	leader, term := fields.String(), fields.Uint()
	return peerstatus.Response(func() (peerstatus.LogState, error) { return el.silentLog(leader, term) })
}

var errNotSilent = errors.New("the leader of the term is not silent")

// silentLog returns the state of this node's log if this node does not hear the given leader either, and otherwise
// errNotSilent. The leader "" counts as silent if this node has heard no leader since it started. A node that is
// campaigning, leading or in a later term always returns its state.
func (el *elector) silentLog(leader string, term uint64) (peerstatus.LogState, error) {
	state, err := el.PeerStatus.Own()
	if err != nil || state.Term > term || state.Campaigning {
		return state, err // a later term or a running campaign tells the asking node that no further election is needed
	}
	contact := el.Group.Raft().LastContact()
	heardNone := leader == "" && contact.IsZero()
	if !heardNone && !el.silence.isSilent(leader, contact) {
		return state, errNotSilent
	}
	return state, nil
}
