package outbox

import (
	"time"

	"holdfast/fsm"
)

// group is what one connection hands in at a time. Its writes stand together in one log entry, and its
// reads run between them while the entry is applied: see fsm.GroupReads.
//
// The leader runs the reads of all nodes, and answers them with the writes. This node runs its own when
// it applies the entry. Usually that is later, because followers learn late what is committed. But if
// the leader dies before it has answered, only this node is left: the next leader has applied the
// writes without the reads.
type group struct {
	first      uint64 // number of the first write
	encoded    []byte // the writes; nil until they can be sent, and not valid after the end
	reads      []byte // the reads between them, as in fsm.GroupReads
	replyBytes int    // expected

	replies     []fsm.Reply // to the writes
	fates       []*fsm.Fate // the Request.Fate of each write; nil if none has one
	missing     int         // replies to writes that have not come yet
	readCount   int
	readReplies []fsm.Reply // to the first reads, or to all
	readsOpen   bool        // replies to reads may still come
	appliedBy   uint64      // if not 0: the writes have been applied with this entry, or before

	batch uint64          // id of the batch in which it is on its way; 0 while it waits
	sent  int             // number of batches that carried it and may have been applied
	since time.Time       // when it was handed in
	gone  <-chan struct{} // closed when its client has gone
	done  chan error      // gets one value
	ended bool            // done has got its value

	deferred bool // no request has run, and all have to be sent again: see fsm.FateDeferred
}

func newGroup(requests []fsm.Request, replyBytes int, since time.Time) *group {
	g := &group{replyBytes: replyBytes, since: since}
	wantsFates := false
	for i := range requests {
		if requests[i].Read {
			g.readCount++
		}
		wantsFates = wantsFates || requests[i].Fate != nil
	}
	g.missing = len(requests) - g.readCount
	g.readsOpen = g.readCount > 0
	g.replies = make([]fsm.Reply, g.missing)
	if wantsFates {
		for _, r := range requests {
			if !r.Read {
				g.fates = append(g.fates, r.Fate)
			}
		}
	}
	return g
}

// answer takes the reply to a write.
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

// answerReads takes what the leader or this node has for the reads of the group after the entry at
// index. If that is less than all replies, only the other of the two can have the rest.
func (g *group) answerReads(replies []fsm.Reply, index uint64) {
	if g.ended || !g.readsOpen {
		return
	}
	if len(replies) > len(g.readReplies) {
		g.readReplies = replies
	}
	g.readsOpen = len(replies) < g.readCount
	if g.readsOpen && g.appliedBy == 0 {
		g.appliedBy = index
	}
	g.endIfAnswered()
}

// appliedHere is called when this node has applied the entries up to index, or has a snapshot of them.
// Then it does not run reads any more whose writes are among them.
func (g *group) appliedHere(index uint64) {
	if !g.ended && g.readsOpen && g.appliedBy != 0 && g.appliedBy <= index {
		g.readsOpen = false
		g.endIfAnswered()
	}
}

// shorten takes the news that only the first n writes of the group have run. If there are none, the group can
// be sent again.
func (g *group) shorten(n int) {
	switch {
	case g.ended:
	case n == 0:
		g.batch = 0
		g.sent--
	default:
		g.cut(n)
	}
}

// cut ends the group after the first n writes. Its client sends the others again, as a new group.
func (g *group) cut(n int) {
	g.missing -= len(g.replies) - n
	g.replies = g.replies[:n]
	g.deferred = n == 0
	g.endIfAnswered()
}

func (g *group) endIfAnswered() {
	if g.missing == 0 && !g.readsOpen {
		g.end(nil)
	}
}

func (g *group) end(err error) {
	g.ended = true
	g.done <- err
}

// outcomeError returns what is known of a group that is given up: nil if only replies to reads are
// missing.
func (g *group) outcomeError() error {
	switch {
	case g.missing == 0:
		return nil
	case g.sent > 0:
		return ErrUncertain
	}
	return ErrNoLeader
}

// withoutState completes the replies to a group with reads that could not run, because the state is gone
// that they had to see. That takes two failures at a time: the answer of the leader was lost, and this
// node has restored a snapshot instead of applying the entry. A read behind the last write is left out,
// as it can run later. Any other gets an error.
func withoutState(group []fsm.Request, replies []fsm.Reply) []fsm.Reply {
	last := len(replies)
	for last > 0 && group[last-1].Read {
		last--
	}
	for i, reply := range replies {
		switch {
		case reply != nil:
		case i >= last:
			return replies[:i]
		default:
			replies[i] = fsm.ErrorReply(errStateGone)
		}
	}
	return replies
}
