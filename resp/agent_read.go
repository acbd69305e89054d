package resp

import (
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// agentRead answers AGENT READ with the replies to a non-empty prefix of the message's commands, or to all commands of
// a transaction. A command that the user may not send does not run, and gets an error as its reply.
func agentRead(c *conn, message []byte) ([]byte, error) {
	local, needed := agentproto.PeekRead(message)
	if c.login.provisional {
		// A provisional login was checked against possibly stale ACL users. It is rechecked here instead of in
		// dispatch, because only the message says whether a stale read is allowed.
		if err := c.confirmLogin(local); err != nil {
			return nil, err
		}
		if !c.login.authenticated {
			return nil, errNoAuth
		}
	}
	done, err := c.agent.reserveDecoded(needed)
	if err != nil {
		return nil, err
	}
	defer done()
	m, err := agentproto.DecodeRead(message)
	if err != nil {
		return nil, errAgentMessage
	}
	sent, scope := m.Calls, m.Scope
	if !scope.Transaction {
		sent = sent[:min(len(sent), c.server.cfg.GroupCommands)]
		scope.Bytes = min(scope.Bytes, int(c.server.limits().QueryBufferBytes))
	}
	refusals := make([]fsm.Reply, len(sent))
	outcomes := fsm.AskFates(sent)
	memory := replyMemories.Get().(*fsm.ReplyMemory)
	defer replyMemories.Put(memory)
	memory.Reset()
	rows, calls := make([]*row, 0, len(sent)), make([]fsm.Call, 0, len(sent))
	for i, call := range sent {
		call.Memory = memory
		row, err := c.agent.check(call)
		if err == nil {
			err = c.agent.checkSide(row)
		}
		if err == nil {
			call, err = c.asRead(row, call)
		}
		if err != nil {
			refusals[i] = errorReply(err)
			outcomes[i] = fsm.FateOf(err)
			continue
		}
		rows, calls = append(rows, row), append(calls, call)
	}
	if len(calls) == 0 {
		return agentproto.ReadAnswer{Replies: refusals, Outcomes: outcomes}.Encode(), nil
	}
	if !c.server.pause.wait(c.ctx, false) {
		return nil, errNoReply
	}
	start := time.Now()
	replies, index, err := c.agent.read(calls, scope, local)
	if err != nil {
		return nil, err
	}
	c.agent.refuseIfStale(calls, replies)
	c.agent.count(rows[:len(replies)], calls[:len(replies)], replies, time.Since(start))
	replies = withRefusals(refusals, replies)
	return agentproto.ReadAnswer{Replies: replies, Outcomes: outcomes[:len(replies)], Index: index, HasIndex: true}.Encode(), nil
}

// asRead returns the form in which a command of AGENT READ runs, or an error if it needs the log. It names the user where
// the keyspace has to know that, also for an agent that has not, as one of an earlier release.
func (c *conn) asRead(r *row, call fsm.Call) (fsm.Call, error) {
	isRead := !r.Writes(call.Args)
	if isRead && c.login.needsACLInKeyspace(r) && !r.ReadsAs(call.Args, c.login.user.Name) {
		call, isRead = c.readAsUser(r, call)
	}
	if !isRead {
		return call, errNotForAgents
	}
	call.Monitored = r.isScripting() && c.server.activity.monitors.any.Load()
	return call, nil
}

// read runs read-only commands that have passed the checks. index is the log index of the state that they have seen, or
// 0 if it is unknown.
func (a *agentLink) read(calls []fsm.Call, scope fsm.ReadScope, local bool) (replies []fsm.Reply, index uint64, err error) {
	switch store, tellsIndex := a.login.store.(overlapper); {
	case local:
		replies, err = a.login.store.ReadLocal(a.sock.ctx, calls, scope.Limit())
	case tellsIndex:
		return store.ReadIndexed(a.sock.ctx, calls, scope.Limit())
	default:
		replies, err = a.login.store.Read(a.sock.ctx, calls, scope.Limit())
	}
	return replies, 0, err
}
