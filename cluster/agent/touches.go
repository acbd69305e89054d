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

// tryTouches asks a node to answer a group without the log, if it may have only touches and reads. They do not go through the outbox,
// where they would wait for the writes of other clients. If there are no replies, the group has to be written.
func (u *User) tryTouches(ctx context.Context, group []fsm.Request, touched fsm.Prefixes) ([]fsm.Reply, error) {
	// An application that touches by EXPIRE sends SET for real changes only, so asking about those would only cost an exchange.
	expires := slices.ContainsFunc(group, func(r fsm.Request) bool { return isExpire(r) && r.MayBeTouch(touched) })
	mayBeTouch := func(r fsm.Request) bool { return !r.Read && (!expires || isExpire(r)) && r.MayBeTouch(touched) }
	needsOutbox := func(r fsm.Request) bool {
		return !(mayBeTouch(r) || r.Read) || fsm.HasNoTouch(r.Calls) // the message has no room for NO-TOUCH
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

// askTouches returns the replies to the first requests, or none.
func (u *User) askTouches(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
	calls := make([]fsm.Call, len(group))
	for i, r := range group {
		calls[i] = r.Calls[0]
	}
	answers, _, err := u.touches.do(ctx, 1, agentproto.EncodeCalls(calls))
	if errcode.Has(err, "ERR") { // the agent has just moved to a node that does not know the message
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

// sendTouches returns an answer to each of the first pipelines of a message: see agentproto.TouchAnswer.
func (u *User) sendTouches(ctx context.Context, _ int, encoded []byte) (outcome, error) {
	answer, err := u.askUntilServed(ctx, agentproto.NameTouch, encoded)
	if err != nil {
		return outcome{}, err
	}
	answers, err := agentproto.DecodeReplies(answer, 1)
	return outcome{replies: answers}, err
}
