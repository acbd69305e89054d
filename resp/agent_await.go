package resp

import (
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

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
