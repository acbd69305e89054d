package agent

import (
	"context"
	"errors"
	"time"
)

// pingInterval is how often the agent requests an answer on a stream (a connection on which the node pushes events), so
// that both ends notice a dead connection and no middlebox drops it as idle.
const pingInterval = 500 * time.Millisecond

// errStreamOver ends a stream that is no longer needed.
var errStreamOver = errors.New("the stream is not needed any more")

// errMoved ends an event stream that continues on conn.successor, after the agent has moved to another node.
var errMoved = errors.New("the agent has moved to another node")

// stream serves a connection on which the node pushes events, until the connection or a callback fails, and then closes
// it. onPush gets each pushed string, on a separate goroutine.
//
// send must send any pending requests. It is called at the start, after each signal on wake, and every pingInterval
// with ping set. When the agent moves to another node, stream opens c.successor there and calls send again, which
// should soon return errMoved. The caller then owns c.successor.
func (u *User) stream(c *conn, wake <-chan struct{}, send func(ping bool) error, onPush func(message []byte) error) (err error) {
	defer func() {
		u.drop(c, err)
		if c.successor != nil && err != errMoved {
			c.successor.Close()
			c.successor = nil
		}
	}()
	ctx, cancel := context.WithCancel(u.ctx)
	defer cancel()
	moved := c.node.moved
	var successor <-chan *conn
	c.socket.SetIdleTimeout(pingInterval + u.agent.idleTimeoutFor(c))
	failed := make(chan error, 1)
	go func() {
		for {
			message, err := c.receive()
			if err == nil && message != nil {
				err = onPush(message)
			}
			if err != nil {
				failed <- err
				return
			}
		}
	}()
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	err = send(false)
	for err == nil {
		select {
		case <-wake:
			err = send(false)
		case <-ticker.C:
			err = send(true)
		case <-moved:
			moved = nil
			successor = u.dialSuccessor(ctx)
		case c.successor = <-successor:
			err = send(true)
		case err := <-failed:
			return err
		case <-u.ctx.Done():
			err = errStreamOver
		}
	}
	if !isBroken(err) { // after a failed write, let the reader deliver the events that have already arrived
		c.Close()
	}
	<-failed
	return err
}
