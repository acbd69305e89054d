package agent

import (
	"context"
	"errors"
	"time"
)

// pingInterval is how often the agent provokes an answer on a stream. So both ends notice when it is dead, and no middlebox
// takes it for idle.
const pingInterval = 500 * time.Millisecond

// errStreamOver ends a stream that is of no more use.
var errStreamOver = errors.New("the stream is not needed any more")

// errMoved ends a stream that goes on at its successor.
var errMoved = errors.New("the agent has moved to another node")

// stream serves a connection on which the node sends by itself, until that or one of the functions fails. hear gets each
// string that comes. tell sends what is due: at first, after each wake, and with ping at pingInterval. After a move it is
// also called once c.successor is open, and should soon return errMoved. Then the caller owns the successor.
func (u *User) stream(c *conn, wake <-chan struct{}, tell func(ping bool) error, hear func(message []byte) error) (err error) {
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
	c.socket.Expect(pingInterval + u.agent.patience(c))
	failed := make(chan error, 1)
	go func() {
		for {
			message, err := c.receive()
			if err == nil && message != nil {
				err = hear(message)
			}
			if err != nil {
				failed <- err
				return
			}
		}
	}()
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	err = tell(false)
	for err == nil {
		select {
		case <-wake:
			err = tell(false)
		case <-ticker.C:
			err = tell(true)
		case <-moved:
			moved = nil
			successor = u.follow(ctx)
		case c.successor = <-successor:
			err = tell(true)
		case err := <-failed:
			return err
		case <-u.ctx.Done():
			err = errStreamOver
		}
	}
	if !isBroken(err) { // otherwise what has arrived already is still heard
		c.Close()
	}
	<-failed
	return err
}
