package agent

import (
	"context"
	"slices"
	"strings"

	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
	"holdfast/internal/routes"
)

// tryTouches asks a node to answer a group of requests without a log entry. It does so only if every request is a read
// or may be a touch, which is a write that merely extends a TTL. This bypasses the outbox, where the group would wait
// for other clients' writes. If there are no replies and no error, the caller must write the group through the outbox.
func (u *User) tryTouches(ctx context.Context, group []fsm.Request, touched fsm.Prefixes) ([]fsm.Reply, error) {
	// An application that extends TTLs with EXPIRE sends SET only for real changes, so trying its SETs as touches would
	// waste a round trip.
	expires := slices.ContainsFunc(group, func(r fsm.Request) bool { return isExpire(r) && r.MayBeTouch(touched) })
	mayBeTouch := func(r fsm.Request) bool { return !r.Read && (!expires || isExpire(r)) && r.MayBeTouch(touched) }
	needsOutbox := func(r fsm.Request) bool {
		// The message AGENT TOUCH cannot convey that a client has set CLIENT NO-TOUCH, so that client's requests use
		// the outbox.
		return !(mayBeTouch(r) || r.Read) || fsm.HasNoTouch(r.Calls)
	}
	if slices.ContainsFunc(group, needsOutbox) || !slices.ContainsFunc(group, mayBeTouch) {
		return nil, nil
	}
	replies, err := u.askTouches(ctx, group)
	u.agent.routes.Add(routes.TouchRead, len(group), len(replies))
	return replies, err
}

// isExpire reports whether a request is EXPIRE or one of its variants.
func isExpire(r fsm.Request) bool {
	if r.Read || r.Multi {
		return false
	}
	command, err := fsm.Lookup(r.Calls[0].Args)
	return err == nil && strings.Contains(command.Name, "EXPIRE")
}

// askTouches sends a group of requests in the message AGENT TOUCH, which asks a node to answer them without a log
// entry. It returns the replies to the first requests, or none if the group needs the log.
func (u *User) askTouches(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
	calls := make([]fsm.Call, len(group))
	for i, r := range group {
		calls[i] = r.Calls[0]
	}
	answers, _, err := u.touches.do(ctx, 1, agentproto.EncodeCalls(calls))
	if errcode.Has(err, "ERR") { // the agent has just switched to a node of an older release, which lacks AGENT TOUCH
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	answer, err := agentproto.DecodeTouchAnswer(answers.replies[0])
	if err != nil || len(answer.Replies) > len(group) {
		return nil, wire.ErrMalformed
	}
	return answer.Replies, nil
}

// sendTouches sends one AGENT TOUCH message with the pipelines of several clients. It returns one encoded
// agentproto.TouchAnswer per answered pipeline; the node answers at least the first, but may omit the last ones.
func (u *User) sendTouches(ctx context.Context, _ int, encoded []byte) (batchResult, error) {
	answer, err := u.askUntilServed(ctx, agentproto.NameTouch, encoded)
	if err != nil {
		return batchResult{}, err
	}
	answers, err := agentproto.DecodeReplies(answer, 1)
	return batchResult{replies: answers}, err
}
