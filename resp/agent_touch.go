package resp

import (
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// touchPipeline is one client's part of AGENT TOUCH: reads, and writes that may be touches, which only extend a TTL.
type touchPipeline struct {
	rows    []*row
	calls   []fsm.Call // the first commands of the pipeline, which can be answered without a log entry
	logged  int        // if replies is empty, how many of the pipeline's first commands must go through the log
	replies []fsm.Reply
}

// agentTouch answers AGENT TOUCH, which carries the pipelines of several clients, with an agentproto.TouchAnswer for
// each pipeline in a non-empty prefix of them. It classifies each pipeline separately, so that none waits for the log
// because of another. It runs at most Config.GroupCommands commands in all, as for a direct client, because the node
// applies no entries meanwhile.
func agentTouch(c *conn, message []byte) ([]byte, error) {
	var pipelines []touchPipeline
	room, memory := c.server.cfg.GroupCommands, 0
	for len(message) > 0 && room > 0 && memory <= unreservedBytes {
		needed := agentproto.CallsMemory(message)
		// Add up the memory for decoding all pipelines, so that the total stays limited even if each one is too small
		// to need a reservation (see unreservedBytes).
		memory += needed
		done, err := c.agent.reserveDecoded(needed)
		if err != nil {
			return nil, err
		}
		defer done()
		calls, rest, err := agentproto.DecodeCalls(message)
		if err != nil {
			return nil, errAgentMessage
		}
		message = rest
		calls = calls[:min(len(calls), room)]
		room -= len(calls)
		pipelines = append(pipelines, c.agent.classifyTouches(calls))
	}
	if len(pipelines) == 0 {
		return nil, errAgentMessage
	}
	answered, err := c.agent.readTouches(pipelines)
	if err != nil {
		return nil, err
	}
	answers := make(agentproto.Replies, answered)
	for i, p := range pipelines[:answered] {
		answers[i] = agentproto.TouchAnswer{Logged: p.logged, Replies: p.replies}.Encode()
	}
	return answers.Encode(), nil
}

// classifyTouches finds the first commands of a pipeline that need no log entry. If a command has to be refused, or
// clients are paused, it leaves the whole pipeline to agentWrite.
func (a *agentLink) classifyTouches(calls []fsm.Call) touchPipeline {
	if a.pause.on.Load() {
		return touchPipeline{logged: len(calls)}
	}
	rows, group := make([]*row, len(calls)), make([]fsm.Request, len(calls))
	for i, call := range calls {
		rows[i] = a.allowedRow(call)
		if rows[i] == nil {
			return touchPipeline{logged: len(calls)}
		}
		group[i] = fsm.Request{Calls: calls[i : i+1]}
	}
	count, logged := a.node.SplitTouches(group, a.env.cfg.GroupBytes)
	if logged {
		return touchPipeline{logged: count}
	}
	return touchPipeline{rows: rows[:count], calls: calls[:count], logged: count}
}

// allowedRow returns the command table's entry for a call that the user may run without the Raft log, or nil. It
// records no denial in the ACL LOG.
func (a *agentLink) allowedRow(call fsm.Call) *row {
	row, err := a.env.table.lookup(call.Args)
	if err == nil && (!row.Accepts(len(call.Args)) || row.hasOtherKeys() || a.login.isFiltered(row) || a.login.denial(row, call) != nil) {
		return nil
	}
	row, err = a.check(call)
	if err != nil || row.run != nil || a.checkSide(row) != nil {
		return nil
	}
	return row
}

// readTouches runs the pipelines' commands in one read, stores the replies, and returns how many of the first pipelines
// can be answered. The read stops early after long replies, or at a TTL extension (touch) that needs the log after all.
// The agent resends the remaining pipelines.
func (a *agentLink) readTouches(pipelines []touchPipeline) (answered int, err error) {
	var rows []*row
	var calls []fsm.Call
	for _, p := range pipelines {
		rows, calls = append(rows, p.rows...), append(calls, p.calls...)
	}
	if len(calls) == 0 {
		return len(pipelines), nil
	}
	start := time.Now()
	replies, err := a.login.store.Read(a.sock.ctx, calls, a.env.cfg.GroupBytes)
	if err != nil {
		return 0, err
	}
	a.refuseIfStale(calls, replies)
	a.count(rows[:len(replies)], calls[:len(replies)], replies, time.Since(start))
	progress := len(replies) > 0
	for i := range pipelines {
		p := &pipelines[i]
		n := min(len(p.calls), len(replies))
		p.replies, replies = replies[:n], replies[n:]
		switch {
		case n == len(p.calls):
		case n == 0 && progress:
			return i, nil
		default:
			return i + 1, nil
		}
	}
	return len(pipelines), nil
}
