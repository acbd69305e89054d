package resp

import (
	"slices"
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// agentWrite answers with the replies to the first requests, at least to one. Those that the user may not
// send do not run. The overlap rule's plan follows, because it changes with the load.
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
	// A refusal needs no entry if no other copy of its request exists, and no request behind it runs.
	isFinal := !sent.Again && len(w.refusals) == len(sent.Requests)
	if isFinal || len(w.refusals) > 0 && c.server.node.Membership().Version < fsm.VersionAgentRequests {
		w.answerRefusals()
	}
	replies, err := c.agent.write(w)
	if err != nil {
		return nil, err
	}
	answer := w.answer(replies)
	if store, ok := c.login.store.(overlapper); ok {
		answer.Plan, _ = store.OverlapPlan()
		answer.HasPlan = true
	}
	return answer.Encode(), nil
}

// agentWrites is a batch of an agent that has been checked.
type agentWrites struct {
	fsm.AgentGroup // as it enters the log

	rows     []*row     // of the commands that have passed the check
	calls    []fsm.Call // likewise, as their clients have sent them
	commands []int      // how many of them each request of the group stands for

	// These go by the position in the message.
	refusals map[int]error
	answered []fsm.Reply // nil for a request of the group
	fates    fsm.Fates
}

// checkWrites replaces each request that is refused by its fsm.Request.Refusal, and each administrative command by its request.
func (c *conn) checkWrites(group fsm.AgentGroup) *agentWrites {
	n := len(group.Requests)
	w := &agentWrites{AgentGroup: group, rows: make([]*row, 0, n), calls: make([]fsm.Call, 0, n), commands: make([]int, n),
		refusals: map[int]error{}, answered: make([]fsm.Reply, n), fates: make(fsm.Fates, n)}
	for i := range w.Requests {
		request := &w.Requests[i]
		calls := request.Calls
		rows, err := c.agent.checkRequest(request, w.rows)
		if err == errNotForAgents && !request.Multi {
			rows, err = c.translate(request, w.rows)
		}
		if err == nil {
			w.rows, w.calls = rows, append(w.calls, calls...)
			w.commands[i] = len(calls)
		} else {
			w.refusals[i] = err
			*request = request.Refusal()
		}
		request.Fate = &w.fates[i]
	}
	return w
}

// translate is checkRequest for an administrative command, which it replaces by the request that carries it out.
func (c *conn) translate(request *fsm.Request, rows []*row) ([]*row, error) {
	args := request.Calls[0].Args
	r, err := c.server.table.lookup(args)
	if err != nil || r.retry != withID || request.Behind != 0 {
		return nil, errNotForAgents
	}
	if err := c.login.check(r, args, "toplevel"); err != nil {
		return nil, err
	}
	*request, err = c.requestFor(r, args)
	if len(request.Calls) == 0 {
		*request = requestOf([][]byte{[]byte("UNWATCH"), []byte("0")}) // it answers OK, and no client has this number
	}
	return append(rows, r), err
}

var errRefusedAgain = fsm.NewError("UNCERTAIN", "the command was refused after a failover, but its first attempt may have been applied")

// answerRefusals takes the refused requests out of the group.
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
		w.answered[i], w.fates[i] = errorReply(err), fsm.FateOf(err)
	}
	w.Requests, w.Numbers = w.Requests[:kept], w.Numbers[:kept]
}

// answer returns the answer to the message, given the replies to the first requests of the group.
func (w *agentWrites) answer(replies []fsm.Reply) agentproto.WriteAnswer {
	replies = withRefusals(w.answered, replies)
	for i := range replies {
		if w.fates[i] != fsm.FateRefused {
			continue
		}
		err := w.refusals[i]
		w.fates[i] = fsm.FateOf(err)
		if err != nil {
			replies[i] = errorReply(err)
		}
	}
	return agentproto.WriteAnswer{Replies: replies, Outcomes: w.fates[:len(replies)]}
}

// checkRequest checks the commands of an agent's request, and appends their rows. It sets the request's User and Read anew, because
// an agent is not trusted with those.
func (a *agentLink) checkRequest(request *fsm.Request, rows []*row) ([]*row, error) {
	staged := request.Stage.Number != 0
	request.User = ""
	request.Read = !request.Multi
	if staged {
		request.User = a.login.stagingUser()
	}
	for _, call := range request.Calls {
		row, err := a.check(call)
		if err == nil {
			err = a.checkSide(row)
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

// write runs the first requests of the group, if it has any.
func (a *agentLink) write(w *agentWrites) ([]fsm.Reply, error) {
	group := w.AgentGroup
	if len(group.Requests) == 0 {
		return nil, nil
	}
	if !a.pause.waitForAll(a.sock.ctx, w.rows, w.calls) {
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
	a.countWrites(w, replies, time.Since(start))
	return replies, nil
}

// countWrites is count for requests, which may be transactions. Commands that have not run do not count.
func (a *agentLink) countWrites(w *agentWrites, replies []fsm.Reply, took time.Duration) {
	requests, rows, calls := w.Requests, w.rows, w.calls
	each := make([]fsm.Reply, 0, len(rows))
	next := 0
	for i, reply := range replies {
		rest := reply
		if requests[i].Multi && len(reply) > 0 {
			rest, _ = nextHeader(reply) // nothing is left of an error or an abort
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
