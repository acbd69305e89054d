package write

import (
	"context"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/propose"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm/wire"
)

// Submit has the leader propose the requests. It gives up when changed is closed: then another node
// leads.
func (w *Writer) Submit(ctx context.Context, leader string, changed <-chan struct{}, batch outbox.Batch) (outbox.Answer, error) {
	type outcome struct {
		answer outbox.Answer
		err    error
	}
	done := make(chan outcome, 1)
	if leader == w.NodeID {
		w.Proposer.Submit(batch, func(answer outbox.Answer, err error) { done <- outcome{answer, err} })
	} else {
		l := w.Peers.Link(leader)
		if l == nil {
			return outbox.Answer{}, outbox.ErrNoLeader
		}
		var e wire.Encoder
		propose.AppendBatch(&e, batch)
		l.Send(rpc.Propose, e.Buf, func(answer []byte, err error) {
			d := wire.Decoder{Buf: answer}
			proposed := propose.ReadAnswer(&d, 0)
			if err == nil {
				err = d.Err
			}
			done <- outcome{proposed, err}
		})
	}
	select {
	case o := <-done:
		return o.answer, o.err
	case <-changed:
	case <-ctx.Done():
	}
	return outbox.Answer{}, base.ErrNotLeader
}
