package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// Poll puts a question of up to a megabyte to every node, including this one, and returns by node id the answers that
// arrive within timeout. Nodes of an earlier release do not answer.
//
// Unlike a Broadcast, a poll has no sequence number and does not share the queue of Pub/Sub messages. Its answer may
// therefore be slow or large, and a node that misses it does not tell its agents of a lost message.
func (n *Node) Poll(ctx context.Context, question []byte, timeout time.Duration) map[string][]byte {
	var mu sync.Mutex
	var asking sync.WaitGroup
	answers := map[string][]byte{}
	keep := func(id string, answer []byte) {
		mu.Lock()
		defer mu.Unlock()
		if len(answer) > 0 {
			answers[id] = answer
		}
	}
	var request wire.Encoder
	request.Bytes(question)
	for _, l := range n.peers.AllLinks() {
		if l.IsLate(timeout) {
			continue // unanswered RPCs would pile up on the link to a node that hangs
		}
		asking.Go(func() {
			if answer, err := l.CallUntil(ctx.Done(), rpc.Poll, request.Buf, timeout); err == nil {
				keep(l.Peer.NodeID, answer)
			}
		})
	}
	keep(n.env.NodeID, n.polled.answer(question))
	asking.Wait()
	return answers
}

// AnswerPolls sets the function that answers each Poll, on a goroutine of its own. An empty answer counts as none.
func (n *Node) AnswerPolls(answer func(question []byte) []byte) { n.polled.to.Store(&answer) }

// pollHandler passes polls to the function that AnswerPolls has set, and leaves them unanswered until then.
type pollHandler struct {
	to atomic.Pointer[func(question []byte) []byte]
}

func (h *pollHandler) answer(question []byte) []byte {
	if to := h.to.Load(); to != nil {
		return (*to)(question)
	}
	return nil
}

func (h *pollHandler) handle(fields *wire.Decoder) bus.RespondFunc {
	question := slices.Clone(fields.Bytes())
	return func() ([]byte, error) { return h.answer(question), nil }
}
