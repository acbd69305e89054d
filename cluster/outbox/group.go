package outbox

import (
	"slices"
	"time"

	"holdfast/fsm"
)

// group is what one connection hands in at a time. Its requests stand together in one log entry.
type group struct {
	span              // the numbers of the requests in encoded
	encoded    []byte // nil until they can be sent, and not valid after the end
	replyBytes int    // expected

	replies []fsm.Reply // one for each request that has run or still may
	fates   []*fsm.Fate // the Request.Fate of each; nil if none has one
	missing int         // how many of replies are nil

	batch uint64          // id of the batch in which it is on its way; 0 while it waits
	sent  int             // number of batches that carried it and may have been applied
	since time.Time       // when it was handed in
	gone  <-chan struct{} // closed when its client has gone
	done  func(error)     // is called once, and does not block
	ended bool            // done has been called

	chain  *Chain                   // nil unless the group is in one
	onSend func(fsm.RequestID, int) // see Request.OnSend; may be nil
}

func newGroup(requests []fsm.Request, replyBytes int, since time.Time) *group {
	g := &group{replyBytes: replyBytes, since: since, missing: len(requests), replies: make([]fsm.Reply, len(requests))}
	g.count = len(requests)
	if g.count > 0 {
		g.onSend = requests[0].OnSend
	}
	if slices.ContainsFunc(requests, func(r fsm.Request) bool { return r.Fate != nil }) {
		for _, r := range requests {
			g.fates = append(g.fates, r.Fate)
		}
	}
	return g
}

// answer takes the reply to a request.
func (g *group) answer(seq uint64, reply fsm.Reply, fate fsm.Fate) {
	k := seq - g.first
	if g.ended || k >= uint64(len(g.replies)) || g.replies[k] != nil {
		return
	}
	if fate == fsm.FateDeferred {
		g.cut(int(k))
		return
	}
	if g.fates != nil {
		g.fates[k].Set(fate)
	}
	g.replies[k] = reply
	g.missing--
	g.endIfAnswered()
}

// shorten takes the news that only the first n requests of the group have run. If there are none, the group can
// be sent again.
func (g *group) shorten(n int) {
	switch {
	case g.ended:
	case n == 0:
		g.batch = 0
		g.sent--
	case n < len(g.replies):
		g.cut(n)
	}
}

// cut ends the group after the first n requests. The others never run under their numbers, and are sent again as a new group.
func (g *group) cut(n int) {
	for _, reply := range g.replies[n:] {
		if reply == nil {
			g.missing--
		}
	}
	g.replies = g.replies[:n]
	g.endIfAnswered()
	if g.chain != nil {
		g.chain.withdrawBehind(g)
	}
}

// refuse ends a group that has not run. One of a chain ends without the reason, since its reads may still be possible.
func (g *group) refuse(why error) {
	if g.chain != nil {
		g.cut(0)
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

// outcomeError returns what is known of a group that is given up.
func (g *group) outcomeError() error {
	if g.sent > 0 {
		return ErrUncertain
	}
	return ErrNoLeader
}
