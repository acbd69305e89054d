package resp

import (
	"sync"
	"time"

	"holdfast/internal/agentproto"
)

// keepalive periodically sends an agent a newline while the agent's request runs. The agent can thus tell a slow
// request from a dead connection, and the node notices an agent that has stopped waiting. A nil keepalive does nothing.
type pulse struct {
	sock     *socket
	interval time.Duration
	timer    *time.Timer

	mu sync.Mutex // keeps a newline from being written in the middle of a reply
	on bool
}

const (
	shortestPulse = 50 * time.Millisecond

	// awaitIdleTimeout is how long an agent may be silent on its AGENT AWAIT stream. The node then closes the stream,
	// so that no element is handed to a host that is gone.
	answersSilence = 2 * time.Second
)

// agentKeepalive answers AGENT PULSE, the first request of an agent of protocol 2 or later, which needs no login. It
// turns on keepalives if the agent asks for them, and returns the node's run id.
func agentPulse(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeKeepalive(message)
	if err != nil || c.agent.protocol2 {
		return nil, errAgentMessage
	}
	c.agent.protocol2 = true
	if m.Interval > 0 {
		c.out.pulse = &pulse{sock: c.socket, interval: max(m.Interval, shortestPulse)}
	}
	return []byte(c.server.runID), nil
}

func (p *pulse) start() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.on = true
	if p.timer == nil {
		p.timer = time.AfterFunc(p.interval, p.beat)
	} else {
		p.timer.Reset(p.interval)
	}
}

// stop ends the keepalives. It must be called before anything else is written to the connection.
func (p *pulse) stop() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.on {
		p.on = false
		p.timer.Stop()
	}
}

func (p *pulse) beat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.on {
		return
	}
	if p.sock.write([]byte("\n")) == nil {
		p.timer.Reset(p.interval)
	}
}
