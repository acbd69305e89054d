package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// readIndex says when a read is current: if it sees a state that includes the entry at index, at
// the leader's clock now.
type readIndex struct {
	index uint64
	now   fsm.Millis
}

// Read runs commands on a state that includes every write acknowledged before the call. For that
// the leader has asked a quorum, after the call, whether it still leads (Ongaro, "Consensus:
// Bridging Theory and Practice", section 6.4). Read returns one reply to each command, all from the
// same state. When the replies have reached limit bytes, it leaves out the rest. The caller owns
// the replies.
func (n *Node) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	if err := n.writeSeen(ctx, calls); err != nil {
		return nil, err
	}
	start := time.Now()
	for {
		leader, changed := n.leader.current()
		var replies []fsm.Reply
		err := error(ErrNoLeader)
		switch {
		case !n.formed():
			err = ErrNotFormed
		case leader == n.identity.NodeID:
			replies, err = n.readLeading(ctx, asker{}, calls, limit)
		case leader != "":
			replies, err = n.readFollowing(ctx, leader, changed, calls, limit)
		}
		if err == nil {
			return replies, nil
		}
		// Reads have no effect, so it is always right to try again.
		if time.Since(start) > n.config.CommitTimeout || n.leader.waitChange(ctx, changed, 5*time.Millisecond) != nil || n.isClosing() {
			if errors.Is(err, ErrNotFormed) && n.forming() {
				return nil, ErrNotFormed
			}
			return nil, ErrNoLeader
		}
	}
}

// ReadLocal runs commands on this node's copy as it is, at this node's clock. On a quarantined node
// it does the same as Read.
func (n *Node) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	if n.awaitsSeed() { // it must not wait: the caller may have checked its client's rights without the seed's users
		return nil, ErrNotFormed
	}
	if n.quarantine.on() {
		return n.Read(ctx, calls, limit)
	}
	replies, _ := n.machine.ReadSome(n.now(), rand.Uint64(), calls, limit)
	return replies, nil
}

func (n *Node) readLeading(ctx context.Context, from asker, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	for {
		point, err := n.readIndexFor(ctx, from)
		if err != nil {
			return nil, err
		}
		if err := n.waitApplied(ctx, point.index, 0); err != nil {
			return nil, err
		}
		replies, due := n.machine.ReadSome(point.now, rand.Uint64(), calls, limit)
		if due == 0 {
			return replies, nil
		}
		// The key's deadline has passed, but no entry has removed the key yet.
		n.proposer.wantReap()
		reaped, cancel := context.WithTimeout(ctx, clockInterval) // if the clocks are set back, it is no longer due
		err = n.waitApplied(reaped, 0, due)
		cancel()
		if err != nil {
			return nil, err
		}
	}
}

// waitApplied is progress.wait with the commit timeout.
func (n *Node) waitApplied(ctx context.Context, index uint64, clock fsm.Millis) error {
	if n.machine.Index() >= index && n.machine.Clock() >= clock {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.config.CommitTimeout)
	defer cancel()
	return n.progress.wait(ctx, n.machine, index, clock)
}

func (n *Node) readFollowing(ctx context.Context, leader string, changed <-chan struct{}, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	if n.machine.Index() < n.answeredIndex.Load() { // a read index would only show that this node is behind
		return n.readAtLeader(ctx, leader, changed, calls, limit)
	}
	point, err := n.readIndexes.confirm(ctx)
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
	return n.readAtLeader(ctx, leader, changed, calls, limit)
}

// readAtLeader has the leader run the commands. It gives up when changed is closed: then another
// node leads.
func (n *Node) readAtLeader(ctx context.Context, leader string, changed <-chan struct{}, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, n.config.CommitTimeout)
	defer cancel()
	l := n.peers.link(leader)
	if l == nil {
		return nil, errLinkDown
	}
	var e wire.Encoder
	e.Uint(uint64(limit))
	fsm.AppendCalls(&e, calls)
	if n.appendAsker(&e) {
		fsm.AppendNoTouch(&e, calls)
	}
	type outcome struct {
		replies []fsm.Reply
		err     error
	}
	done := make(chan outcome, 1)
	l.send(rpcRead, e.Buf, func(answer []byte, err error) {
		d := wire.Decoder{Buf: answer}
		replies := fsm.ReadReplies(&d)
		if err == nil {
			err = d.Err
		}
		done <- outcome{replies, err}
	})
	select {
	case o := <-done:
		return o.replies, o.err
	case <-changed:
		return nil, errNotLeader
	case <-ctx.Done():
		return nil, ctx.Err()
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
		point := readIndex{index: d.Uint(), now: fsm.Millis(d.Uint())}
		if err == nil {
			err = d.Err
		}
		done(point, err)
	})
}

// asker is a follower that asks the leader on behalf of reads, with its term after they had arrived. It is empty for
// the leader's own reads, and for a node of an older version.
type asker struct {
	id   string
	term uint64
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
	return asker{fields.String(), fields.Uint()}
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
		if _, ok := n.member(from.id); ok {
			n.transport.pacing.need(from.id) // it can answer reads only if it has the latest entries
		}
		point, err := n.readIndexFor(ctx, from)
		var e wire.Encoder
		e.Uint(point.index)
		e.Uint(uint64(point.now))
		return e.Buf, err
	}
}

func (n *Node) handleRead(fields *wire.Decoder) respondFunc {
	limit, calls, from := int(fields.Uint()), fsm.ReadCalls(fields), readAsker(fields)
	fsm.ReadNoTouch(fields, calls)
	return func() ([]byte, error) {
		if !n.leader.isSelf() {
			return nil, errNotLeader
		}
		ctx, cancel := context.WithTimeout(context.Background(), n.config.CommitTimeout)
		defer cancel()
		replies, err := n.readLeading(ctx, from, calls, limit)
		var e wire.Encoder
		fsm.AppendReplies(&e, replies)
		return e.Buf, err
	}
}
