package agent

import (
	"context"

	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/agentproto"
)

// CountReceivers returns the encoded fsm.Receivers of some channels in the whole cluster. Concurrent calls share a message,
// so that they leave the user's connections to other commands.
func (u *User) CountReceivers(ctx context.Context, channels fsm.Receivers) ([]byte, error) {
	var e wire.Encoder
	e.Bytes(channels.Encode())
	got, _, err := u.receivers.do(ctx, 1, e.Buf)
	if err != nil {
		return nil, err
	}
	return got.replies[0], nil
}

func (u *User) sendReceivers(ctx context.Context, _ int, encoded []byte) (batchResult, error) {
	answer, err := u.askUntilServed(ctx, agentproto.NameReceivers, encoded)
	if err != nil {
		return batchResult{}, err
	}
	counts, err := agentproto.DecodeReplies(answer, 1)
	return batchResult{replies: counts}, err
}
