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
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/standing"
	"holdfast/fsm/wire"
)

// elector starts an election when a majority has lost its leader.
type elector struct {
	*Deps

	silence    silenceDetector
	campaigned atomic.Uint64 // the last term in which campaign started an election
}

// lateLogsTimeout bounds the wait for further logs after those of a majority have come.
const lateLogsTimeout = 30 * time.Millisecond

// logQuery is an RPC about the logs of the other voters. A node that answers with an error does
// not count.
type logQuery struct {
	kind    byte
	payload []byte
	timeout time.Duration
}

// replaceLeader has the voter with the best log stand for election in place of the leader.
func (el *elector) replaceLeader(leader string, term uint64, mine standing.LogState, question logQuery) error {
	best, err := el.bestLog(leader, term, mine, question)
	if err != nil {
		return err
	}
	if best != nil {
		// That node may not have noticed that the leader is gone. If it says that it stands for
		// election, nothing is left to do here. Two candidates would split the votes, and raft
		// would wait an election timeout before the next try.
		answer, err := best.Call(rpc.Campaign, consensus.Leadership{Leader: leader, Term: term}.Encode(), el.ElectionTimeout/2)
		if d := (wire.Decoder{Buf: answer}); err == nil && d.Bool() {
			return nil
		}
	}
	el.campaign(leader, term)
	return nil
}

// bestLog returns the link to the voter whose log should win the election, or nil if that is this
// node's own log, mine. The nodes' ids decide between equal logs, so that all voters choose the
// same one. Nobody wins without a majority, so bestLog waits for the logs of one. It returns an
// error if they do not come, or if another node already leads or stands for election in a later
// term.
func (el *elector) bestLog(gone string, term uint64, mine standing.LogState, question logQuery) (*bus.Link, error) {
	others, need := el.Group.OtherVoters()
	ctx, cancel := context.WithTimeout(el.Ctx, question.timeout)
	defer cancel()
	links := slices.DeleteFunc(el.Peers.Links(others), func(l *bus.Link) bool { return l.Peer.NodeID == gone })
	var best *bus.Link
	bestState, bestID := mine, el.NodeID
	got := 0
	for l, answer := range bus.CallAll(ctx, links, question.kind, question.payload) {
		state, err := standing.Decode(answer)
		if err != nil {
			continue
		}
		id := l.Peer.NodeID
		// Do not trust the leader's name that raft reports: a heartbeat that crosses a vote can
		// leave the old leader's name in the new term.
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

// campaign starts an election at once, by sending raft's TimeoutNow to this node itself. Raft obeys
// that in any state: a leader would depose itself, and a non-voter would raise everybody's term. So
// campaign first checks whether an election makes sense. It returns true if this node stands for
// election, or if no election is needed any more.
func (el *elector) campaign(dead string, term uint64) bool {
	r := el.Group.Raft()
	if r == nil {
		return false
	}
	if r.CurrentTerm() > term {
		return true
	}
	if r.CurrentTerm() < term || !el.Group.IsVoter() || el.Standings.Unfit() != nil {
		return false
	}
	_, leader := r.LeaderWithID()
	knowsAnother := leader != "" && string(leader) != dead
	if r.State() == raft.Leader || knowsAnother {
		return true
	}
	if el.campaigned.Swap(term) == term {
		return true // only once a term
	}
	if r.State() == raft.Follower {
		el.Log.Debug("standing for election", "term", term+1)
		if err := el.Transport.ForceElection(); err != nil {
			el.Log.Warn("standing for election", "error", err)
		}
		go el.passOn(r, consensus.Leadership{Leader: dead, Term: term + 1})
	}
	return true
}

// passOn has another voter stand if this candidate's log turns out to be behind. A leader that limps can deliver an entry after the
// logs were compared. Raft would then wait an election timeout, and might elect that leader again.
func (el *elector) passOn(r consensus.Raft, failed consensus.Leadership) {
	ctx, cancel := context.WithTimeout(el.Ctx, el.ElectionTimeout/2)
	defer cancel()
	others, _ := el.Group.OtherVoters()
	others = slices.DeleteFunc(others, func(id string) bool { return id == failed.Leader })
	for el.Leader.WaitChange(ctx, nil, lateLogsTimeout) == nil && r.State() == raft.Candidate && r.CurrentTerm() <= failed.Term {
		mine, _ := el.Standings.Own()
		for l, answer := range bus.CallAll(ctx, el.Peers.Links(others), rpc.LogState, nil) {
			state, err := standing.Decode(answer)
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

func (el *elector) handleResign(fields *wire.Decoder) bus.RespondFunc {
	leader, term := fields.String(), fields.Uint()
	return func() ([]byte, error) {
		mine, err := el.Standings.Own()
		if err != nil || mine.Term != term || mine.Campaigning || mine.Unfit || !el.Group.IsVoter() {
			return nil, err
		}
		return nil, el.replaceLeader(leader, term, mine, logQuery{rpc.LogState, nil, el.ElectionTimeout})
	}
}
