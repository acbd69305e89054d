package broadcast

import (
	"errors"
	"sync/atomic"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// sendSingly is the sender for a node that supports only cluster version 1, which takes one message per RPC.
func sendSingly(l *bus.Link, all []*message, then func(answers []byte, err error)) {
	answers, errs := make([][]byte, len(all)), make([]error, len(all))
	var left atomic.Int32
	left.Store(int32(len(all)))
	for i, m := range all {
		l.Send(rpc.Broadcast, m.body, func(answer []byte, err error) {
			answers[i], errs[i] = answer, err
			if left.Add(-1) > 0 {
				return
			}
			var e wire.Encoder
			for _, answer := range answers {
				e.Bytes(answer)
			}
			then(e.Buf, errors.Join(errs...))
		})
	}
}

func (b *Broadcaster) handleBroadcast(fields *wire.Decoder) bus.RespondFunc {
	return func() ([]byte, error) {
		return b.Listener.Receive(fields.Buf, status.Position{}, status.Position{}), nil
	}
}

func (b *Broadcaster) handleNumberedBroadcasts(fields *wire.Decoder) bus.RespondFunc {
	return b.answerEach(fields, func() (at, via status.Position) {
		at = decodePosition(fields)
		return at, at
	})
}

// handleForwardedBroadcasts takes the questions and publications of a node of release 0.5.0 or 0.6.0.
func (b *Broadcaster) handleForwardedBroadcasts(fields *wire.Decoder) bus.RespondFunc {
	next := decodePosition(fields)
	return b.answerEach(fields, func() (at, via status.Position) {
		via = next
		next.Number++
		return decodePosition(fields), via
	})
}
