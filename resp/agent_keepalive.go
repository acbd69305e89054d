package resp

import (
	"sync"
	"time"

	"holdfast/internal/agentproto"
)

// keepalive periodically sends an agent a newline while the agent's request runs. The agent can thus tell a slow
// request from a dead connection, and the node notices an agent that has stopped waiting. A nil keepalive does nothing.
type keepalive struct {
	sock     *socket
	interval time.Duration
	timer    *time.Timer

	mu sync.Mutex // keeps a newline from being written in the middle of a reply
	on bool
}

const (
	minKeepaliveInterval = 50 * time.Millisecond

	// awaitIdleTimeout is how long an agent may be silent on its AGENT AWAIT stream. The node then closes the stream,
	// so that a command such as BLPOP does not keep popping elements for a host that is gone.
	awaitIdleTimeout = 2 * time.Second
)

// agentKeepalive answers AGENT PULSE, the first request of an agent of protocol 2 or later, which needs no login. It
// records who the agent is and why it is not ready, turns on keepalives if the agent asks for them, and returns the
// node's run id.
func agentKeepalive(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeKeepalive(message)
	if err != nil || c.agent.protocol2 {
		return nil, errAgentMessage
	}
	c.agent.protocol2, c.agent.client = true, m.Client
	if m.Process != (agentproto.Process{}) {
		process := plainProcess(m.Process)
		c.profile.update(func(info *clientInfo) { info.process = &process })
		c.noteComplaint(process, m.Trouble)
	}
	if m.Interval > 0 {
		c.out.keepalive = &keepalive{sock: c.socket, interval: max(m.Interval, minKeepaliveInterval)}
	}
	return []byte(c.server.runID), nil
}

func (k *keepalive) start() {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.on = true
	if k.timer == nil {
		k.timer = time.AfterFunc(k.interval, k.send)
	} else {
		k.timer.Reset(k.interval)
	}
}

// stop ends the keepalives. It must be called before anything else is written to the connection.
func (k *keepalive) stop() {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.on {
		k.on = false
		k.timer.Stop()
	}
}

func (k *keepalive) send() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.on {
		return
	}
	if k.sock.write([]byte("\n")) == nil {
		k.timer.Reset(k.interval)
	}
}
