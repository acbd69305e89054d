package readindex

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm/wire"
)

// askAllAfter is how long a quorum round waits for the voters that it asked first, before it also asks the
// remaining ones.
const askAllAfter = 2 * time.Millisecond

// startQuorumRound confirms this node's leadership with a quorum, and calls done with a read point or an error. The
// result is valid only for reads that arrived before the call.
func (x *Index) startQuorumRound(done func(Point, error)) {
	r := x.Group.Raft()
	if r == nil || r.State() != raft.Leader {
		done(Point{}, base.ErrNotLeader)
		return
	}
	term := r.CurrentTerm()
	if x.Replica.AppliedTerm() != term {
		// A leader does not know the commit index until an entry of its own term has committed.
		x.Replica.AfterBarrier(r, term, func(err error) {
			if err != nil {
				done(Point{}, err)
				return
			}
			x.askQuorum(r, term, done)
		})
		return
	}
	x.askQuorum(r, term, done)
}

// askQuorum asks other voters for their term, and calls done with a read point or an error. If enough of them to form a
// majority with the leader are still in its term, no other node was elected before the call.
func (x *Index) askQuorum(r consensus.Raft, term uint64, done func(Point, error)) {
	finish := func(err error) {
		stillLeads := r.State() == raft.Leader && r.CurrentTerm() == term
		if err == nil && !stillLeads {
			err = base.ErrNotLeader
		}
		if err != nil {
			done(Point{}, err)
			return
		}
		done(Point{x.Replica.LastCommand(r), x.Clocks.Now()}, nil)
	}
	others, need := x.Group.OtherVoters()
	if need == 0 || x.UnsafeLocalReads {
		finish(nil)
		return
	}
	links := x.Peers.Links(others)
	if len(links) < need {
		finish(outbox.ErrNoLeader)
		return
	}
	// Ask only as many voters as a majority needs, and rotate among them from round to round.
	first := int(x.roundNumber.Add(1)) % len(links)
	links = slices.Concat(links[first:], links[:first])
	round := quorumRound{term: term, timeout: x.Scaled(bus.QueryTimeout), finish: finish, missing: need}
	if x.Distance.Plan().Distant {
		need = len(links) // between distant nodes, ask all voters and take the fastest responses
	}
	round.start(links, need)
}

// isQuorumWith reports whether a follower's read index request alone proves this node's leadership, so that no quorum
// round is needed. The requester sends its term after its reads have arrived. If both nodes are in that term and
// together a majority, no other node had been elected by then.
func (x *Index) isQuorumWith(r consensus.Raft, requester string, term uint64) bool {
	others, need := x.Group.OtherVoters()
	isMajority := need == 1 && slices.Contains(others, requester)
	leadsTerm := r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
	return isMajority && leadsTerm && x.Replica.AppliedTerm() == term
}

// quorumRound is one attempt to confirm leadership, by sending the Term RPC to other voters.
type quorumRound struct {
	term    uint64
	timeout time.Duration // how long to wait for a quorum before the round fails; the reads then retry
	finish  func(error)   // called once, with nil if a quorum has confirmed the term

	mu      sync.Mutex
	missing int // number of confirmations still needed for a quorum
	over    bool
	timer   *time.Timer
}

// start sends the Term RPC on links[:few] at once, and on the remaining links if the round has no result after the
// delay askAllAfter.
func (q *quorumRound) start(links []*bus.Link, few int) {
	q.mu.Lock()
	q.timer = time.AfterFunc(askAllAfter, func() {
		q.ask(links[few:])
		q.mu.Lock()
		defer q.mu.Unlock()
		if !q.over {
			q.timer = time.AfterFunc(q.timeout, func() { q.end(outbox.ErrNoLeader) })
		}
	})
	q.mu.Unlock()
	q.ask(links[:few])
}

func (q *quorumRound) ask(links []*bus.Link) {
	for _, l := range links {
		l.Send(rpc.Term, nil, q.answered)
	}
}

func (q *quorumRound) answered(answer []byte, err error) {
	fields := wire.Decoder{Buf: answer}
	term := fields.Uint()
	switch {
	case err != nil || fields.Err != nil:
		// Ignore a failed RPC: the other voters or the timeout decide the round.
	case term < q.term:
		// A lower term does not count: the voter has lost its data, or has not heard of this term yet.
	case term > q.term:
		q.end(base.ErrNotLeader)
	default:
		q.mu.Lock()
		q.missing--
		quorum := q.missing == 0
		q.mu.Unlock()
		if quorum {
			q.end(nil)
		}
	}
}

// end completes the round with err, which is nil for success. Only the first call has an effect.
func (q *quorumRound) end(err error) {
	q.mu.Lock()
	over := q.over
	q.over = true
	q.timer.Stop()
	q.mu.Unlock()
	if !over {
		q.finish(err)
	}
}
