package outbox

import (
	"context"
	"slices"
	"time"

	"holdfast/fsm"
	"holdfast/internal/workload"
)

// group is the requests that one connection submits together. They have consecutive sequence numbers, and are always
// sent in the same batch. A group ends when it is answered or given up. Its fields are guarded by Outbox.mu.
type group struct {
	span              // sequence numbers of the group's requests
	encoded    []byte // the encoded requests; nil until encoding is done, and invalid once the group has ended
	replyBytes int    // estimated total size of the replies

	requests []fsm.Request // the requests, for a group outside a chain; invalid once the group has ended

	replies  []fsm.Reply // one element per request that has run or still may; an element is nil until its reply arrives
	outcomes []*fsm.Fate // where to store each request's outcome (fsm.Request.Fate); nil if no request wants it
	missing  int         // number of replies that have not arrived yet

	batch       uint64          // id of the in-flight batch that carries the group; 0 while it waits to be sent
	sent        int             // number of batches that carried the group and may have been applied
	since       time.Time       // when the client first submitted the requests; the timeout counts from here
	client      context.Context // the client's context
	clientDone  <-chan struct{} // Done channel of client
	done        func(error)     // completion callback; called once, and must not block
	resubmitted bool            // whether the requests have been deferred under earlier sequence numbers
	lacksRoom   bool            // whether a request was deferred with fsm.NoRoom
	lackedRoom  bool            // whether that has happened under earlier sequence numbers
	ended       bool            // whether the completion callback has been called

	chain  *Chain                   // the chain that the group belongs to; nil if there is none
	onSend func(fsm.RequestID, int) // the first request's fsm.Request.OnSend callback; may be nil
}

func newGroup(requests []fsm.Request, replyBytes int, since time.Time) *group {
	g := &group{replyBytes: replyBytes, since: since, missing: len(requests), replies: make([]fsm.Reply, len(requests))}
	g.count = len(requests)
	if g.count > 0 {
		g.onSend = requests[0].OnSend
	}
	if slices.ContainsFunc(requests, func(r fsm.Request) bool { return r.Fate != nil }) {
		for _, r := range requests {
			g.outcomes = append(g.outcomes, r.Fate)
		}
	}
	return g
}

// answer records the reply to the request with sequence number seq, and ends the group once all replies are there. It
// ignores duplicates. If the request was deferred, it and all later requests are dropped from the group.
func (g *group) answer(seq uint64, reply fsm.Reply, outcome fsm.Fate, work int) {
	k := seq - g.first
	if g.ended || k >= uint64(len(g.replies)) || g.replies[k] != nil {
		return
	}
	if outcome == fsm.FateDeferred {
		g.lacksRoom = string(reply) == string(fsm.NoRoom)
		g.truncate(int(k))
		return
	}
	if g.outcomes != nil {
		g.outcomes[k].Set(outcome)
	}
	workload.Charge(g.client, work)
	g.replies[k] = reply
	g.missing--
	g.endIfAnswered()
}

// pauses reports whether a deferred group has to wait before it is submitted again: see rule 7 of Outbox. After the first
// fsm.NoRoom it does not, because the next batch's low-water mark usually makes room.
func (g *group) pauses() bool { return g.lacksRoom && g.lackedRoom }

// shorten records that a node ran only the first n requests of the group. If n is 0, the group can be sent again
// unchanged; otherwise it is truncated.
func (g *group) shorten(n int) {
	switch {
	case g.ended:
	case n == 0:
		g.batch = 0
		g.sent--
	case n < len(g.replies):
		g.truncate(n)
	}
}

// truncate drops all but the first n requests from the group, and withdraws its successors if it is in a chain. The
// dropped requests never run under their sequence numbers, and must be submitted again as a new group.
func (g *group) truncate(n int) {
	for _, reply := range g.replies[n:] {
		if reply == nil {
			g.missing--
		}
	}
	g.replies = g.replies[:n]
	g.endIfAnswered()
	if g.chain != nil {
		g.chain.withdrawSuccessors(g)
	}
}

// refuse ends a group that has not run, and passes it the error why. A group in a Chain instead ends with neither
// replies nor an error, so that its connection runs the commands again outside a chain, where the reads among them may
// still succeed.
func (g *group) refuse(why error) {
	if g.chain != nil {
		g.truncate(0)
		return
	}
	g.end(why)
}

func (g *group) endIfAnswered() {
	if g.missing == 0 {
		g.end(nil)
	}
}

func (g *group) end(err error) {
	g.ended = true
	g.done(err)
}

// outcomeError returns the error for a group that is given up: ErrUncertain if it may have been applied, and otherwise
// ErrNoLeader.
func (g *group) outcomeError() error {
	if g.sent > 0 {
		return ErrUncertain
	}
	return ErrNoLeader
}
