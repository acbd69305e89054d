package agent

import (
	"context"
	"strings"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// publishes numbers a user's messages. It has one lane, so every node gets them in their order, and can leave out those that it
// has had.
type publishes struct {
	lanes
	secret []byte // names their source
	last   uint64 // number of the last message sent
}

// Publish runs the first of some PUBLISH and SPUBLISH commands in their order, at least one, and returns a reply to each.
func (u *User) Publish(ctx context.Context, calls []fsm.Call) ([]fsm.Reply, error) {
	calls = u.agent.fittingCalls(calls)
	var e wire.Encoder
	for _, call := range calls {
		e.Bool(strings.EqualFold(string(call.Args[0]), "spublish"))
		e.Bytes(call.Args[1])
		e.Bytes(call.Args[2])
	}
	got, sent, err := u.publishes.do(ctx, len(calls), e.Buf)
	return got.replies, uncertain(sent, err)
}

func (u *User) sendPublishes(ctx context.Context, count int, encoded []byte) (outcome, error) {
	p := &u.publishes
	var e wire.Encoder
	e.Bytes(p.secret)
	e.Uint(p.last + 1)
	e.Uint(uint64(count))
	p.last += uint64(count)
	var answer []byte
	sent, err := u.retry(ctx, u.take, question("PUBLISH", append(e.Buf, encoded...), &answer))
	if err != nil {
		return outcome{}, uncertain(sent, err)
	}
	replies, err := decodeReplies(&wire.Decoder{Buf: answer}, count)
	if sent {
		doubtDenials(replies)
	}
	return outcome{replies: replies}, err
}

// uncertain replaces the error of messages that may have been delivered.
func uncertain(sent bool, err error) error {
	if sent {
		return outbox.ErrUncertain
	}
	return err
}
