package resp

import (
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// agentCall answers AGENT CALL: it runs a command that package resp implements itself, as if the agent's connection had
// sent it.
func agentCall(c *conn, message []byte) ([]byte, error) {
	done, err := c.agent.reserveDecoded(agentproto.CallsMemory(message))
	if err != nil {
		return nil, err
	}
	defer done()
	m, err := agentproto.DecodeCall(message)
	if err != nil {
		return nil, errAgentMessage
	}
	c.agent.client = m.Client
	call, args := m.Call, m.Args
	found, err := c.agent.checkCall(call)
	if err != nil {
		c.auditRefused(found, args, err)
		return errorReply(err), nil
	}
	if !c.waitForPauseOf(found, args) {
		return nil, errNoReply
	}
	if found.changesState() && c.hasEnded() {
		// make no change for an agent that has given up and disconnected, as while this node was frozen or paused
		return nil, errGone
	}
	db := c.db
	if int64(call.DB) < c.server.settings.Load().databases { // an unknown database must not reach the log
		c.db = call.DB
	}
	reply, took := c.call(found, args)
	c.db = db // also undoes a SELECT, which an agent sends only to learn whether a database exists
	c.server.stats.commands.Add(1)
	c.observe([]*row{found}, []fsm.Call{call}, took)
	return reply, nil
}

// calledByAgents lists the commands that an agent sends in AGENT CALL on its own behalf, and not for a client.
var calledByAgents = map[string]bool{"agent|report": true, "agent|clients": true, "agent|migration": true, "agent|settle": true, "select": true}

// checkCall looks up the command in AGENT CALL, and checks its arity, that agents may send it, and the user's
// permissions. It returns the row of a command that agents may send even if it is refused.
func (a *agentLink) checkCall(call fsm.Call) (*row, error) {
	args := call.Args
	found, err := a.env.table.lookup(args)
	switch {
	case err != nil:
		return nil, err
	case !found.Accepts(len(args)):
		return found, fsm.ErrArity(found.full)
	case !found.isRunByNode() && !calledByAgents[found.full]:
		return nil, errNotForAgents
	}
	return found, a.login.check(found, call, "toplevel")
}
