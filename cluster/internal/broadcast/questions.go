package broadcast

import (
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// ask sends questions in one RPC to each node, and collects the answers that arrive in time.
func (b *Broadcaster) ask(all []*message) (sent bool) {
	var e wire.Encoder
	for _, m := range all {
		e.Bytes(m.body)
	}
	x := b.newExchange(all, func(l *bus.Link, then func([]byte, error)) {
		if l.Peer.Supports() < fsm.VersionFullBus {
			sendSingly(l, all, then)
			return
		}
		l.Send(rpc.Broadcasts, e.Buf, then)
	})
	x.sendToOthers()
	x.answerLocally()
	x.awaitPrompt()
	return true
}

func (b *Broadcaster) handleBroadcasts(fields *wire.Decoder) bus.RespondFunc {
	return b.answerEach(fields, func() (at, via status.Position) { return at, via })
}

// answerEach returns a handler that passes each message of an RPC to the Listener, and encodes the answers. positions
// returns those of the next message, and decodes what precedes the message in the RPC.
func (b *Broadcaster) answerEach(fields *wire.Decoder, positions func() (at, via status.Position)) bus.RespondFunc {
	return func() ([]byte, error) {
		var e wire.Encoder
		for fields.Left() > 0 {
			at, via := positions()
			body := fields.Bytes()
			if fields.Err != nil {
				break
			}
			appendAnswer(&e, b.Listener.Receive(body, at, via))
		}
		return e.Buf, fields.Err
	}
}
