package resp

import (
	"context"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// agentPing is the exchange by which an agent measures its round trip to this node. It needs no login, so the measuring is
// not throttled. The message has the microseconds that the agent has measured so far if it uses this node, and otherwise 0.
func agentPing(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodePing(message)
	if err != nil {
		return nil, errAgentMessage
	}
	c.profile.update(func(info *clientInfo) { info.distance = m.Distance })
	return nil, nil
}

var (
	errAboutToStop = fsm.NewError("CLUSTERDOWN", "this node is about to stop")
	errNearlyFull  = fsm.NewError("CLUSTERDOWN", "this node is close to maxclients")
)

// agentReady answers with an error unless an agent may move here from a node that serves it well.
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

// pathTrier is a Node that can try its way to the leader.
type pathTrier interface {
	TryPath(ctx context.Context, ballast, onlyNode bool) error
}

// agentTrial answers with the ballast once a like message has been to the leader and back.
func agentTrial(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeProbe(message)
	node, ok := c.server.node.(pathTrier)
	if err != nil || !ok {
		return nil, errAgentMessage
	}
	return m.Padding, node.TryPath(c.ctx, len(m.Padding) > 0, m.OnlyNode)
}
