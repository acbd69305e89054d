package resp

import (
	"maps"
	"sync"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// agentPublish answers AGENT PUBLISH: it broadcasts an agent's messages to all nodes, and returns the number of
// receivers of each. The agent numbers the messages, so that no subscriber gets one twice if the agent resends it.
func agentPublish(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodePublish(message)
	if err != nil {
		return nil, errAgentMessage
	}
	first := status.Position{Source: agentName(m.Secret), Number: m.First}
	if !c.server.publishers.admit(c.login.user.Name, first.Source, time.Now()) {
		return nil, errTooManySources
	}
	messages := make([][]byte, m.Count)
	replies := make([]fsm.Reply, m.Count)
	for i := range messages {
		p, rest, err := agentproto.DecodePublication(m.Publications)
		if err != nil {
			return nil, errAgentMessage
		}
		m.Publications = rest
		kind, name := askPublish, "PUBLISH"
		if p.Shard {
			kind, name = askPublishShard, "SPUBLISH"
		}
		messages[i] = encodeQuestion(kind, p.Channel, p.Payload)
		if err := c.checkACL(c.server.table.rows[name], [][]byte{[]byte(name), p.Channel, p.Payload}); err != nil {
			replies[i] = errorReply(err)
			messages[i] = nil // a denied message is blanked but keeps its place, so later messages keep their numbers
		}
	}
	if !c.server.pause.wait(c.ctx, true) {
		return nil, errNoReply
	}
	answers, err := c.server.node.BroadcastEach(c.ctx, first, messages)
	if err != nil {
		return nil, err
	}
	for i := range replies {
		if replies[i] == nil {
			replies[i] = fsm.Int(receivers(answers[i]))
		}
	}
	return agentproto.Replies(replies).Encode(), nil
}

// publishers records, for each ACL user, the sources of pub/sub messages that have recently published at this node. A
// source is one agent's publisher for that user. The record exists to limit their number, because every node has to
// remember every source.
type publishers struct {
	mu     sync.Mutex
	byUser map[string]map[string]time.Time
	swept  time.Time // when admit last removed the sources that have been silent for sourceTime
}

// maxSources is how many publishers of pub/sub messages the agents of one ACL user may have at a node. A source counts
// until it has been silent for sourceTime, so there is room for a fleet of 5,000 agents and for those that replace it.
const maxSources = 16 << 10

var errTooManySources = fsm.NewError("ERR", "too many agents of this user are publishing")

// admit records that a source has published. It returns false if the source is new and the user already has maxSources
// recent ones.
func (p *publishers) admit(user, source string, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.swept) > time.Second {
		p.swept = now
		maps.DeleteFunc(p.byUser, func(_ string, sources map[string]time.Time) bool {
			maps.DeleteFunc(sources, func(_ string, heard time.Time) bool { return now.Sub(heard) > sourceTime })
			return len(sources) == 0
		})
	}
	sources := p.byUser[user]
	if _, known := sources[source]; !known && len(sources) >= maxSources {
		return false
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
