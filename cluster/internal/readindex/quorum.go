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

// secondPeerAfter is how long a round waits for the nodes that it asked first. Then it asks the
// others too.
const secondPeerAfter = 2 * time.Millisecond

// startQuorumRound asks a quorum whether a later term has begun. The answer
// is valid only for reads that arrived before the RPC.
func (x *Index) startQuorumRound(done func(Point, error)) {
	r := x.Group.Raft()
	if r == nil || r.State() != raft.Leader {
		done(Point{}, base.ErrNotLeader)
		return
	}
	term := r.CurrentTerm()
	if x.Replica.AppliedTerm() != term {
		// A leader does not know what is committed before an entry of its own term is.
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

// askQuorum asks other voters for their term. If enough of them for a majority with the leader are
// still in its term, no other node was elected before the RPC.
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
	// Ask only as many as are needed, and other nodes each time.
	first := int(x.roundNumber.Add(1)) % len(links)
	links = slices.Concat(links[first:], links[:first])
	round := quorumRound{term: term, timeout: x.Scaled(bus.ProbeTimeout), finish: finish, missing: need}
	if x.Distance.Plan().Distant {
		need = len(links) // on long paths it pays to take the fastest answer
	}
	round.start(links, need)
}

// isQuorumWith reports whether this node still led when another one asked it for a read index. The asker sends
// its term after its reads have arrived. If both nodes are in that term, and are a majority, no other node had
// been elected by then. So this node does not have to ask anybody.
func (x *Index) isQuorumWith(r consensus.Raft, asker string, term uint64) bool {
	others, need := x.Group.OtherVoters()
	isMajority := need == 1 && slices.Contains(others, asker)
	leadsTerm := r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
	return isMajority && leadsTerm && x.Replica.AppliedTerm() == term
}

// quorumRound is one RPC to a quorum.
type quorumRound struct {
	term    uint64
	timeout time.Duration // ends a round without a quorum; the reads then start another one
	finish  func(error)   // called once

	mu      sync.Mutex
	missing int // answers that are still needed
	over    bool
	timer   *time.Timer
}

// start asks the first few nodes at once, and the others if that has not been enough.
func (q *quorumRound) start(links []*bus.Link, few int) {
	q.mu.Lock()
	q.timer = time.AfterFunc(secondPeerAfter, func() {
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
		// The other nodes or the timeout decide.
	case term < q.term:
		// It has lost its data, or has not heard of this term yet.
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

// end finishes the round, unless it is over.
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
