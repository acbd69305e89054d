package resp

import (
	"math"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// agentRead answers with the replies to the first commands, at least to one. Those that the user may not send do not run. It
// answers all commands of a transaction.
func agentRead(c *conn, message *wire.Decoder) ([]byte, error) {
	local := message.Bool()
	scope := fsm.ScopeOf(int(min(message.Uint(), math.MaxInt)))
	if c.login.provisional { // dispatch cannot see whether the reads may be stale
		if err := c.confirmLogin(local); err != nil {
			return nil, err
		}
		if !c.login.authenticated {
			return nil, errNoAuth
		}
	}
	done, err := c.agent.reserveDecoded(fsm.MemoryOfCalls(*message))
	if err != nil {
		return nil, err
	}
	defer done()
	sent := fsm.ReadCalls(message)
	fsm.ReadNoTouch(message, sent)
	if message.Err != nil || len(sent) == 0 {
		return nil, errAgentMessage
	}
	if !scope.Transaction {
		sent = sent[:min(len(sent), c.server.cfg.GroupCommands)]
		scope.Bytes = min(scope.Bytes, int(c.server.cfg.QueryBufferBytes))
	}
	refusals := make([]fsm.Reply, len(sent))
	fates := fsm.AskFates(sent)
	var rows []*row
	var calls []fsm.Call
	for i, call := range sent {
		row, err := c.agent.check(call)
		if err == nil {
			err = c.agent.checkSide(row, false)
		}
		if err == nil && (row.Writes(call.Args) || c.login.needsACLInKeyspace(row)) {
			err = errNotForAgents
		}
		if err != nil {
			refusals[i] = errorReply(err)
			fates[i] = fsm.FateOf(err)
			continue
		}
		rows, calls = append(rows, row), append(calls, call)
	}
	if len(calls) == 0 {
		return encodeOutcomes(refusals, fates), nil
	}
	read := c.login.store.Read
	if local {
		read = c.login.store.ReadLocal
	}
	if !c.server.pause.wait(c.ctx, false) {
		return nil, errNoReply
	}
	start := time.Now()
	replies, err := read(c.ctx, calls, scope.Limit())
	if err != nil {
		return nil, err
	}
	c.agent.refuseIfStale(calls, replies)
	c.agent.count(rows[:len(replies)], calls[:len(replies)], replies, time.Since(start))
	return encodeOutcomes(withRefusals(refusals, replies), fates), nil
}
