package resp

import (
	"maps"
	"sync"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// maxPublished is how many messages an agent may send at a time. Package agent sends fewer.
const maxPublished = 4096

// agentPublish sends messages to all nodes. An agent numbers them, so that no client gets one twice if the agent
// sends it again. The answer has the number of receivers of each.
//
//	secret | first number | count | { shard u8 | channel | message }
func agentPublish(c *conn, message *wire.Decoder) ([]byte, error) {
	first := status.Position{Source: agentName(message.Bytes()), Number: message.Uint()}
	count := message.Count()
	if message.Err != nil || count > maxPublished {
		return nil, errAgentMessage
	}
	if !c.server.publishers.admit(c.login.user.Name, first.Source, time.Now()) {
		return nil, errTooManySources
	}
	messages := make([][]byte, count)
	replies := make([]fsm.Reply, count)
	for i := range messages {
		kind, name := askPublish, "PUBLISH"
		if message.Bool() {
			kind, name = askPublishShard, "SPUBLISH"
		}
		channel, payload := message.Bytes(), message.Bytes()
		if message.Err != nil {
			return nil, errAgentMessage
		}
		messages[i] = encodeQuestion(kind, channel, payload)
		if err := c.checkACL(c.server.table.rows[name], [][]byte{[]byte(name), channel, payload}); err != nil {
			replies[i] = errorReply(err)
			messages[i] = nil // it keeps its number
		}
	}
	if !c.server.pause.wait(c.ctx, true) {
		return nil, errNoReply
	}
	for i, answers := range c.server.node.BroadcastEach(c.ctx, first, messages) {
		if replies[i] == nil {
			replies[i] = fsm.Int(receivers(answers))
		}
	}
	return encodeReplies(replies), nil
}

// publishers has the sources of the last minute whose messages have come from agents at this node, by user. All nodes
// remember each source.
type publishers struct {
	mu     sync.Mutex
	byUser map[string]map[string]time.Time
}

// maxSources is how many sources a user may have at a node.
const maxSources = 4096

var errTooManySources = fsm.NewError("ERR", "too many agents of this user are publishing")

// admit notes a message. It returns false if its source is new, and the user has too many.
func (p *publishers) admit(user, source string, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	sources := p.byUser[user]
	if _, known := sources[source]; !known && len(sources) >= maxSources {
		maps.DeleteFunc(sources, func(_ string, heard time.Time) bool { return now.Sub(heard) > sourceTime })
		if len(sources) >= maxSources {
			return false
		}
	}
	if sources == nil {
		sources = map[string]time.Time{}
		if p.byUser == nil {
			p.byUser = map[string]map[string]time.Time{}
		}
		p.byUser[user] = sources
	}
	sources[source] = now
	return true
}
