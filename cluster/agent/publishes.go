package agent

import (
	"context"
	"strings"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
)

// publishes batches and numbers a user's PUBLISH commands. Only one batch is in flight, so every node gets the messages
// in order, and can drop resent ones by their numbers.
type publishes struct {
	batcher
	secret []byte // random bytes whose hash identifies this publisher at the nodes
	last   uint64 // number of the last message sent
}

// Publish runs a non-empty prefix of the given PUBLISH and SPUBLISH commands in order, and returns a reply to each that
// has run.
func (u *User) Publish(ctx context.Context, calls []fsm.Call) ([]fsm.Reply, error) {
	calls = u.agent.fittingCalls(calls)
	var encoded []byte
	for _, call := range calls {
		shard := strings.EqualFold(string(call.Args[0]), "spublish")
		encoded = agentproto.Publication{Shard: shard, Channel: call.Args[1], Payload: call.Args[2]}.Append(encoded)
	}
	got, sent, err := u.publishes.do(ctx, len(calls), encoded)
	return got.replies, uncertain(sent, err)
}

func (u *User) sendPublishes(ctx context.Context, count int, encoded []byte) (batchResult, error) {
	p := &u.publishes
	message := agentproto.Publish{Secret: p.secret, First: p.last + 1, Count: count, Publications: encoded}.Encode()
	p.last += uint64(count)
	answer, sent, err := u.publishUntilAcknowledged(ctx, message)
	if err != nil {
		return batchResult{}, uncertain(sent, err)
	}
	replies, err := agentproto.DecodeReplies(answer, count)
	if sent {
		denialsToUncertain(replies)
	}
	return batchResult{replies: replies}, err
}

// publishUntilAcknowledged sends the message of an AGENT PUBLISH. It repeats the message until ctx ends while nodes answer
// that they have no majority, because a node may give up sooner than this agent. sent reports whether an earlier attempt
// may have been delivered.
func (u *User) publishUntilAcknowledged(ctx context.Context, message []byte) (answer []byte, sent bool, err error) {
	exchange := exchangeOf(agentproto.NamePublish, message, &answer)
	for pause := backoff(2 * time.Millisecond); ; {
		resent, err := u.retry(ctx, u.take, exchange)
		sent = sent || resent || errcode.Has(err, "UNCERTAIN")
		if !errcode.Has(err, "CLUSTERDOWN", "UNCERTAIN") || ctx.Err() != nil || u.ctx.Err() != nil {
			return answer, sent, err
		}
		if n, _ := u.agent.nodes.state(); n != nil {
			pause.wait(ctx, n)
		}
	}
}

// uncertain returns outbox.ErrUncertain if messages were sent and thus may have been delivered, and otherwise err.
func uncertain(sent bool, err error) error {
	if sent {
		return outbox.ErrUncertain
	}
	return err
}
