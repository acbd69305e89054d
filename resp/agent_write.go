package resp

import (
	"cmp"
	"slices"
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// agentWrite answers AGENT WRITE with the replies to a non-empty prefix of the message's requests. A request that the
// user may not send does not run, and gets an error as its reply. The answer includes the current overlap.Plan (how
// many messages may be in flight), which changes with the load.
func agentWrite(c *conn, message []byte) ([]byte, error) {
	done, err := c.agent.reserveDecoded(agentproto.WriteMemory(message))
	if err != nil {
		return nil, err
	}
	defer done()
	secret, sent, err := agentproto.DecodeWrite(message)
	if err != nil {
		return nil, errAgentMessage
	}
	sent.Agent = agentName(secret)
	w := c.checkWrites(sent)
	// Refused requests may be answered without a log entry only if the batch was never sent before and none of its
	// requests runs. Otherwise each refusal must be logged under the request's id, where the cluster version allows
	// that, so that no other copy of the request runs later.
	isFinal := !sent.Again && len(w.refusals) == len(sent.Requests)
	if isFinal || len(w.refusals) > 0 && c.server.node.Membership().Version < fsm.VersionAgentRequests {
		w.answerRefusals()
	}
	replies, err := c.agent.write(w)
	if err != nil {
		c.auditWrites(w, nil, err)
		return nil, err
	}
	answer := w.answer(replies)
	c.auditWrites(w, answer.Replies, nil)
	if store, ok := c.login.store.(overlapper); ok {
		answer.Plan, _ = store.OverlapPlan()
		answer.HasPlan = true
	}
	return answer.Encode(), nil
}

// agentWrites is an agent's batch of requests, with the results of checking each: see checkWrites.
type agentWrites struct {
	fsm.AgentGroup // the requests as they enter the log

	rows     []*row     // command table entries of the commands that have passed the check
	calls    []fsm.Call // the commands that have passed the check, as their clients sent them
	commands []int      // for each request in AgentGroup, its number of elements in rows and calls

	// The following fields are indexed by a request's position in the agent's message, even after answerRefusals has
	// removed requests from AgentGroup.
	refusals map[int]error
	answered []fsm.Reply // the error replies from answerRefusals; nil for a request that stays in AgentGroup
	outcomes fsm.Fates

	audited []auditedRequest
}

// checkWrites checks an agent's batch. It replaces each refused request with its fsm.Request.Refusal, and each
// administrative command with the request that carries it out.
func (c *conn) checkWrites(group fsm.AgentGroup) *agentWrites {
	n := len(group.Requests)
	w := &agentWrites{AgentGroup: group, rows: make([]*row, 0, n), calls: make([]fsm.Call, 0, n), commands: make([]int, n),
		refusals: map[int]error{}, answered: make([]fsm.Reply, n), outcomes: make(fsm.Fates, n)}
	namesClient := false
	for i := range w.Requests {
		request := &w.Requests[i]
		calls, client, multi := request.Calls, request.Client, request.Multi
		rows, err := c.agent.checkRequest(request, w.rows)
		if err == errNotForAgents && !request.Multi {
			rows, err = c.translate(request, w.rows)
		}
		if err != nil || slices.ContainsFunc(rows[len(w.rows):], (*row).isAudited) {
			w.audited = append(w.audited, auditedRequest{i, fsm.Request{Calls: calls, Client: client, Multi: multi, Stage: request.Stage}})
		}
		if err == nil {
			c.nameClientInLog(request, rows[len(w.rows):])
			w.rows, w.calls = rows, append(w.calls, calls...)
			w.commands[i] = len(calls)
		} else {
			w.refusals[i] = err
			*request = request.Refusal()
		}
		request.Fate = &w.outcomes[i]
		namesClient = namesClient || request.Client != ""
	}
	if namesClient {
		c.server.scriptSenders.add(c.address(), w.Again)
	}
	return w
}

// translate checks an administrative command such as ACL SETUSER, replaces it with the keyspace request that carries it
// out, and appends its command table entry to rows.
func (c *conn) translate(request *fsm.Request, rows []*row) ([]*row, error) {
	call := request.Calls[0]
	r, err := c.server.table.lookup(call.Args)
	if err != nil || r.retry != withID || request.Behind != 0 {
		return nil, errNotForAgents
	}
	if err := c.login.check(r, call, "toplevel"); err != nil {
		return nil, err
	}
	*request, err = c.requestFor(r, call)
	if len(request.Calls) == 0 {
		// a no-op that answers OK: the internal UNWATCH takes a client's number, and no client has the number 0
		*request = requestOf(serverCall([][]byte{[]byte("UNWATCH"), []byte("0")}))
	}
	return append(rows, r), err
}

var errRefusedAgain = fsm.NewError("UNCERTAIN", "the command was refused after a failover, but its first attempt may have been applied")

// answerRefusals removes the refused requests from the batch, and answers them without the log. In a resent batch the
// reply is UNCERTAIN, because an earlier attempt may have run.
func (w *agentWrites) answerRefusals() {
	kept := 0
	for i := range w.Requests {
		err := w.refusals[i]
		if err == nil {
			w.Requests[kept], w.Numbers[kept], w.commands[kept] = w.Requests[i], w.Numbers[i], w.commands[i]
			kept++
			continue
		}
		if w.Again {
			err = errRefusedAgain
		}
		w.answered[i], w.outcomes[i] = errorReply(err), fsm.FateOf(err)
	}
	w.Requests, w.Numbers = w.Requests[:kept], w.Numbers[:kept]
}

// answer returns the answer to AGENT WRITE, which merges the errors for the refused requests with replies, the replies
// to the requests that have run.
func (w *agentWrites) answer(replies []fsm.Reply) agentproto.WriteAnswer {
	replies = withRefusals(w.answered, replies)
	for i := range replies {
		if w.outcomes[i] != fsm.FateRefused {
			continue
		}
		err := w.refusals[i]
		w.outcomes[i] = fsm.FateOf(err)
		if err != nil {
			replies[i] = errorReply(err)
		}
	}
	return agentproto.WriteAnswer{Replies: replies, Outcomes: w.outcomes[:len(replies)]}
}

// checkRequest checks the commands of an agent's request, and appends their command table entries to rows. It
// recomputes request.User, request.Author and request.Read, because an agent is not trusted to set them.
func (a *agentLink) checkRequest(request *fsm.Request, rows []*row) ([]*row, error) {
	staged := request.Stage.Number != 0
	request.User, request.Author = "", ""
	request.Read = !request.Multi
	if staged {
		request.User = a.login.stagingUser()
	}
	for _, call := range request.Calls {
		row, err := a.check(call)
		if err == nil {
			err = a.checkSide(row)
		}
		if err == nil && row.Group == "scripting" && !request.Multi {
			// Check a script in advance only outside a transaction. Inside one, a bad script fails when it runs, and
			// the other commands still run.
			err = a.login.store.CheckScript(call.Args)
		}
		if staged && (fsm.Waits(call.Args) || fsm.IsWaiterUpkeep(call.Args)) {
			// UNAWAIT and RECEIVED, the internal commands that end a blocked client's wait, pass agentLink.check without
			// any permission. Keep them out of a transaction that is staged over several log entries.
			err = errNotForAgents
		}
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
		request.Author = cmp.Or(request.Author, a.login.authorOf(row))
		request.Read = request.Read && row.run == nil && !row.Writes(call.Args)
		if a.login.needsACLInKeyspace(row) {
			request.User = a.login.user.Name
			request.Read = false
		}
	}
	return rows, nil
}

// write waits for the end of any CLIENT PAUSE, and then runs a non-empty prefix of the agent's requests. It does
// nothing if there are none.
func (a *agentLink) write(w *agentWrites) ([]fsm.Reply, error) {
	group := w.AgentGroup
	if len(group.Requests) == 0 {
		return nil, nil
	}
	if !a.pause.waitForAll(a.sock.ctx, w.rows, w.calls) {
		return nil, errNoReply
	}
	// A request of a transaction that is staged over several log entries may run writes that arrived in earlier
	// requests, so it waits for CLIENT PAUSE like a write.
	staged := slices.ContainsFunc(group.Requests, func(r fsm.Request) bool { return r.Stage.Parts > 0 })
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
	a.countWrites(w, replies, time.Since(start))
	return replies, nil
}

// countWrites adds the commands of the answered requests to the node's statistics, with each command of a transaction
// separately. Commands that have not run do not count.
func (a *agentLink) countWrites(w *agentWrites, replies []fsm.Reply, took time.Duration) {
	requests, rows, calls := w.Requests, w.rows, w.calls
	each := make([]fsm.Reply, 0, len(rows))
	next := 0
	for i, reply := range replies {
		rest := reply
		if *requests[i].Fate == fsm.FateDeferred {
			rest = nil
		}
		if requests[i].Multi && len(rest) > 0 {
			rest, _ = nextHeader(reply) // skip the array header of EXEC's reply; rest is empty after an error or an aborted transaction
		}
		for range w.commands[i] {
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
