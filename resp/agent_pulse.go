package resp

import (
	"sync"
	"time"

	"holdfast/internal/agentproto"
)

// pulse sends an agent a newline now and then while its request runs. So the agent can tell a slow request from a dead
// connection, and the node notices an agent that has stopped waiting. The nil pulse does nothing.
type pulse struct {
	sock     *socket
	interval time.Duration
	timer    *time.Timer

	mu sync.Mutex // keeps a newline from falling into a reply
	on bool
}

const (
	shortestPulse = 50 * time.Millisecond

	// answersSilence is how long an agent may be silent on the connection on which it hears for its blocked clients. Then the
	// node closes it, so that no element goes to a host that is gone.
	answersSilence = 2 * time.Second
)

// agentPulse is the first message of an agent of protocol 2, and needs no login. It has the milliseconds between two signs of
// life, or 0. The answer is the node's run id.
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

// stop has to come before anything else is written.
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
