package resp

import (
	"container/list"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// activeConns bounds how many idle connections keep the memory with which they have run commands. It is safe for
// concurrent use.
//
// A connection's buffers and its goroutine's stack take several times as much as its state, and the pools of many
// application processes consist mostly of idle connections. Such a connection is therefore parked: it frees its buffers,
// and waits for its next byte on a new goroutine, whose stack is still small. Parking and resuming take about as long as
// a command, so a server parks nothing until it has many connections. A client notices nothing of it.
//
//  1. Only a connection that holds no input, no unsent replies and no commands in flight is parked: see conn.mayPark.
//  2. A parked connection reacts to deadlines and to socket.wake like any other, because it waits in the same read.
//     As with every wake, parking restarts its idle timeout.
//  3. The connections of agents are never parked, because they are used every second.
//
// TestParkedConnections and TestParkingChangesNothing guard this.
type activeConns struct {
	mu    sync.Mutex
	conns list.List // of *conn, in the order in which they were opened or resumed
}

// parking is a connection's part of activeConns.
type parking struct {
	place *list.Element // in activeConns.conns, or nil; guarded by activeConns.mu
	due   atomic.Bool   // the connection has left that list, and has to park at its next opportunity
}

const (
	maxActiveConns = 512                    // more are parked if they are idle
	parkAfter      = 100 * time.Millisecond // how long a connection must have sent nothing
)

func (a *activeConns) add(c *conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c.parking.place = a.conns.PushBack(c)
}

func (a *activeConns) remove(c *conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c.parking.place != nil {
		a.conns.Remove(c.parking.place)
		c.parking.place = nil
	}
}

// parkIdle tells idle connections to park, until no more than keep are active.
func (a *activeConns) parkIdle(now time.Time, keep int) {
	idleSince := now.Add(-parkAfter).UnixMilli()
	a.mu.Lock()
	defer a.mu.Unlock()
	for next := a.conns.Front(); next != nil && a.conns.Len() > keep; {
		c := next.Value.(*conn)
		next = next.Next()
		if c.profile.lastActive.Load() > idleSince {
			continue
		}
		a.conns.Remove(c.parking.place)
		c.parking.place = nil
		if !c.profile.currentInfo().agent {
			c.parking.due.Store(true)
			c.wake()
		}
	}
}

// errParked ends the goroutine of a connection that continues in conn.park.
var errParked = errors.New("resp: the connection is parked")

func (c *conn) mayPark() bool {
	hasInput := c.in.buffered() > 0 || c.ahead.input.Len() > 0
	return c.parking.due.Load() && !hasInput && c.inflight.empty() && c.sender.Drained() == nil
}

// freeBuffers frees what a connection that is about to park needs only while it runs commands.
func (c *conn) freeBuffers() {
	c.in.free()
	c.out.buf = nil
	c.batch = batch{}
	c.waits.free()
	c.updateInfo()
}

// park waits for input on a goroutine of its own, and then serves the connection again.
func (c *conn) park() {
	err := c.in.awaitFirstByte(c.idleTimeout())
	c.serve(func() error {
		c.parking.due.Store(false)
		c.server.active.add(c)
		if err == nil && c.in.first[0] != '\n' {
			// Only an empty line is complete after one byte. Read the rest of a command at once, because a server that
			// is stopping begins no further read.
			err = c.in.read()
		}
		return c.handleInput(err)
	})
}
