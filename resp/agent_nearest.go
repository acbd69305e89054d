package resp

import (
	"context"
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// agentPing answers AGENT PING, with which an agent measures its round trip to this node, and records what the agent
// reports. It needs no login, so login throttling does not distort the measurement.
func agentPing(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodePing(message)
	if err != nil {
		return nil, errAgentMessage
	}
	c.agent.works = c.agent.works || c.agent.opened && !m.Trouble.IsWithoutNode()
	c.profile.update(func(info *clientInfo) {
		info.distance = m.Distance
		info.checked, info.refused, info.trouble = time.Now(), int(m.Refused), m.Trouble.Reported()
	})
	return nil, nil
}

var (
	errAboutToStop = fsm.NewError("CLUSTERDOWN", "this node is about to stop")
	errNearlyFull  = fsm.NewError("CLUSTERDOWN", "this node is close to maxclients")
)

// agentReady answers AGENT READY. It fails if this node is stopping, nearly at maxclients or not ready, so that no
// agent moves here from a node that works.
func agentReady(c *conn, _ []byte) ([]byte, error) {
	switch s := c.server; {
	case s.Leaving():
		return nil, errAboutToStop
	case s.clients.isNearlyFull():
		return nil, errNearlyFull
	}
	if err := c.server.node.Ready(); err != nil {
		return nil, fsm.NewError("CLUSTERDOWN", "this node is not ready")
	}
	return nil, nil
}

// pathProber is a Node that can probe its path to the leader.
type pathProber interface {
	TryPath(ctx context.Context, padded, onlyNode bool) error
}

// agentProbe answers AGENT TRIAL, an agent's latency probe. It probes the path from this node to the leader and back,
// and then echoes the message's padding.
func agentProbe(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeProbe(message)
	node, ok := c.server.node.(pathProber)
	if err != nil || !ok {
		return nil, errAgentMessage
	}
	return m.Padding, node.TryPath(c.ctx, len(m.Padding) > 0, m.OnlyNode)
}
