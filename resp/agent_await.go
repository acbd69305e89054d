package resp

import (
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// agentAwait makes the connection hear what the agent's clients get that have waited. If the connection has no room for a long reply, the
// agent has to ask again.
// That is the second choice, because the keyspace keeps only so many bytes of replies.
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
		if len(reply) > outputChunk && !s.hasRoom(len(reply)) {
			reply = fsm.Dropped
		}
		s.push(fsm.Bulk(agentproto.Unblocked{Client: number, Reply: reply}.Encode()))
	})
	return nil, nil
}

// stopAwaiting ends what agentAwait has begun.
func (a *agentLink) stopAwaiting() {
	if a.stopAnswers != nil {
		a.stopAnswers()
	}
}
