package leadership

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// elector replaces a lost leader sooner than Raft's timers would. Those need two consecutive election timeouts, because
// followers that still wait for the leader refuse their vote to the first candidate, and a split vote costs another
// timeout.
//
// Two detectors trigger the elector:
//
//   - Crash. When the link to the leader breaks, the follower redials. A refused connection, or a new process at the
//     address, proves the leader dead (replaceCrashedLeader).
//   - Silence. A follower that has not heard the leader for between three quarters of an election timeout and a whole
//     one asks the other voters whether they hear it (silenceDetector).
//
// A degraded leader can also ask to be replaced (handleResign), and a cluster that starts without a leader elects one
// early (electAtStart). In every case the follower collects the log states of the other voters, picks the best log
// among those fit to lead, and has that voter campaign immediately, by giving its Raft a TimeoutNow. Such a candidate
// skips the pre-vote, and gets votes even from followers that still wait for the leader. The election itself is
// ordinary Raft, so safety does not depend on the elector, and Raft's timers remain the fallback. The rules below are
// about availability:
//
//  1. The followers that confirm the loss must be a majority of all voters. After a crash or silence, a voter answers
//     only on its own evidence. Otherwise one bad link or firewall rule would depose a healthy leader.
//  2. All voters rank the logs alike, with node ids breaking ties, and the elector starts at most one campaign per term
//     at a node. Otherwise several candidates would split the vote.
//  3. After a crash, a voter reports its log only when Raft has read all that the dead leader sent (finalLog).
//     Otherwise a late entry could make a voter refuse the chosen candidate. A leader that is still alive can deliver
//     such an entry anyway, and passCandidacy then has the better log campaign.
//  4. A voter campaigns only if it is fit to lead and still a follower in the lost leader's term (see campaign). Raft
//     obeys TimeoutNow in any state, so a new leader would depose itself, and a non-voter would raise everybody's term.
//     If only an unfit voter's log can win, Raft's timers have to elect that voter, which then hands over. A voter whose
//     disk is failing, stalled or gone requests no pre-votes, so there is then no leader until its disk recovers or
//     another voter returns.
//
// TestSilenceNeedsMajority, TestWhoMayStand and, in package cluster, TestLastEntryOfCrashedLeader guard these rules.
// See docs/internals/replication.md#elections.
type elector struct {
	*Deps

	silence    silenceDetector
	campaigned atomic.Uint64 // last term whose leader this node has tried to replace by campaigning; prevents a second attempt
}

// lateLogsTimeout bounds the wait for further voters' log states once those of a majority have arrived.
const lateLogsTimeout = 30 * time.Millisecond

// logQuery is an RPC that asks the other voters for their log states before an election. A voter that answers with an
// error does not count towards the majority.
type logQuery struct {
	kind    byte
	payload []byte
	timeout time.Duration
}

// replaceLeader makes the voter with the best log start an election, to replace the leader of the given term. mine is
// this node's log state, and question collects those of the other voters. It returns an error if no majority answers,
// or if an election is already in progress.
func (el *elector) replaceLeader(leader string, term uint64, mine peerstatus.LogState, question logQuery) error {
	best, err := el.bestLog(leader, term, mine, question)
	if err != nil {
		return err
	}
	if best != nil {
		// The voter with the best log may not have noticed that the leader is gone, so ask it to campaign. If it
		// agrees, this node must not campaign too: two candidates would split the vote, and Raft would wait an election
		// timeout before the next attempt.
		answer, err := best.Call(rpc.Campaign, consensus.Leadership{Leader: leader, Term: term}.Encode(), el.ElectionTimeout/2)
		if d := (wire.Decoder{Buf: answer}); err == nil && d.Bool() {
			return nil
		}
	}
	el.campaign(leader, term)
	return nil
}

// bestLog returns the link to the voter whose log should win the election, or nil if that is this node's own log, mine.
// gone is the lost leader, which is not asked. Node ids break ties, so that all voters choose the same candidate.
// Nobody wins without a majority, so bestLog waits for a majority's log states. It returns an error if they do not
// arrive, or if another voter is already a candidate, the leader, or in a later term.
func (el *elector) bestLog(gone string, term uint64, mine peerstatus.LogState, question logQuery) (*bus.Link, error) {
	others, need := el.Group.OtherVoters()
	ctx, cancel := context.WithTimeout(el.Ctx, question.timeout)
	defer cancel()
	links := slices.DeleteFunc(el.Peers.Links(others), func(l *bus.Link) bool { return l.Peer.NodeID == gone })
	var best *bus.Link
	bestState, bestID := mine, el.NodeID
	got := 0
	for l, answer := range bus.CallAll(ctx, links, question.kind, question.payload) {
		state, err := peerstatus.Decode(answer)
		if err != nil {
			continue
		}
		id := l.Peer.NodeID
		// Tell from the voter's term and role whether another election has begun, and not from the leader's name that
		// Raft reports: a heartbeat that Raft handles concurrently with a vote can leave the old leader's name in the
		// new term.
		if state.Term > term || state.Campaigning {
			return nil, fmt.Errorf("%s is leader or candidate in term %d", id, state.Term)
		}
		if state.BetterThan(bestState, id < bestID) {
			best, bestState, bestID = l, state, id
		}
		got++
		if got == need {
			late := time.AfterFunc(lateLogsTimeout, cancel)
			defer late.Stop()
		}
	}
	if got < need {
		return nil, fmt.Errorf("%d of %d other voters have reported their logs, %d are needed", got, len(others), need)
	}
	return best, nil
}

// campaign starts an election at once to replace dead, the leader of the given term, by sending Raft's TimeoutNow to
// this node itself. Raft obeys TimeoutNow in any state: a leader would depose itself, and a non-voter would raise
// everybody's term. campaign therefore first checks that an election makes sense. It returns true if this node
// campaigns, or if no election is needed any more.
func (el *elector) campaign(dead string, term uint64) bool {
	r := el.Group.Raft()
	if r == nil {
		return false
	}
	if r.CurrentTerm() > term {
		return true
	}
	if r.CurrentTerm() < term || !el.Group.IsVoter() || el.PeerStatus.Unfit() != nil {
		return false
	}
	_, leader := r.LeaderWithID()
	knowsAnother := leader != "" && string(leader) != dead
	if r.State() == raft.Leader || knowsAnother {
		return true
	}
	if el.campaigned.Swap(term) == term {
		return true // this node has already campaigned to replace this term's leader
	}
	if r.State() == raft.Follower {
		el.Log.Debug("standing for election", "term", term+1)
		if err := el.Transport.ForceElection(); err != nil {
			el.Log.Warn("standing for election", "error", err)
		}
		go el.passCandidacy(r, consensus.Leadership{Leader: dead, Term: term + 1})
	}
	return true
}

// passCandidacy asks another voter to campaign if this candidate's log turns out to be behind that voter's, as happens
// when a degraded leader delivers an entry after the logs were compared. Without it, Raft would wait an election
// timeout, and might elect the degraded leader again. failed names the leader being replaced, and the term of this
// node's candidacy.
func (el *elector) passCandidacy(r consensus.Raft, failed consensus.Leadership) {
	ctx, cancel := context.WithTimeout(el.Ctx, el.ElectionTimeout/2)
	defer cancel()
	others, _ := el.Group.OtherVoters()
	others = slices.DeleteFunc(others, func(id string) bool { return id == failed.Leader })
	for el.Leader.WaitChange(ctx, nil, lateLogsTimeout) == nil && r.State() == raft.Candidate && r.CurrentTerm() <= failed.Term {
		mine, _ := el.PeerStatus.Own()
		for l, answer := range bus.CallAll(ctx, el.Peers.Links(others), rpc.LogState, nil) {
			state, err := peerstatus.Decode(answer)
			if err == nil && state.Term == failed.Term && !state.Unfit && mine.Before(state) && r.State() == raft.Candidate {
				l.Send(rpc.Campaign, failed.Encode(), func([]byte, error) {})
				return
			}
		}
	}
}

func (el *elector) handleCampaign(fields *wire.Decoder) bus.RespondFunc {
	dead, term := fields.String(), fields.Uint()
	return func() ([]byte, error) {
		var e wire.Encoder
		e.Bool(el.campaign(dead, term))
		return e.Buf, nil
	}
}

// handleResign answers a leader that asks to be replaced (see monitor.resign). If this node is a voter in the leader's
// term and fit to lead, it compares the voters' logs, and makes the voter with the best log campaign.
func (el *elector) handleResign(fields *wire.Decoder) bus.RespondFunc {
	leader, term := fields.String(), fields.Uint()
	return func() ([]byte, error) {
		mine, err := el.PeerStatus.Own()
		if err != nil || mine.Term != term || mine.Campaigning || mine.Unfit || !el.Group.IsVoter() {
			return nil, err
		}
		return nil, el.replaceLeader(leader, term, mine, logQuery{rpc.LogState, nil, el.ElectionTimeout})
	}
}
