package cluster

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// readFollowing runs commands here if this node has applied the leader's read index, and at the leader otherwise.
func (n *Node) readFollowing(ctx context.Context, leader string, changed <-chan struct{}, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	var point readIndex
	var err error
	switch {
	case n.overlap() > 1: // a second round trip would cost more than sending the commands with the first
		var replies []fsm.Reply
		replies, point, err = n.readAtLeader(ctx, leader, changed, calls, limit, true)
		if point == (readIndex{}) {
			return replies, err
		}
	case n.machine.Index() < n.answeredIndex.Load():
		point.index = math.MaxUint64 // a read index would only show that this node is behind
	default:
		point, err = n.readIndexes.confirm(ctx)
	}
	if err != nil {
		return nil, err
	}
	if n.machine.Index() >= point.index && !n.quarantine.on() {
		replies, due := n.machine.ReadSome(point.now, rand.Uint64(), calls, limit)
		if due == 0 {
			return replies, nil
		}
	}
	// Followers learn late what has been committed if no other entry follows. The leader knows it.
	// It also has the right state if this node is quarantined.
	replies, _, err := n.readAtLeader(ctx, leader, changed, calls, limit, false)
	return replies, err
}

// readAtLeader has the leader run the commands. With orIndex, the leader answers with a read index instead if this node has applied
// that. readAtLeader gives up when changed is closed: then another node leads.
func (n *Node) readAtLeader(ctx context.Context, leader string, changed <-chan struct{}, calls []fsm.Call, limit int,
	orIndex bool) (replies []fsm.Reply, point readIndex, err error) {
	ctx, cancel := context.WithTimeout(ctx, n.config.CommitTimeout)
	defer cancel()
	l := n.peers.link(leader)
	if l == nil {
		return nil, point, errLinkDown
	}
	var e wire.Encoder
	kind := rpcRead
	if orIndex && l.peer.supports() >= fsm.Version4 && !n.quarantine.on() {
		kind = rpcReadOrIndex
		e.Uint(n.machine.Index())
	}
	e.Uint(uint64(limit))
	fsm.AppendCalls(&e, calls)
	appended := n.appendAsker(&e)
	if appended {
		fsm.AppendNoTouch(&e, calls)
	}
	type outcome struct {
		replies []fsm.Reply
		fates   fsm.Fates
		point   readIndex
		err     error
	}
	done := make(chan outcome, 1)
	l.send(kind, e.Buf, func(answer []byte, err error) {
		d := wire.Decoder{Buf: answer}
		o := outcome{replies: fsm.ReadReplies(&d)}
		if d.Left() > 0 {
			o.point = decodeReadIndex(&d)
		}
		o.fates = fsm.ReadFates(&d)
		o.err = cmp.Or(err, d.Err)
		done <- o
	})
	select {
	case o := <-done:
		o.fates.Tell(calls)
		return o.replies, o.point, o.err
	case <-changed:
		return nil, point, errNotLeader
	case <-ctx.Done():
		return nil, point, ctx.Err()
	}
}

// rpcTimeout bounds a follower's wait for a read index.
const rpcTimeout = time.Second

// requestReadIndex asks the leader for a read index: see Node.readIndexes. If the leader has died
// without an answer, followLeader or expireRequests ends the RPC.
func (n *Node) requestReadIndex(done func(readIndex, error)) {
	leader, _ := n.leader.current()
	l := n.peers.link(leader)
	if l == nil {
		done(readIndex{}, errLinkDown)
		return
	}
	var e wire.Encoder
	n.appendAsker(&e)
	l.send(rpcReadIndex, e.Buf, func(answer []byte, err error) {
		d := wire.Decoder{Buf: answer}
		point := decodeReadIndex(&d)
		if err == nil {
			err = d.Err
		}
		done(point, err)
	})
}

// asker is a follower that asks the leader on behalf of reads, with its term after they had arrived. It is empty for
// the leader's own reads, and for a node of an older version.
type asker struct {
	id      string
	term    uint64
	applied uint64 // its index, if it would rather run the reads itself; otherwise 0
}

func (n *Node) appendAsker(e *wire.Encoder) (appended bool) {
	r := n.raft()
	if r != nil {
		e.String(n.identity.NodeID)
		e.Uint(r.CurrentTerm())
	}
	return r != nil
}

func readAsker(fields *wire.Decoder) asker {
	if fields.Left() == 0 {
		return asker{}
	}
	return asker{id: fields.String(), term: fields.Uint()}
}

// readIndexFor returns a read index at the leader.
func (n *Node) readIndexFor(ctx context.Context, from asker) (readIndex, error) {
	if r := n.raft(); from.id != "" && n.isQuorumWith(r, from.id, from.term) {
		return readIndex{n.leaderReadIndex(r), n.now()}, nil
	}
	return n.quorumReads.confirm(ctx)
}

func (n *Node) handleReadIndex(fields *wire.Decoder) respondFunc {
	from := readAsker(fields)
	return func() ([]byte, error) {
		if !n.leader.isSelf() {
			return nil, errNotLeader
		}
		ctx, cancel := context.WithTimeout(context.Background(), n.config.CommitTimeout)
		defer cancel()
		if n.isMember(from.id) {
			n.transport.pacing.need(from.id) // it can answer reads only if it has the latest entries
		}
		point, err := n.readIndexFor(ctx, from)
		var e wire.Encoder
		point.encode(&e)
		return e.Buf, err
	}
}

func (n *Node) handleRead(fields *wire.Decoder) respondFunc { return n.respondToRead(fields, 0) }

func (n *Node) handleReadOrIndex(fields *wire.Decoder) respondFunc {
	return n.respondToRead(fields, fields.Uint())
}

func (n *Node) respondToRead(fields *wire.Decoder, applied uint64) respondFunc {
	limit := int(fields.Uint())
	calls := fsm.ReadCalls(fields)
	from := readAsker(fields)
	from.applied = applied
	fsm.ReadNoTouch(fields, calls)
	return func() ([]byte, error) {
		if !n.leader.isSelf() {
			return nil, errNotLeader
		}
		ctx, cancel := context.WithTimeout(context.Background(), n.config.CommitTimeout)
		defer cancel()
		fates := fsm.AskFates(calls)
		replies, point, err := n.readLeading(ctx, from, calls, limit)
		var e wire.Encoder
		fsm.AppendReplies(&e, replies)
		point.encode(&e) // zero if there are replies
		fsm.AppendFates(&e, fates[:len(replies)])
		return e.Buf, err
	}
}
