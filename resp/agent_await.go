package resp

import (
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// agentAwait answers AGENT AWAIT: it turns the connection into a stream of the replies for the agent's blocked clients
// (see agentproto.Await). If the output buffer has no room for a reply, the agent gets fsm.Dropped and has to ask
// for the reply again, which the keyspace retains until the agent confirms it.
func agentAwait(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeAwait(message)
	if err != nil || c.agent.stopAnswers != nil {
		return nil, errAgentMessage
	}
	if err := c.server.node.CheckAgent(c.ctx, agentName(m.Secret), m.Incarnation); err != nil {
		return nil, err
	}
	s := c.subscriber()
	c.agent.stopAnswers = c.server.node.AnswersFor(m.Incarnation, func(number uint64, reply fsm.Reply) {
		if !s.hasRoom(len(reply)) {
			reply = fsm.Dropped
		}
		s.push(fsm.Bulk(agentproto.Unblocked{Client: number, Reply: reply}.Encode()))
	})
	return nil, nil
}

// stopAwaiting stops the stream that agentAwait has started, if there is one.
func (a *agentLink) stopAwaiting() {
	if a.stopAnswers != nil {
		a.stopAnswers()
	}
}
