package resp

import (
	"slices"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// agentWrite answers with the replies to the first requests, at least to one. Those that the user may not
// send do not run.
func agentWrite(c *conn, message *wire.Decoder) ([]byte, error) {
	name := agentName(message.Bytes())
	done, err := c.agent.reserveDecoded(fsm.MemoryOfAgentGroup(*message))
	if err != nil {
		return nil, err
	}
	defer done()
	sent := fsm.ReadAgentGroup(message)
	if message.Err != nil || len(sent.Requests) == 0 {
		return nil, errAgentMessage
	}
	allowed := sent // filtered in place
	allowed.Agent = name
	allowed.Requests, allowed.Numbers = sent.Requests[:0], sent.Numbers[:0]
	refusals := make([]fsm.Reply, len(sent.Requests))
	fates := make(fsm.Fates, len(sent.Requests))
	rows, calls := make([]*row, 0, len(sent.Requests)), make([]fsm.Call, 0, len(sent.Requests))
	for i, request := range sent.Requests {
		checked, err := c.agent.checkRequest(&request, sent.Again, rows)
		if err != nil {
			refusals[i] = errorReply(err)
			fates[i] = fsm.FateOf(err)
			continue
		}
		rows, calls = checked, append(calls, request.Calls...)
		request.Fate = &fates[i]
		allowed.Requests = append(allowed.Requests, request)
		allowed.Numbers = append(allowed.Numbers, sent.Numbers[i])
	}
	if len(allowed.Requests) == 0 {
		return encodeOutcomes(refusals, fates), nil
	}
	replies, err := c.agent.write(allowed, rows, calls)
	if err != nil {
		return nil, err
	}
	return encodeOutcomes(withRefusals(refusals, replies), fates), nil
}

// checkRequest checks the commands of an agent's request, and appends their rows. It sets the request's User and Read anew, because
// an agent is not trusted with those.
func (a *agentLink) checkRequest(request *fsm.Request, resent bool, rows []*row) ([]*row, error) {
	staged := request.Stage.Number != 0
	request.User = ""
	request.Read = !request.Multi
	if staged {
		request.User = a.login.stagingUser()
	}
	for _, call := range request.Calls {
		row, err := a.check(call)
		if err == nil {
			err = a.checkSide(row, resent)
		}
		if err == nil && row.Group == "scripting" && !request.Multi { // in a transaction, a bad script fails alone, when it runs
			err = a.login.store.CheckScript(call.Args)
		}
		if staged && fsm.Waits(call.Args) { // UNAWAIT needs no permission
			err = errNotForAgents
		}
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
		request.Read = request.Read && row.run == nil && !row.Writes(call.Args)
		if a.login.needsACLInKeyspace(row) {
			request.User = a.login.user.Name
			request.Read = false
		}
	}
	return rows, nil
}

// write runs requests that have been checked. rows and calls have the commands of all of them.
func (a *agentLink) write(group fsm.AgentGroup, rows []*row, calls []fsm.Call) ([]fsm.Reply, error) {
	if !a.pause.waitForAll(a.sock.ctx, rows, calls) {
		return nil, errNoReply
	}
	staged := slices.ContainsFunc(group.Requests, func(r fsm.Request) bool { return r.Stage.Parts > 0 }) // may run earlier commands
	if staged && !a.pause.wait(a.sock.ctx, true) {
		return nil, errNoReply
	}
	start := time.Now()
	use := a.grants.Begin(group.Requests...)
	replies, err := a.node.WriteForAgent(a.sock.ctx, group, a.env.cfg.GroupBytes)
	use.End()
	if err != nil {
		return nil, err
	}
	a.countWrites(group.Requests, rows, calls, replies, time.Since(start))
	return replies, nil
}

// countWrites is count for requests, which may be transactions. Commands that have not run do not count.
func (a *agentLink) countWrites(requests []fsm.Request, rows []*row, calls []fsm.Call, replies []fsm.Reply, took time.Duration) {
	each := make([]fsm.Reply, 0, len(rows))
	next := 0
	for i, reply := range replies {
		rest := reply
		if requests[i].Multi && len(reply) > 0 {
			_, rest, _ = nextHeader(reply) // nothing is left of an error or an abort
		}
		for range requests[i].Calls {
			one := rest
			if requests[i].Multi && len(rest) > 0 {
				one, rest = nextReply(rest)
			}
			if len(one) > 0 {
				rows[len(each)], calls[len(each)] = rows[next], calls[next]
				each = append(each, one)
			}
			next++
		}
	}
	a.count(rows[:len(each)], calls[:len(each)], each, took)
}

// agentAwait makes the connection hear what the agent's clients get that have waited. The message is
//
//	secret | incarnation
//
// and each answer is a string: number | reply. If the connection has no room for a long reply, the agent has to ask again.
// That is the second choice, because the keyspace keeps only so many bytes of replies.
func agentAwait(c *conn, message *wire.Decoder) ([]byte, error) {
	name, incarnation := agentName(message.Bytes()), message.Uint()
	if message.Err != nil || c.agent.stopAnswers != nil {
		return nil, errAgentMessage
	}
	if err := c.server.node.CheckAgent(c.ctx, name, incarnation); err != nil {
		return nil, err
	}
	s := c.subscriber()
	c.agent.stopAnswers = c.server.node.AnswersFor(incarnation, func(number uint64, reply fsm.Reply) {
		if len(reply) > outputChunk && !s.hasRoom(len(reply)) {
			reply = fsm.Dropped
		}
		var e wire.Encoder
		e.Uint(number)
		e.Bytes(reply)
		s.push(fsm.Bulk(e.Buf))
	})
	return nil, nil
}

// stopAwaiting ends what agentAwait has begun.
func (a *agentLink) stopAwaiting() {
	if a.stopAnswers != nil {
		a.stopAnswers()
	}
}
