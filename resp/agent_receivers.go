package resp

import (
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/agentproto"
)

// agentReceivers answers AGENT RECEIVERS with the counts for a non-empty prefix of the message's lists of channels. A channel
// to which the agent's user may not publish has the count 0.
func agentReceivers(c *conn, message []byte) ([]byte, error) {
	var lists []fsm.Receivers
	allowed := fsm.Receivers{}
	for d := (wire.Decoder{Buf: message}); d.Left() > 0 && len(lists) < c.server.cfg.GroupCommands; {
		encoded := d.Bytes()
		if d.Err != nil {
			return nil, errAgentMessage
		}
		if len(lists) > 0 && d.At > fsm.MaxCountsBytes/4 {
			break // the counts make the nodes' answers longer than the question
		}
		channels := fsm.DecodeReceivers(encoded)
		lists = append(lists, channels)
		for channel := range channels {
			if c.mayPublishTo(channel) {
				allowed[channel] = 0
			}
		}
	}
	sums, err := sumReceivers(c.ctx, c.server.node, allowed)
	if err != nil {
		return nil, err
	}
	replies := make(agentproto.Replies, len(lists))
	for i, channels := range lists {
		for channel := range channels {
			channels[channel] = sums[channel]
		}
		replies[i] = channels.Encode()
	}
	return replies.Encode(), nil
}

func (c *conn) mayPublishTo(channel fsm.Channel) bool {
	name := "PUBLISH"
	if channel.Shard {
		name = "SPUBLISH"
	}
	call := serverCall([][]byte{[]byte(name), []byte(channel.Name), nil})
	return c.login.denial(c.server.table.rows[name], call) == nil
}
