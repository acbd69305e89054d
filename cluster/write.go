package cluster

import (
	"context"
	"slices"

	"holdfast/fsm"
)

// Write replicates a group of requests in one log entry, and returns one reply to each, in order. Reads may
// stand between the writes. Each sees the writes before it, and none behind it.
//
// If the replies would have more than limit bytes, Write runs only the first requests, at least one. It
// may do so for other reasons as well: see SplitTouches. An error holds for the whole group: after
// ErrUncertain, each request may or may not have run; after any other error, none has run. Write keeps
// no reference to the group.
func (n *Node) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	if len(group) > 1 {
		together, _ := n.SplitTouches(group, limit)
		group = group[:together]
	}
	replies, err := n.answerWithoutLog(ctx, group, limit)
	if err != nil || len(replies) > 0 {
		return replies, err
	}
	noTouch := slices.ContainsFunc(group, func(r fsm.Request) bool { return fsm.HasNoTouch(r.Calls) })
	logsNoTouch := noTouch && n.version() >= fsm.VersionNoTouch
	count, refusal := n.screen(ctx, group, logsNoTouch)
	if count == 0 {
		return []fsm.Reply{refusal}, nil
	}
	// While this node catches up, a thread of low priority has the lock of the machine most of the time.
	length, replyBytes := n.machine.GroupLength(group[:count], limit, !n.behind(n.machine.Index()))
	group = group[:length]
	// A leader of version 1 ignores the reads. They would wait until this node applies the entry.
	same := sameKind(group)
	losesNoTouch := noTouch && !logsNoTouch
	if same < len(group) && (n.leaderSupports() < fsm.Version2 || losesNoTouch) {
		group = group[:same]
	}
	if same == len(group) && group[0].Read {
		return n.readGroup(ctx, group, limit)
	}
	if logsNoTouch {
		group = withNoTouch(group)
	}
	replies, err = n.outbox.Write(ctx, group, replyBytes)
	if err == ErrNoLeader && n.forming() {
		err = ErrNotFormed
	}
	return replies, err
}

// withNoTouch returns a copy of a group that carries NO-TOUCH into the log. Such reads go there too, because fsm.GroupReads
// has no room for it.
func withNoTouch(group []fsm.Request) []fsm.Request {
	group = slices.Clone(group)
	for i := range group {
		if fsm.HasNoTouch(group[i].Calls) {
			group[i].NoTouch = true
			group[i].Read = false
		}
	}
	return group
}

// sameKind returns how many of the first requests are all reads, or all writes.
func sameKind(group []fsm.Request) int {
	for i, r := range group {
		if r.Read != group[0].Read {
			return i
		}
	}
	return len(group)
}

// answerWithoutLog answers the first requests of a group as reads: as many as only read, or give a key time that it has already
// by the policy touch. The order of the requests stays, because the others run after them. If this node's copy says that one
// of them needs the log, as an ordinary SET does, it answers none, and prepares the reads to run between the writes.
func (n *Node) answerWithoutLog(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	if !n.machine.AnswersTouches(n.now, group, limit) {
		return nil, n.commitGroupReads(ctx, group)
	}
	return n.readGroup(ctx, group, limit)
}

// SplitTouches returns how many of the first requests of a client's pipeline belong together, at least one, and whether they
// need the log according to this node's copy. If not, Read answers them.
func (n *Node) SplitTouches(group []fsm.Request, limit int) (count int, logged bool) {
	return n.machine.SplitTouches(n.now, group, limit)
}

// commitGroupReads is commitSessionReads for the reads of a group that goes into the log without them.
func (n *Node) commitGroupReads(ctx context.Context, group []fsm.Request) error {
	if !n.machine.CountsReads() {
		return nil
	}
	var reads []fsm.Call
	for _, r := range group {
		if r.Read {
			reads = append(reads, r.Calls...)
		}
	}
	return n.commitSessionReads(ctx, reads)
}

// screen keeps commands that are too new for the cluster version out of the log. It returns how many of the first requests may
// enter it, or else the reply to the first. logsReads says whether those that only read would enter it too.
func (n *Node) screen(ctx context.Context, group []fsm.Request, logsReads bool) (count int, refusal fsm.Reply) {
	v := n.version()
	for i, r := range group {
		if r.Read && !logsReads {
			continue
		}
		err := fsm.CheckRequest(r, v)
		if err != nil && i > 0 {
			return i, nil
		}
		if err != nil && fsm.CheckRequest(r, fsm.LatestVersion) == nil { // this node may not have applied the rise yet
			if err := n.catchUp(ctx); err != nil {
				return 0, fsm.ErrorReply(ErrNoLeader)
			}
			v = n.version()
			err = fsm.CheckRequest(r, v)
		}
		if err != nil {
			return 0, fsm.ErrorReply(err)
		}
	}
	return len(group), nil
}

// writeCommand has the keyspace run one command of this node, and states its fate if the call asks for it.
func (n *Node) writeCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	replies, err := n.outbox.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call}, Fate: call.Fate}}, 0)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

// wakeWriter wakes the goroutine that sends what is in the outbox: at the leader the proposer,
// elsewhere the sender.
func (n *Node) wakeWriter() {
	if n.leader.isSelf() {
		n.proposer.wake.send()
	} else {
		n.sender.wake.send()
	}
}
