package cluster

import (
	"context"

	"holdfast/fsm"
)

// readTouches answers the first requests of a group without the log: as many as only read, or give a key
// time that it has already by the policy touch. The order of the requests stays, because the others run
// after them. If this node's copy says that one of them needs the log, it answers none, and prepares
// the reads to run between the writes.
func (n *Node) readTouches(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	if !n.machine.AnswersTouches(n.now, group, limit) {
		return nil, n.writeSeenBetweenWrites(ctx, group)
	}
	return n.readGroup(ctx, group, limit)
}

// SplitTouches returns how many of the first requests of a client's pipeline belong together, at least one, and whether they
// need the log according to this node's copy. If not, Read answers them.
func (n *Node) SplitTouches(group []fsm.Request, limit int) (count int, logged bool) {
	return n.machine.SplitTouches(n.now, group, limit)
}
