package agent

import (
	"context"
	"slices"
	"strings"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// tryTouches asks a node to answer the touches at the beginning of a group without the log. They do not go through the outbox,
// where they would wait for the writes of other clients. If there are no replies, the first together requests have to be written,
// at least one: see fsm.Machine.SplitTouches.
func (u *User) tryTouches(ctx context.Context, group []fsm.Request, touched fsm.Prefixes) (replies []fsm.Reply, together int, err error) {
	// An application that touches by EXPIRE sends SET for real changes only, so asking about those would only cost an exchange.
	expires := slices.ContainsFunc(group, func(r fsm.Request) bool { return isExpire(r) && r.MayBeTouch(touched) })
	mayBeTouch := func(r fsm.Request) bool { return !r.Read && (!expires || isExpire(r)) && r.MayBeTouch(touched) }
	needsOutbox := func(r fsm.Request) bool {
		quickRead := r.Read && !isSlow(r.Calls)
		return !(mayBeTouch(r) || quickRead) || fsm.HasNoTouch(r.Calls) // the message has no room for NO-TOUCH
	}
	lead := group
	if i := slices.IndexFunc(group, needsOutbox); i >= 0 {
		lead = group[:i]
	}
	if slices.ContainsFunc(lead, mayBeTouch) && fsm.WorthCutting(len(lead), len(group)) {
		replies, together, err = u.askTouches(ctx, lead)
		if err != nil || len(replies) > 0 || len(lead) == len(group) {
			return replies, together, err
		}
	}
	last := len(group) - 1
	for last > 0 && !needsOutbox(group[last]) {
		last--
	}
	i := slices.IndexFunc(group[last+1:], mayBeTouch)
	if head := last + 1 + i; i >= 0 && fsm.WorthCutting(len(group)-head, len(group)) {
		return nil, head, nil
	}
	return nil, len(group), nil
}

// isExpire reports whether a request is EXPIRE or one of its variants.
func isExpire(r fsm.Request) bool {
	if r.Read || r.Multi {
		return false
	}
	command, err := fsm.Lookup(r.Calls[0].Args)
	return err == nil && strings.Contains(command.Name, "EXPIRE")
}

// askTouches returns the replies to the first requests, or else how many of them have to be written.
func (u *User) askTouches(ctx context.Context, group []fsm.Request) (replies []fsm.Reply, logged int, err error) {
	calls := make([]fsm.Call, len(group))
	for i, r := range group {
		calls[i] = r.Calls[0]
	}
	e := wire.Encoder{Buf: make([]byte, 0, 64*len(calls))}
	fsm.AppendCalls(&e, calls)
	answers, _, err := u.touches.do(ctx, 1, e.Buf)
	if hasCode(err, "ERR") { // the agent has just moved to a node that does not know the message
		return nil, len(group), nil
	}
	if err != nil {
		return nil, 0, err
	}
	logged, replies, err = fsm.ReadTouchAnswer(answers[0])
	if err != nil || len(replies) > len(group) {
		return nil, 0, wire.ErrMalformed
	}
	return replies, min(max(logged, 1), len(group)), nil
}

// sendTouches returns an answer to each of the first pipelines of a message: see fsm.TouchAnswer.
func (u *User) sendTouches(ctx context.Context, _ int, encoded []byte) ([]fsm.Reply, error) {
	answers, _, err := u.askForReplies(ctx, "TOUCH", encoded)
	return answers, err
}
